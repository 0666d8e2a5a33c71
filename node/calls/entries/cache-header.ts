import type { ExecutedCall, FinishedCache } from '../../../protocols/schema/invocation.ts';
import { memoized } from '../../base/lib/memoized.ts';

/**
 * Returns the response header that describes a call's cache allocation, as an RFC 8941 dictionary. The mask is
 * hexadecimal, as in resctrl. Returns no header if the call reached no process, or ran on a node that does not report
 * cache allocations.
 */
export function cacheHeader({ cache }: Pick<ExecutedCall, 'cache'>): Readonly<Record<string, string>> {
  return cache === undefined ? {} : headerOf(cache);
}

const headerOf = memoized((cache: FinishedCache) => {
  const mask = cache.mask === null ? '' : `, mask="${cache.mask.toString(16)}"`;
  const sharers = cache.sharers === undefined ? '' : `, sharers=${cache.sharers}`;
  const timeShared = cache.timeShared ? ', time-shared' : '';
  return {
    'fsched-cache': `class=${cache.class}, ways=${cache.ways}${mask}, enforcement=${cache.enforcement}${sharers}${timeShared}`,
  };
});

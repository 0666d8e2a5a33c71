/** Direct calls and their cache in words, for the CLI and the dashboard. Pure. */
import type { CallOverview } from '../../../client/index.ts';
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { formatAge, plural } from '../../lib/format.ts';

export type FunctionCalls = CallOverview['functions'][number];

/** Formats a rate with significant digits, so that a very low rate is not rounded to zero. */
export const formatRate = (value: number): string =>
  value.toLocaleString('en', { maximumSignificantDigits: value < 1 ? 2 : 3 });

/** Formats a cache mask in hexadecimal, as in resctrl's `schemata` file. */
export const formatMask = (mask: number | null): string => (mask === null ? '-' : mask.toString(16));

/** Describes a cache allocation, for example as `guaranteed, 6 ways, mask 3f, enforced`. */
export const describeCache = ({
  mask = null,
  ...cache
}: Omit<CallCache, 'mask'> & Partial<CallCache>): string =>
  [
    `${cache.class} class`,
    plural(cache.ways, 'way'),
    ...(mask === null ? [] : [`mask ${formatMask(mask)}`]),
    cache.enforcement,
  ].join(', ');

/** Describes the rejected calls, or returns null if no call was rejected. */
export function describeRejections(
  { calls, rejected, last_rejected_at: last }: CallOverview['total'],
  nowMs: number,
): string | null {
  if (rejected === 0 || last === null) return null;
  const age = formatAge(nowMs - Date.parse(last));
  return `${rejected} of ${plural(calls + rejected, 'call')} rejected, most recently ${age === 'now' ? 'just now' : age}`;
}

/**
 * Describes whether the calls with a slowdown limit had exclusive cache ways. Returns null if there were no such
 * calls.
 */
export function describeGuarantee({ enforced, emulated, missed }: FunctionCalls['guarantee']): string | null {
  const all = enforced + emulated + missed;
  if (all === 0) return null;
  if (enforced === all) return `enforced for ${all} of ${plural(all, 'call')}`;
  const emulation = emulated === 0 ? '' : ` (${emulated} had it only in emulation)`;
  return `NOT enforced for ${all - enforced} of ${plural(all, 'call')}${emulation}`;
}

/** Direct calls and their cache in words, for the CLI and the dashboard. Pure. */
import type { CallOverview, FunctionStats } from '../../../../client/index.ts';
import type { CallCache } from '../../../../protocols/schema/invocation.ts';
import { formatAge, plural } from '../../../base/lib/format.ts';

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
 * Describes how the cache of the calls with a slowdown target was protected. Returns null if there were no such calls.
 */
export function describeGuarantee(counts: FunctionCalls['guarantee']): string | null {
  const { enforced, emulated, missed, time_shared: timeShared = 0 } = counts;
  const all = enforced + emulated + missed;
  if (all === 0) return null;
  const emulation = emulated === 0 ? '' : ` (${emulated} only in emulation)`;
  const sharing = timeShared === 0 ? '' : `, cache time sharing for ${timeShared}`;
  return `exclusive ways for ${enforced} of ${plural(all, 'call')}${emulation}${sharing}`;
}

export const PRIORITY_NOTE = "a target's CPU priority needs no exclusive ways";

/** Whether some calls lacked the exclusive ways that others had. Without resctrl, no call is expected to have them. */
export const lacksWays = ({ enforced, emulated, missed }: FunctionCalls['guarantee']): boolean =>
  enforced > 0 && emulated + missed > 0;

export type RestingInstance = Pick<
  FunctionStats['instances'][number],
  'state' | 'paged' | 'wakes' | 'wake_ms'
>;

/** The API's `state` stays `idle`, because programs may know no other. */
export const describeState = ({ state, paged }: RestingInstance): string => (paged ? 'paged' : state);

export const describeWakes = ({ wakes = 0, wake_ms: ms }: RestingInstance): string =>
  ms === undefined ? String(wakes) : `${wakes}, last ${ms} ms`;

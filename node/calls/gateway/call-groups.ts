/** Sums the calls that a gateway executes, so that the daemon's work does not grow with the call rate. Pure. */
import { isSameCache } from '../../llc/classes/member.ts';
import type { CallGroup } from '../routing/types.ts';

/** Calls whose latencies differ by less than about 4 % form one group. */
const STEPS_PER_DOUBLING = 16;
export const REPORT_MS = 50;
export const LONGEST_REPORT_MS = 500;
/** An exchange with the daemon costs about as much as a call, so it is made early only for this many calls. */
export const CALLS_PER_REPORT = 4;
const REPORTS_PER_PERIOD = 4;

/** The time between the reports of each of `count` reporters. It grows, so that many of them cost no more than a few. */
export const reportPeriodMs = (count: number): number =>
  Math.min(LONGEST_REPORT_MS, REPORT_MS * Math.ceil(count / REPORTS_PER_PERIOD));

export type Result = Omit<CallGroup, 'latencyMs' | 'count' | 'cache' | 'error'> & {
  readonly error?: CallGroup['error'] | undefined;
  readonly cache?: CallGroup['cache'] | undefined;
};

const isAlike = ({ cache: known }: Result, { cache }: Result): boolean =>
  known === cache ||
  (known !== undefined &&
    cache !== undefined &&
    isSameCache(known, cache) &&
    known.timeShared === cache.timeShared);

/** Sums have one shape, because V8 discards the optimized code of a call's whole path when a shape in it changes. */
class Sums {
  count = 0;
  latencyMs = 0;
  durationMs = 0;
  readonly type: Result['type'];
  readonly cache: Result['cache'];
  readonly error: Result['error'];

  constructor({ type, cache, error }: Result) {
    this.error = error;
    this.type = type;
    this.cache = cache;
  }
}

export class CallGroups {
  /** By latency and outcome. A number is a much cheaper key than a new string, and few groups share one. */
  readonly #groups = new Map<number, Sums[]>();
  /** Sampled calls and cold starts, each of which is a group of its own. */
  readonly #single: CallGroup[] = [];

  add(result: Result, latencyMs: number): void {
    if (result.timing !== undefined || result.coldStartMs !== undefined)
      return void this.#single.push(groupOf(result, latencyMs, 1));
    const key =
      2 * Math.round(STEPS_PER_DOUBLING * Math.log2(latencyMs + 1e-3)) + Number(result.type === 'error');
    const near = this.#groups.get(key) ?? [];
    const group = near.find((each) => isAlike(each, result)) ?? new Sums(result);
    if (group.count === 0 && near.push(group) === 1) this.#groups.set(key, near);
    group.latencyMs += (latencyMs - group.latencyMs) / ++group.count;
    group.durationMs += (result.durationMs - group.durationMs) / group.count;
  }

  take(): CallGroup[] {
    const groups = [...this.#groups.values()].flat().map((sums) => groupOf(sums, sums.latencyMs, sums.count));
    this.#groups.clear();
    return [...groups, ...this.#single.splice(0)];
  }
}

const groupOf = (
  { type, durationMs, cache, timing, coldStartMs, error }: Result,
  latencyMs: number,
  count: number,
): CallGroup => ({
  type,
  durationMs,
  latencyMs,
  count,
  ...(cache && { cache }),
  ...(timing && { timing }),
  ...(error && { error: { type: error.type, message: error.message } }),
  ...(coldStartMs !== undefined && { coldStartMs }),
});

/** Sums the calls that a gateway executes, so that the daemon's work does not grow with the call rate. Pure. */
import { isSameCache } from '../../llc/classes/member.ts';
import type { CallGroup } from '../routing/types.ts';

/** Calls whose latencies differ by less than about 4 % form one group. */
const STEPS_PER_DOUBLING = 16;
export const REPORT_MS = 50;
const LONGEST_REPORT_MS = 500;
const REPORTS_PER_PERIOD = 4;

/** The time between the reports of each of `count` reporters. It grows, so that many of them cost no more than a few. */
export const reportPeriodMs = (count: number): number =>
  Math.min(LONGEST_REPORT_MS, REPORT_MS * Math.ceil(count / REPORTS_PER_PERIOD));

type Sums = { -readonly [Key in keyof CallGroup]: CallGroup[Key] };
export type Result = Omit<CallGroup, 'latencyMs' | 'count'>;

const isAlike = ({ cache: known }: Sums, { cache }: Result): boolean =>
  known === cache ||
  (known !== undefined &&
    cache !== undefined &&
    isSameCache(known, cache) &&
    known.timeShared === cache.timeShared);

export class CallGroups {
  /** By latency and outcome. A number is a much cheaper key than a new string, and few groups share one. */
  readonly #groups = new Map<number, Sums[]>();
  /** Sampled calls and cold starts, each of which is a group of its own. */
  readonly #single: CallGroup[] = [];

  add(result: Result, latencyMs: number): void {
    const { type, durationMs, cache, coldStartMs, timing } = result;
    const first = (): Sums => ({ type, durationMs, latencyMs, count: 1, ...(cache && { cache }) });
    if (timing !== undefined || coldStartMs !== undefined) {
      this.#single.push({
        ...first(),
        ...(timing && { timing }),
        ...(coldStartMs !== undefined && { coldStartMs }),
      });
      return;
    }
    const key = 2 * Math.round(STEPS_PER_DOUBLING * Math.log2(latencyMs + 1e-3)) + Number(type === 'error');
    const near = this.#groups.get(key) ?? [];
    const group = near.find((each) => isAlike(each, result));
    if (group === undefined) {
      if (near.push(first()) === 1) this.#groups.set(key, near);
      return;
    }
    group.latencyMs += (latencyMs - group.latencyMs) / ++group.count;
    group.durationMs += (durationMs - group.durationMs) / group.count;
  }

  take(): CallGroup[] {
    const groups = [...[...this.#groups.values()].flat(), ...this.#single.splice(0)];
    this.#groups.clear();
    return groups;
  }
}

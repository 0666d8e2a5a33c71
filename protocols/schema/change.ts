/**
 * Detects from run times that a task's behaviour has changed.
 *
 * THIS RULE IS FROZEN. The replicated state records detected changes (`node/cluster/state/run-times.ts`), so every node must
 * detect the same changes. This is rule 1, which applies to commands of format 1 (`node/cluster/state/commands.ts`). To tune
 * it, add a second rule for the next format. `test/unit/protocols/change.test.ts` pins its results.
 */
import Type from 'typebox';
import { amount, moment, type Value, Ways } from './fields.ts';
import { median, quartileSpread, spread } from './statistics.ts';

/** A shift in a task's run times. */
export const Change = Type.Object({
  /** The time of the first run after the shift. */
  sinceMs: moment(),
  ways: Ways,
  /**
   * Whether the runs were restricted to their cache ways. If they were, the shift also casts doubt on the task's cache
   * profile.
   */
  held: Type.Boolean(),
  /** The median run time before and after the shift. */
  beforeSeconds: amount(),
  afterSeconds: amount(),
});
export type Change = Value<typeof Change>;

/**
 * Times of comparable runs. The runs had the same machine and number of cache ways, and either all or none of them
 * were restricted to those ways (`held`).
 */
export interface Series {
  readonly ways: number;
  readonly held: boolean;
  /** Oldest first. */
  readonly times: readonly { readonly seconds: number; readonly atMs: number }[];
}

interface Rule {
  /** The number of latest runs that must all show the shift. */
  readonly recent: number;
  /** The minimum number of earlier runs needed to form the baseline. */
  readonly believed: number;
  /** The minimum relative difference from the baseline. */
  readonly share: number;
}

const ENFORCED_RULE: Rule = { recent: 5, believed: 5, share: 0.25 };
/**
 * If cache ways are not enforced, other runs can slow a program down for a while. This rule therefore requires more
 * runs and a larger shift.
 */
const UNENFORCED_RULE: Rule = { recent: 10, believed: 10, share: 0.5 };
/** Differences within this many standard deviations count as noise. */
const NOISE_DEVIATIONS = 3;

export const changeRule = (held: boolean): Rule => (held ? ENFORCED_RULE : UNENFORCED_RULE);

/**
 * Returns how the latest times differ from the baseline, or null if they do not differ. `baseline` holds times from
 * another measurement. If it is null, the earlier times of the series are the baseline.
 */
export function changeOf(series: Series, baseline: readonly number[] | null = null): Change | null {
  const rule = changeRule(series.held);
  const recent = series.times.slice(-rule.recent);
  const first = recent[0];
  if (first === undefined || recent.length < rule.recent) return null;
  const older = baseline ?? series.times.slice(0, -rule.recent).map((time) => time.seconds);
  if (older.length < (baseline === null ? rule.believed : 1)) return null;
  const now = recent.map((time) => time.seconds);
  const beforeSeconds = median(older);
  const afterSeconds = median(now);
  if (!differs(beforeSeconds, afterSeconds, rule.share)) return null;
  // If any recent run still matches the baseline, the shift is not established yet, or began after that run.
  const onNewLevel = (seconds: number): boolean =>
    differs(beforeSeconds, seconds, rule.share / 2) &&
    seconds > beforeSeconds === afterSeconds > beforeSeconds;
  if (!now.every(onNewLevel)) return null;
  const noise = NOISE_DEVIATIONS * Math.max(spreadOf(older), spreadOf(now));
  if (Math.abs(afterSeconds - beforeSeconds) <= noise) return null;
  return { sinceMs: first.atMs, ways: series.ways, held: series.held, beforeSeconds, afterSeconds };
}

const spreadOf = (values: readonly number[]): number => Math.max(spread(values), quartileSpread(values));

/** Whether the two values differ by more than the fraction `share` of the smaller one. */
function differs(before: number, after: number, share: number): boolean {
  const low = Math.min(before, after);
  return low > 0 && Math.max(before, after) / low > 1 + share;
}

/**
 * Merges a new change into the known change. Returns null if the times have returned to the original baseline. A shift
 * in the same direction that is later seen at another way count is treated as the same change.
 */
export function mergeChanges(known: Change | null, next: Change): Change | null {
  if (known === null) return next;
  if (known.ways !== next.ways || known.held !== next.held) {
    const sameDirection = known.afterSeconds > known.beforeSeconds === next.afterSeconds > next.beforeSeconds;
    return sameDirection ? { ...(next.held ? next : known), sinceMs: known.sinceMs } : next;
  }
  if (!differs(known.beforeSeconds, next.afterSeconds, changeRule(next.held).share)) return null;
  return { ...next, beforeSeconds: known.beforeSeconds };
}

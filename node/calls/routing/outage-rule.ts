/**
 * Decides from a history of successes and failures whether a problem lasts. Like the burn-rate alerts of the SRE
 * workbook (chapter 5), a problem starts only if a long and a short window both have too many failures. The windows are
 * counted in samples, which are intervals with calls, and each sample weighs the same. So one rule serves one call an
 * hour and thousands a second, and a flood of requests counts only for the time that it lasts. Pure.
 */
import type { Sample } from '../../../protocols/schema/call-outcomes.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';

/** A sample with a smaller share of failures is background noise. */
const NOISE = 0.05;
/**
 * The shares of failures must add up to `sum` in the last `samples`, of which `bad` must be above the noise. The longest
 * windows come first.
 */
const RULES = [
  { long: { samples: 90, sum: 9 }, short: { samples: 18, sum: 1.8 }, bad: 0 },
  { long: { samples: 8, sum: 1.2 }, short: { samples: 8, sum: 1.2 }, bad: 7 },
  { long: { samples: 7, sum: 3 }, short: { samples: 7, sum: 3 }, bad: 0 },
];
/** If a stranger may have caused all failures, they must go on for this many samples, which most scans do not. */
const DOUBTFUL_SAMPLES = 6;
/** So many failures in a row need no window, unless a stranger may have caused them. So many successes stop a start. */
export const REPEATED = 3;
/** A window needs this many failures, of which a certain one counts as `REPEATED`. */
const EVIDENCE = 8;
/** A failure that is final, such as a dead letter, joins those in this many samples before it. */
const JOINED_SAMPLES = 6;
/** A problem ends once its latest successes would be this unlikely if it still lasted. */
const UNLIKELY = 1e-3;
/** A success this long after a final failure ends its problem. An earlier one may be part of a pattern. */
const PATTERN_MS = { lone: 15 * 60_000, repeated: 12 * 3_600_000 };
/** From this share of failures on, a problem is an outage. */
const OUTAGE = 0.4;

export interface Episode {
  readonly calls: number;
  readonly failures: number;
  readonly isOutage: boolean;
  /** The latest calls have succeeded, or there are too few calls. */
  readonly isTentative: boolean;
}

export interface Verdict {
  readonly episode: Episode | null;
  /** The sample with which the last episode ended. */
  readonly end: Sample | null;
}

const shareOf = ({ calls, failures }: Sample): number => failures / Math.max(1, calls, failures);
export const isBadSample = (sample: Sample): boolean => shareOf(sample) >= NOISE;
const certainIn = (samples: readonly Sample[]): number =>
  sumOf(samples, (each) => each.failures - each.doubtful);
/** @param after the samples since the last bad one */
const successesSince = (last: Sample | undefined, after: readonly Sample[]): number =>
  (last?.streak ?? 0) +
  sumOf(after, ({ calls, failures, streak }) => (failures > 0 ? calls - failures : streak));

/** @param isFinal whether each failure is a loss, as for events after their retries, and so starts a problem */
export function judge(history: readonly Sample[], isFinal = false): Verdict {
  const samples = history.filter(({ calls, failures, isEnd }) => calls + failures > 0 || isEnd);
  let first: number | null = null;
  let last = 0;
  let ended = -1;
  for (const [at, sample] of samples.entries()) {
    if (isBadSample(sample)) {
      first ??= startOf(samples.slice(0, at + 1), ended, isFinal);
      last = at;
    }
    if (first === null) continue;
    const isMarked = sample.isEnd && (at > last || sample.streak > 0);
    if (!isMarked && !hasRecovered(samples.slice(first, last + 1), samples.slice(last + 1, at + 1), isFinal))
      continue;
    first = null;
    ended = at;
  }
  const end = samples[ended] ?? null;
  const hasNeverWorked = certainIn(samples) > 0 && samples.every((each) => shareOf(each) === 1);
  if (first === null && !hasNeverWorked) return { episode: null, end };
  const since = samples.slice(first ?? 0);
  const episode = {
    calls: sumOf(since, ({ calls, failures }) => Math.max(calls, failures)),
    failures: sumOf(since, ({ failures }) => failures),
    isOutage: rateOf(samples.slice(first ?? 0, last + 1)) >= OUTAGE,
    isTentative: first === null || successesSince(samples[last], samples.slice(last + 1)) >= REPEATED,
  };
  return { episode, end };
}

/**
 * Returns the index of the first failure of a problem that starts with the last sample, or null.
 * @param ended the index at which the previous problem ended. Its failures do not count in a short window.
 */
function startOf(samples: readonly Sample[], ended: number, isFinal: boolean): number | null {
  const firstBadIn = (count: number, after = -1): number =>
    samples.findIndex((each, at) => at > after && at >= samples.length - count && isBadSample(each));
  if (isFinal) return firstBadIn(JOINED_SAMPLES);
  const recent = samples.slice(ended + 1);
  for (const { long, short, bad } of RULES) {
    const window = samples.slice(-long.samples);
    if (
      sumOf(window, shareOf) >= long.sum &&
      window.filter(isBadSample).length >= Math.max(bad, certainIn(window) > 0 ? 0 : DOUBTFUL_SAMPLES) &&
      sumOf(recent.slice(-short.samples), shareOf) >= short.sum &&
      sumOf(window, ({ failures }) => failures) + (REPEATED - 1) * certainIn(window) >= EVIDENCE
    )
      return firstBadIn(long.samples, long.samples === short.samples ? ended : -1);
  }
  const run = recent.slice(recent.findLastIndex((each) => shareOf(each) < 0.5) + 1);
  return certainIn(run) >= REPEATED ? samples.length - run.length : null;
}

/** The share of failures while a problem lasted. Its first sample and its last successes are not part of that time. */
function rateOf(span: readonly Sample[]): number {
  const shares = span.map((each, at) =>
    shareOf(at === span.length - 1 ? { ...each, calls: each.calls - each.streak } : each),
  );
  const inner = shares.length > 1 ? shares.slice(1) : shares;
  return sumOf(inner, (share) => share) / inner.length;
}

function hasRecovered(span: readonly Sample[], after: readonly Sample[], isFinal: boolean): boolean {
  const last = span.at(-1) as Sample;
  const successes = successesSince(last, after);
  const isLone = span.length === 1 && last.failures === 1;
  const sinceMs = (after.at(-1)?.atMs ?? 0) - last.atMs;
  if (isFinal && successes > 0 && sinceMs >= PATTERN_MS[isLone ? 'lone' : 'repeated']) return true;
  if (isFinal && isLone && successes === 1) return false;
  const rate = rateOf(span);
  // Within a sample, a run of successes is expected by chance among so many calls.
  return (1 - rate) ** successes <= (after.length > 0 ? UNLIKELY : 0);
}

/** Sums the samples of several nodes or versions. */
export function mergeSamples(samples: readonly Sample[]): Sample[] {
  return [...Map.groupBy(samples, ({ atMs }) => atMs)]
    .sort(([a], [b]) => a - b)
    .map(([atMs, same]) => {
      // The order of calls on different nodes is unknown, so only those behind a failure count as later.
      const streaks = same.flatMap(({ failures, streak }) => (failures > 0 ? streak : []));
      const ends = same.filter(({ isEnd }) => isEnd);
      return {
        atMs,
        calls: sumOf(same, ({ calls }) => calls),
        failures: sumOf(same, ({ failures }) => failures),
        doubtful: sumOf(same, ({ doubtful }) => doubtful),
        streak: Math.min(
          sumOf(same, ({ streak }) => streak),
          ...streaks,
        ),
        ...(ends.length > 0 && { isEnd: true as const }),
      };
    });
}

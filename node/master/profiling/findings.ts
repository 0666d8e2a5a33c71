/** Judges whether cache matters for a function, from its curve and from its trials beside neighbours. Pure. */
import { isSignificant, worstSlowdown } from '../../../predictor/interference.ts';
import { gainsFromCache } from '../../../predictor/sensitivity.ts';
import { CONDITIONS, type Interference } from '../../../protocols/schema/interference.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { WayPlan } from '../sizing/way-planner.ts';
import { OBSTACLES } from './profile-notes.ts';
import { whyNotSimulated } from './profiler-choice.ts';

export const VERDICTS = ['cache-matters', 'cache-does-not-matter', 'cannot-tell'] as const;
export type Verdict = (typeof VERDICTS)[number];

const ADVISED_ROUNDS = 50;

interface Finding {
  readonly verdict: Verdict;
  readonly text: string;
}

/** Either source can show that cache matters: a curve misses memory bandwidth, and trials miss small partitions. */
export const verdictOf = (...findings: (Finding | undefined)[]): Verdict =>
  VERDICTS.find((verdict) => findings.some((finding) => finding?.verdict === verdict)) ?? 'cannot-tell';

export function measuredFinding(name: string, trials: Interference, limit: number): Finding {
  const slowdown = worstSlowdown(trials);
  const doubt = `This benchmark cannot tell whether heavy neighbours slow ${name} by more than ${percent(limit)}`;
  if (slowdown === null)
    return { verdict: 'cannot-tell', text: `${doubt}: ${OBSTACLES[trials.obstacle ?? 'busy']}.` };
  const { low, median, high } = slowdown;
  const effect = `On this machine, heavy neighbours slow ${name}`;
  if (high <= limit)
    return {
      verdict: 'cache-does-not-matter',
      text: `${effect} ${high > 1 ? `by at most ${percent(high)}` : 'by less than a millisecond'}.`,
    };
  const range = `${percent(low)} to ${percent(high)}`;
  if (isSignificant(slowdown) && median > limit)
    return { verdict: 'cache-matters', text: `${effect} by ${percent(median)} (${range}).` };
  const remedy =
    (trials.measured?.rounds ?? 0) < ADVISED_ROUNDS
      ? `; --rounds ${ADVISED_ROUNDS} narrows that with ${1 + ADVISED_ROUNDS * CONDITIONS.length} calls`
      : '';
  return { verdict: 'cannot-tell', text: `${doubt}: its times are too noisy, and allow ${range}${remedy}.` };
}

/** @param isCold whether the curve of a handler includes its start-up */
export function curveFinding(
  task: Pick<Task, 'name' | 'deployment'>,
  plan: Pick<WayPlan, 'mode' | 'choice' | 'prediction' | 'geometry'>,
  limit: number,
  isCold: boolean,
): Finding {
  const [oneWay] = plan.prediction.slowdown;
  if (plan.choice === null || oneWay === undefined) {
    const known = plan.mode === 'INOP' ? 'Nothing was measured' : 'Only run time was measured';
    const simulation = whyNotSimulated(task) === null ? '--profiler cachegrind (needs valgrind) or ' : '';
    const text = `${known}, which cannot tell whether cache matters for ${task.name}. A cache curve comes from observed live work, or from a benchmark with ${simulation}--profiler resctrl.`;
    return { verdict: 'cannot-tell', text };
  }
  const effect = `Confined to 1 of ${plan.geometry.ways} cache ways, ${task.name} is predicted to be ${percent(oneWay)} slower`;
  if (oneWay > limit) return { verdict: 'cache-matters', text: `${effect}.` };
  if (!isCold && !gainsFromCache(plan.prediction, { maxSlowdown: limit }))
    return { verdict: 'cache-does-not-matter', text: `${effect}, so more ways do not help it.` };
  const doubt = isCold
    ? 'start-up may hide what a warm call needs'
    : `the prediction is too uncertain to rule out more than ${percent(limit)}`;
  return { verdict: 'cannot-tell', text: `${effect}, but ${doubt}.` };
}

export const percent = (slowdown: number): string =>
  `${Number((Math.max(0, slowdown - 1) * 100).toFixed(slowdown < 1.1 ? 1 : 0))} %`;

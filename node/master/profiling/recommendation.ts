/**
 * Turns the cache prediction of a function into advice: whether to set a slowdown limit, and how many cache ways the
 * limit needs. Pure.
 */

import { DEFAULT_MAX_SLOWDOWN } from '../../../predictor/choose-ways.ts';
import { gainsFromCache } from '../../../predictor/sensitivity.ts';
import { isSimulated, seesCache } from '../../../predictor/types.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { plural } from '../../lib/format.ts';
import { profilesFor } from '../functions/input-size.ts';
import type { WayPlan } from '../sizing/way-planner.ts';

export const VERDICTS = ['cache-matters', 'cache-does-not-matter', 'cannot-tell'] as const;

export interface Recommendation {
  readonly verdict: (typeof VERDICTS)[number];
  readonly message: string;
  /** The CLI command that sets the limit. Null unless cache matters and the function lacks this limit. */
  readonly command: string | null;
  /**
   * The recommended slowdown limit, and the cache ways that the limit needs for one call at a time. Null unless cache
   * matters.
   */
  readonly maxSlowdown: number | null;
  readonly ways: number | null;
  /** Whether any of the measurements behind the recommendation is simulated. */
  readonly simulated: boolean;
  /** Whether any node enforces cache partitions. */
  readonly enforced: boolean;
  /** The limitations of the measurements, as sentences. */
  readonly notes: readonly string[];
}

type Plan = Pick<WayPlan, 'mode' | 'choice' | 'prediction' | 'evidence' | 'geometry'>;

export interface RecommendationInput {
  readonly task: Pick<Task, 'name' | 'deployment' | 'settings'>;
  readonly inputSize: number;
  /** The slowdown limit to evaluate. Null selects the function's own limit, or else the default. */
  readonly maxSlowdown: number | null;
  readonly profiles: readonly Profile[];
  readonly enforced: boolean;
  readonly plan: (maxSlowdown: number) => Plan;
}

type Advice = Pick<Recommendation, 'verdict' | 'message'> &
  Partial<Pick<Recommendation, 'command' | 'maxSlowdown' | 'ways'>>;

export function recommend(input: RecommendationInput): Recommendation {
  const { task, enforced } = input;
  const limit = input.maxSlowdown ?? task.settings?.maxSlowdown ?? DEFAULT_MAX_SLOWDOWN;
  const plan = input.plan(limit);
  const curves = plan.choice === null ? [] : plan.evidence.curves.filter(seesCache);
  const profiles = profilesFor(input.profiles, input.inputSize).profiles.filter(seesCache);
  const isCold = isHandler(task) && profiles.length > 0 && profiles.every(({ calls }) => calls === undefined);
  const simulated = curves.some(isSimulated);
  const notes = [
    simulated &&
      `The curve is ${curves.every(isSimulated) ? '' : 'partly '}simulated by valgrind, so real slowdowns may differ.`,
    isCold && 'The curve includes the start-up of the runtime, which warm calls do not repeat.',
    profiles.some(({ unsized }) => unsized)
      ? 'This profile applies to every call without an input size. If calls differ much in the data they touch, deploy with --size-from FIELD and benchmark again.'
      : plan.choice !== null &&
        `This ${plan.mode === 'BENCHMARKED' ? 'holds' : 'is extrapolated'} for input size ${input.inputSize}; other sizes may differ.`,
  ].filter((note) => note !== false);
  const advice = advise(input, plan, limit, isCold);
  return { command: null, maxSlowdown: null, ways: null, ...advice, simulated, enforced, notes };
}

function advise(input: RecommendationInput, plan: Plan, limit: number, isCold: boolean): Advice {
  const { name } = input.task;
  const [oneWay] = plan.prediction.slowdown;
  if (plan.choice === null || oneWay === undefined) {
    const known = plan.mode === 'INOP' ? 'Nothing was measured' : 'Only run time was measured';
    const simulation = isServer(input.task) ? '' : '--profiler cachegrind (needs valgrind) or ';
    const message = `${known}, which cannot tell whether cache matters for ${name}. Benchmark it with ${simulation}--profiler resctrl.`;
    return { verdict: 'cannot-tell', message };
  }
  const effect = `with 1 of ${plan.geometry.ways} ways it is predicted to be ${percent(oneWay)} slower`;
  if (oneWay > limit) return adviseLimit(input, plan, limit, `Cache matters for ${name}: ${effect}.`);
  if (!isCold && !gainsFromCache(plan.prediction, { maxSlowdown: limit }))
    return {
      verdict: 'cache-does-not-matter',
      message: `Cache does not matter for ${name}: ${effect}. It needs no --max-slowdown.`,
    };
  const doubt = isCold
    ? 'start-up may hide what a warm call needs'
    : `the prediction is too uncertain to rule out more than ${percent(limit)}`;
  return {
    verdict: 'cannot-tell',
    message: `This measurement cannot tell whether cache matters for ${name}: ${effect}, but ${doubt}.`,
  };
}

function adviseLimit(input: RecommendationInput, plan: Plan, limit: number, finding: string): Advice {
  const { task, inputSize, enforced } = input;
  // Some cache ways are reserved for the system, so even the largest partition can miss the slowdown limit.
  const best = plan.choice?.expected ?? limit;
  const maxSlowdown = best > limit ? Math.ceil(best * 100) / 100 : limit;
  const { choice, geometry } = maxSlowdown === limit ? plan : input.plan(maxSlowdown);
  const ways = choice?.needed ?? geometry.ways;
  const isSet = task.settings?.maxSlowdown === maxSlowdown;
  const flag = `--max-slowdown ${maxSlowdown}`;
  const command = isHandler(task)
    ? `fsched deploy PATH ${flag}`
    : `fsched run ${quoted(task.name)} ${inputSize} ${flag}`;
  const next = isHandler(task) ? 'Add the limit to your deploy command:' : 'Add the limit to its runs:';
  const message = [
    finding,
    ...(maxSlowdown === limit ? [] : [`No partition keeps it within ${percent(limit)}.`]),
    `Staying within ${percent(maxSlowdown)} takes ${plural(ways, 'way')} for one call at a time.`,
    ...(enforced
      ? []
      : ['No node of this cluster enforces partitions, so a limit has no effect until one has resctrl.']),
    isSet ? 'The function already has this limit.' : next,
  ].join(' ');
  return { verdict: 'cache-matters', message, command: isSet ? null : command, maxSlowdown, ways };
}

const isHandler = ({ deployment }: Pick<Task, 'deployment'>): boolean => deployment?.handler != null;

const percent = (slowdown: number): string =>
  `${Number((Math.max(0, slowdown - 1) * 100).toFixed(slowdown < 1.1 ? 1 : 0))} %`;

/** Quotes a name, because the command is meant to be pasted into a shell and another user may have chosen the name. */
const quoted = (name: string): string =>
  /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;

/** Turns what is known about a function into one piece of advice: its slowdown target, memory and concurrency. Pure. */

import { DEFAULT_MAX_SLOWDOWN } from '../../../predictor/choose-ways.ts';
import { nearestTrials, toleratedPressure } from '../../../predictor/interference.ts';
import { isSimulated, seesCache } from '../../../predictor/types.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import { plural } from '../../base/lib/format.ts';
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import { profilesFor } from '../inputs/input-size.ts';
import type { WayPlan } from '../sizing/way-planner.ts';
import { curveFinding, measuredFinding, percent, type Verdict, verdictOf } from './findings.ts';
import { adviseResources } from './resource-advice.ts';

export interface Recommendation {
  readonly verdict: Verdict;
  /** The verdict of the trials alone. This field, `memoryBytes` and `concurrency` are absent without trials. */
  readonly measuredVerdict?: Verdict;
  readonly memoryBytes?: number;
  /** Also absent if the trials ran on a busy node. */
  readonly concurrency?: number;
  readonly message: string;
  /** The CLI command that applies all of the advice. Absent if there is nothing to change. */
  readonly fullCommand?: string;
  /** The CLI command that sets the limit. Null unless cache matters and the function lacks this limit. */
  readonly command: string | null;
  /**
   * The recommended slowdown target, and the cache ways that the limit needs for one call at a time. Null unless cache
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

type PlannedWays = Pick<WayPlan, 'mode' | 'choice' | 'prediction' | 'evidence' | 'geometry' | 'observation'>;

export interface RecommendationInput {
  readonly task: Pick<Task, 'name' | 'deployment' | 'settings' | 'needs' | 'tenant'>;
  readonly inputSize: number;
  /** The slowdown target to evaluate. Null selects the function's own limit, or else the default. */
  readonly maxSlowdown: number | null;
  readonly profiles: readonly Profile[];
  /** The predicted slowdown beside heavy neighbours; null if unknown. */
  readonly sensitivity: number | null;
  readonly enforced: boolean;
  readonly plan: (maxSlowdown: number) => PlannedWays;
}

const NO_TARGET = { text: '', flags: [], maxSlowdown: null, ways: null } as const;

export function recommend(input: RecommendationInput): Recommendation {
  const { task, enforced } = input;
  const limit = input.maxSlowdown ?? task.settings?.maxSlowdown ?? DEFAULT_MAX_SLOWDOWN;
  const evidence = evidenceOf(input, input.plan(limit));
  const trials = evidence.timed?.interference;
  const measured = trials && measuredFinding(task.name, trials, limit);
  const byCurve = curveCounts(evidence, measured?.verdict)
    ? curveFinding(task, evidence.plan, limit, evidence.isCold)
    : undefined;
  const verdict = verdictOf(byCurve, measured);
  const matters = verdict === 'cache-matters';
  const isInconclusive = trials?.obstacle === 'busy' && verdict === 'cannot-tell';
  const target = isInconclusive ? NO_TARGET : adviseTarget(input, evidence.plan, limit, matters);
  const resources = trials && adviseResources(task, trials);
  const fullCommand = commandOf(input, evidence.plan, [...target.flags, ...(resources?.flags ?? [])]);
  return {
    verdict,
    ...(measured && { measuredVerdict: measured.verdict }),
    ...resources?.settings,
    message: [measured, byCurve, target, resources].flatMap((part) => part?.text || []).join(' '),
    ...(fullCommand !== null && { fullCommand }),
    command: matters ? commandOf(input, evidence.plan, target.flags) : null,
    maxSlowdown: matters ? target.maxSlowdown : null,
    ways: matters ? target.ways : null,
    simulated: evidence.curves.some(isSimulated),
    enforced,
    notes: limitationsOf(evidence, input.inputSize),
  };
}

function evidenceOf({ task, profiles, inputSize }: RecommendationInput, plan: PlannedWays) {
  const isObserved = plan.observation !== null;
  const known = profilesFor(profiles, inputSize);
  const behindCurve = isObserved ? [] : known.profiles.filter(seesCache);
  return {
    plan,
    known,
    behindCurve,
    curves: plan.choice === null || isObserved ? [] : plan.evidence.curves.filter(seesCache),
    /** The profile whose calls were timed beside neighbours. */
    timed: nearestTrials(known.profiles, known.inputSize),
    /** Whether the curve of a handler includes its start-up. */
    isCold:
      isHandler(task) && behindCurve.length > 0 && behindCurve.every(({ calls }) => calls === undefined),
  };
}
type Evidence = ReturnType<typeof evidenceOf>;

function curveCounts({ plan, timed, behindCurve }: Evidence, measured: Verdict | undefined): boolean {
  // A simulated or observed curve does not depend on the node's load, but one that resctrl has timed does.
  if (timed?.interference?.obstacle === 'busy' && behindCurve.includes(timed) && !isSimulated(timed))
    return false;
  if (measured === undefined) return true;
  // Timed calls say more than footprints do, so an observed curve decides only what they leave open.
  return plan.choice !== null && (plan.observation === null || measured === 'cannot-tell');
}

function commandOf(
  { task, inputSize }: RecommendationInput,
  plan: PlannedWays,
  flags: readonly string[],
): string | null {
  if (flags.length === 0) return null;
  const name = quoted(task.name) + (tenantOf(task) === DEFAULT_TENANT ? '' : ` --tenant ${tenantOf(task)}`);
  if (isHandler(task)) return `fsched update ${name} ${flags.join(' ')}`;
  return `fsched run ${name} ${inputSize}${plan.mode === 'INOP' ? ' --unmeasured' : ''} ${flags.join(' ')}`;
}

function limitationsOf({ plan, known, curves, timed, isCold }: Evidence, inputSize: number): string[] {
  return [
    curves.some(isSimulated) &&
      `The curve is ${curves.every(isSimulated) ? '' : 'partly '}simulated by valgrind, so real slowdowns may differ.`,
    isCold && 'The curve includes the start-up of the runtime, which warm calls do not repeat.',
    timed !== undefined &&
      timed.inputSize !== known.inputSize &&
      `Real calls were timed at input size ${timed.inputSize}.`,
    scopeNote(plan, known.profiles, inputSize),
  ].filter((note) => note !== false);
}

/** Says which work the curve describes. */
function scopeNote(plan: PlannedWays, profiles: readonly Profile[], inputSize: number): string | false {
  if (plan.observation !== null)
    return 'The curve is predicted from the memory that live work touches; a benchmark with a cache profiler refines it.';
  if (profiles.some(({ unsized }) => unsized))
    return 'This profile applies to every call without an input size. If calls differ much in the data they touch, deploy with --size-from FIELD and benchmark again.';
  return (
    plan.choice !== null &&
    `This ${plan.mode === 'BENCHMARKED' ? 'holds' : 'is extrapolated'} for input size ${inputSize}; other sizes may differ.`
  );
}

/** A limit helps the calls of every handler. It helps the runs of a plain program only in a partition. */
function adviseTarget(input: RecommendationInput, plan: PlannedWays, limit: number, matters: boolean) {
  const { task, enforced } = input;
  // Some cache ways are reserved for the system, so even the largest partition can miss the slowdown target.
  const best = enforced ? (plan.choice?.expected ?? limit) : limit;
  const maxSlowdown = best > limit ? Math.ceil(best * 100) / 100 : limit;
  const { choice, geometry } = maxSlowdown === limit ? plan : input.plan(maxSlowdown);
  const ways = choice?.needed ?? geometry.ways;
  const advice = (text: string, ...flags: string[]) => ({ text, flags, maxSlowdown, ways });
  if (!isHandler(task) && !matters) return advice('');
  if (!isHandler(task) && !enforced)
    return advice(
      'Without resctrl, this cluster can protect the cache only for direct calls, so deploy it as a handler.',
    );
  const isSet = task.settings?.maxSlowdown === maxSlowdown;
  const raised = maxSlowdown === limit ? '' : `No partition keeps it within ${percent(limit)}. `;
  const text = `${raised}${isSet ? 'Its' : 'A'} slowdown target of ${maxSlowdown} gives ${protectionOf(input, maxSlowdown, ways)}.`;
  return isSet ? advice(text) : advice(text, `--max-slowdown ${maxSlowdown}`);
}

function protectionOf(
  { task, enforced, sensitivity }: RecommendationInput,
  limit: number,
  ways: number,
): string {
  const partition = `a partition of ${plural(ways, 'way')}`;
  if (!isHandler(task)) return `each run ${partition}`;
  if (enforced) return `each call CPU priority and ${partition}`;
  return Number.isFinite(toleratedPressure({ maxSlowdown: limit, sensitivity: sensitivity ?? 1 }))
    ? 'its calls CPU priority, and lets nodes pause heavy neighbours while it computes (cache time sharing)'
    : 'its calls CPU priority on a busy node, without cache time sharing';
}

const isHandler = ({ deployment }: Pick<Task, 'deployment'>): boolean => deployment?.handler != null;

/** Quotes a name, because the command is meant to be pasted into a shell and another user may have chosen the name. */
const quoted = (name: string): string => (/^\w[\w.-]*$/.test(name) ? name : singleQuoted(name));

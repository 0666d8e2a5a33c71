/** Reports how much cache a function needs, what that prediction rests on, or why there is none. */
import { chooseWays, DEFAULT_MAX_SLOWDOWN } from '../../../predictor/choose-ways.ts';
import { type CacheGeometry, type Prediction, seesCache } from '../../../predictor/types.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Observation } from '../../../protocols/schema/observation.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { CacheNeed, WorkerCacheNeed } from '../../../protocols/schema/views.ts';
import { WORKERS } from '../../cluster/state/blocks.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { predictedSize } from '../../master/inputs/input-size.ts';
import { neededWays, type PredictedWork } from '../../master/sizing/call-curve.ts';
import { runTimesOf } from '../../master/sizing/forecasts.ts';
import { slowdownLimit, wayQuotas } from '../../master/sizing/guarantee-needs.ts';
import { observedAt } from '../../master/sizing/observed-size.ts';
import type { WayPlan, WayPlanner, WayRequest } from '../../master/sizing/way-planner.ts';
import { programKey } from '../../worker/observation/subject.ts';
import { nextStepOf } from './next-step.ts';

interface NeedDependencies {
  readonly stateStore: StateStore;
  readonly planner: Pick<WayPlanner, 'plan' | 'expected' | 'interference'>;
  readonly isObserving: boolean;
  /** Those of the nodes. */
  readonly enforcements: readonly CapacityNotice['enforcement'][];
  /** See `BudgetService.callSize`. */
  readonly callSize: number;
}

const UNKNOWN_SIZE = { sizeGuess: { field: null } };

/** Without an input size, it describes recent work, under the function's own target. */
export function explainNeeds(
  task: Task,
  asked: { readonly inputSize: number | null; readonly maxSlowdown: number | null },
  deps: NeedDependencies,
) {
  const { planner } = deps;
  const target = slowdownLimit(task, asked);
  const size = asked.inputSize === null ? recentSize(task, deps) : { inputSize: asked.inputSize };
  const request: WayRequest = { command: null, maxSlowdown: target, ...size };
  const plan = planner.plan(task, request);
  // With a size, the API's default is best effort. The need is always the one that allocation uses.
  const isBestEffort = asked.inputSize !== null && asked.maxSlowdown === null;
  const { inputSize, isGuessed } = request;
  const work = { taskId: task.id, command: null, inputSize, ...(isGuessed && UNKNOWN_SIZE) };
  const curve = plan.choice && plan.prediction;
  const hasBenchmark = plan.evidence.curves.some((each) => seesCache(each) && each.origin !== 'run');
  return {
    request,
    plan: isBestEffort ? planner.plan(task, { ...request, maxSlowdown: null }) : plan,
    interference: planner.interference(work, plan.geometry),
    cacheNeed: needOf(task, work, { ...plan, curve, target, hasBenchmark }, deps),
    workers: (task.settings?.scale ?? [])
      .filter(({ value }) => value > 0)
      .map(({ type }) => workerNeed(task, type, plan.geometry, deps)),
  };
}

function recentSize(task: Task, deps: NeedDependencies): Pick<WayRequest, 'inputSize' | 'isGuessed'> {
  const { stateStore, planner, callSize } = deps;
  if (callSize > 0) return { inputSize: callSize };
  const profiles = stateStore.profiles(task.id);
  const largest = { inputSize: Math.max(0, ...profiles.map((each) => each.inputSize)) };
  const { inputSize } =
    observationsOf(task, undefined, deps).at(-1) ?? runTimesOf(stateStore, task, null).at(-1) ?? largest;
  if (predictedSize(profiles, inputSize) !== null) return { inputSize };
  // Calls without a size are treated like the largest benchmarked ones, unless they have outdated the benchmark.
  const unsized = { inputSize, isGuessed: true } as const;
  return planner.plan(task, { ...unsized, command: null, maxSlowdown: null }).observation ? unsized : largest;
}

function observationsOf(
  { id, command }: Task,
  processType: string | undefined,
  { stateStore }: NeedDependencies,
): readonly Observation[] {
  const all = stateStore.observations.of(id);
  const isAny = command == null && processType === undefined;
  const program = isAny ? all.at(-1)?.program : programKey(command ?? '', processType);
  return all.filter((each) => each.program === program);
}

interface Known extends Pick<WayPlan, 'observation' | 'geometry'> {
  readonly curve: Prediction | null;
  readonly target: number | null;
  readonly hasBenchmark: boolean;
}

function workerNeed(
  version: Task,
  processType: string,
  geometry: CacheGeometry,
  deps: NeedDependencies,
): WorkerCacheNeed {
  const { stateStore, planner } = deps;
  const workers = stateStore.blocks.ofTask(WORKERS).filter((each) => each.processType === processType);
  // A worker that a deploy does not affect keeps running, and is observed under the version that started it.
  const task =
    [version, ...stateStore.versionsOf(version.name, tenantOf(version))].find(({ id }) =>
      workers.some(({ spec }) => spec.taskId === id),
    ) ?? version;
  const work = { taskId: task.id, command: task.command ?? '', inputSize: 0, processType, ...UNKNOWN_SIZE };
  const { predictedCurve: curve = null, observation = null } = planner.expected(work, geometry) ?? {};
  const known = { curve, observation, geometry, target: null, hasBenchmark: false };
  return { processType, ...needOf(task, work, known, deps) };
}

function needOf(task: Task, work: PredictedWork, known: Known, deps: NeedDependencies): CacheNeed {
  const { curve, observation, geometry, target, hasBenchmark } = known;
  const { sensitivity, pressure } = deps.planner.interference(work, geometry);
  const ways = curve && (target === null ? chooseWays(curve).needed : neededWays(curve, geometry, target));
  const isUnreachable = curve !== null && ways === null;
  const options = target === null ? {} : { maxSlowdown: target, reservedWays: geometry.reservedWays };
  const choice = curve && chooseWays(curve, options);
  const measured = hasBenchmark ? 'benchmark' : 'runs';
  const times = deps.planner.expected(work, geometry)?.times;
  const need: CacheNeed = {
    ways: isUnreachable ? geometry.ways : ways,
    maxSlowdown: target ?? DEFAULT_MAX_SLOWDOWN,
    targetUnreachable: isUnreachable,
    ...(choice?.widenedFrom && { widenedFrom: choice.widenedFrom }),
    source: curve && (observation ? 'observation' : measured),
    observed: observation && {
      footprintBytes: observation.footprint.peakBytes,
      samples: observation.footprint.samples,
      inputSize: observation.inputSize,
      ...(times && { times }),
      ...(observation.footprint.hasHugePages && { hugePages: true }),
    },
    benchmarkOutdated: hasBenchmark && observation !== null,
    obstacle: curve === null ? obstacleOf(task, work, deps) : null,
    sensitivity: sensitivity?.value ?? null,
    pressure: pressure?.value ?? null,
  };
  const nextStep = nextStepOf(need, {
    task: work.processType === undefined ? task : null,
    hasTarget: target !== null,
    inputSize: work.inputSize,
    profiles: deps.stateStore.profiles(task.id),
    quotas: deps.enforcements.some((each) => each !== 'unenforced') ? wayQuotas(deps.stateStore, task) : [],
    isEnforced: deps.enforcements.includes('enforced'),
  });
  return nextStep === null ? need : { ...need, nextStep };
}

function obstacleOf(task: Task, work: PredictedWork, deps: NeedDependencies): CacheNeed['obstacle'] {
  if (!deps.isObserving) return 'not-observing';
  const own = observationsOf(task, work.processType, deps);
  const found = observedAt(own, work.sizeGuess ? null : work.inputSize);
  if (found?.observation.footprint.isPartial) return 'unreadable';
  return found === null && own.length > 0 ? 'other-sizes' : 'too-few-samples';
}

/** Explains how many cache ways a run would get now, and why. */

import type { PredictedInterference } from '../../../predictor/interference.ts';
import type { MeasuredCurve } from '../../../predictor/types.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { CacheNeed, DriftView, WorkerCacheNeed } from '../../../protocols/schema/views.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Master } from '../../master/master.ts';
import { resolveFunction } from '../../master/names.ts';
import { type Recommendation, recommend } from '../../master/profiling/recommendation.ts';
import type { ExplainRequest } from '../../master/requests.ts';
import { findVisibleTask } from '../../master/runs/run-service.ts';
import { clusterObserves } from '../../master/sizing/guarantee-needs.ts';
import { viewDrift, type WayPlan } from '../../master/sizing/way-planner.ts';
import { explainNeeds } from './cache-need.ts';

export interface Explanation extends Omit<WayPlan, 'evidence' | 'sensitive' | 'yields'> {
  readonly task: Task;
  readonly inputSize: number;
  readonly curves: readonly MeasuredCurve[];
  readonly drift: DriftView | null;
  readonly interference: PredictedInterference;
  readonly cacheNeed: CacheNeed;
  readonly workers: readonly WorkerCacheNeed[];
  readonly recommendation: Recommendation;
}

interface ExplainDependencies {
  readonly master: Pick<Master, 'planner' | 'budgets' | 'scheduler'>;
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
}

function visibleTask(stateStore: StateStore, taskId: string, within: string | null): Answer<Task> {
  const task = findVisibleTask(stateStore, { taskId, within });
  if (task) return succeed(task);
  return fail({ code: 'NOT_FOUND', message: `there is no task ${taskId}; GET /tasks lists them` });
}

export function explainWays(
  { task: wanted, within, ...asked }: ExplainRequest,
  { master, stateStore, statusCache }: ExplainDependencies,
): Answer<Explanation> {
  const found =
    'id' in wanted ? visibleTask(stateStore, wanted.id, within) : resolveFunction(stateStore, wanted);
  if (!found.ok) return found;
  const task = found.value;
  const nodes = stateStore.members().flatMap(({ id }) => statusCache.get(id)?.notice ?? []);
  const isObserving = clusterObserves(nodes);
  const { request, plan, ...needs } = explainNeeds(task, asked, {
    stateStore,
    planner: master.planner,
    isObserving,
    enforcements: nodes.map(({ enforcement }) => enforcement),
    callSize: master.budgets.callSize(task.id),
  });
  const { inputSize, maxSlowdown } = request;
  const { evidence, ...rest } = plan;
  const recommendation = recommend({
    task,
    inputSize,
    maxSlowdown,
    profiles: stateStore.profiles(task.id),
    sensitivity: needs.cacheNeed.sensitivity,
    enforced: master.scheduler.domains().some(({ isEnforced }) => isEnforced),
    plan: (limit) => master.planner.plan(task, { ...request, maxSlowdown: limit }),
  });
  const drift = viewDrift(evidence.drift);
  return succeed({ ...rest, task, inputSize, curves: evidence.curves, drift, ...needs, recommendation });
}

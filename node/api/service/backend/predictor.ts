/** Benchmarks, the model and its explanations. */

import type { LearnedFrom } from '../../../../protocols/schema/model.ts';
import { type Answer, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Profile, Task } from '../../../../protocols/schema/task.ts';
import { resolveFunction } from '../../../master/names.ts';
import { recommend } from '../../../master/profiling/recommendation.ts';
import type { BenchmarkRequest, ExplainRequest } from '../../../master/requests.ts';
import { findVisibleTask } from '../../../master/runs/run-service.ts';
import { clusterObserves } from '../../../master/sizing/guarantee-needs.ts';
import { viewDrift } from '../../../master/sizing/way-planner.ts';
import type { Explanation, PredictorBackend, PredictorView } from '../../rest/backend.ts';
import { viewCluster } from '../cluster-view.ts';
import { explainNeeds } from './cache-need.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

export function predictorBackend(deps: BackendDependencies, access: MasterAccess): PredictorBackend {
  function visibleTask(taskId: string, within: string | null): Answer<Task> {
    const task = findVisibleTask(deps.stateStore, { taskId, within });
    if (task) return succeed(task);
    return fail({ code: 'NOT_FOUND', message: `there is no task ${taskId}; GET /tasks lists them` });
  }

  return {
    benchmark(request: BenchmarkRequest, signal: AbortSignal): Promise<Answer<Profile>> {
      return access.run((master) => master.benchmarks.benchmark(request, signal));
    },

    generosity(): number {
      return deps.master()?.generosity() ?? 0;
    },

    predictor(): PredictorView {
      const { stateStore, host } = deps;
      return {
        info: host.info(),
        generosity: deps.master()?.generosity() ?? 0,
        current: stateStore.models.current,
        versions: stateStore.models.versions,
        dropped: stateStore.models.dropped,
        nodes: viewCluster(deps).members.map(({ member, alive, capacity }) => ({
          member,
          alive,
          version: capacity?.modelVersion ?? null,
        })),
        training: deps.master()?.trainer.view() ?? { running: null, last: null },
      };
    },

    selectModel(version: number): Promise<Answer<void>> {
      return access.run((master) => master.selectModel(version));
    },

    trainModel(): Promise<Answer<LearnedFrom>> {
      return access.run(async (master) => master.trainer.train());
    },

    explain({ task: wanted, within, ...asked }: ExplainRequest): Promise<Answer<Explanation>> {
      return access.run<Explanation>(async (master) => {
        const found =
          'id' in wanted ? visibleTask(wanted.id, within) : resolveFunction(deps.stateStore, wanted);
        if (!found.ok) return found;
        const task = found.value;
        const { stateStore, statusCache } = deps;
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
        return succeed({
          ...rest,
          task,
          inputSize,
          curves: evidence.curves,
          drift,
          ...needs,
          recommendation,
        });
      });
    },
  };
}

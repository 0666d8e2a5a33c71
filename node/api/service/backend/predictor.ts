/** Benchmarks, the model and its explanations. */

import type { LearnedFrom } from '../../../../protocols/schema/model.ts';
import { type Answer, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Profile, Task } from '../../../../protocols/schema/task.ts';
import { resolveFunction } from '../../../master/names.ts';
import { recommend } from '../../../master/profiling/recommendation.ts';
import type { BenchmarkRequest, ExplainRequest } from '../../../master/requests.ts';
import { findVisibleTask } from '../../../master/runs/run-service.ts';
import { viewDrift } from '../../../master/sizing/way-planner.ts';
import type { Explanation, PredictorBackend, PredictorView } from '../../rest/backend.ts';
import { viewCluster } from '../cluster-view.ts';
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

    explain({ task: wanted, within, inputSize, maxSlowdown }: ExplainRequest): Promise<Answer<Explanation>> {
      return access.run<Explanation>(async (master) => {
        const found =
          'id' in wanted ? visibleTask(wanted.id, within) : resolveFunction(deps.stateStore, wanted);
        if (!found.ok) return found;
        const task = found.value;
        const plan = await master.planner.plan(task, { command: null, inputSize, maxSlowdown });
        const { evidence, ...rest } = plan;
        const profiles = deps.stateStore.profiles(task.id);
        const command = task.command ?? profiles.at(-1)?.command ?? '';
        const interference = master.planner.interference(
          { taskId: task.id, command, inputSize },
          plan.geometry,
        );
        const recommendation = recommend({
          task,
          inputSize,
          maxSlowdown,
          profiles,
          sensitivity: interference.sensitivity?.value ?? null,
          enforced: master.scheduler.domains().some(({ isEnforced }) => isEnforced),
          plan: (limit) => master.planner.plan(task, { command: null, inputSize, maxSlowdown: limit }),
        });
        const drift = viewDrift(evidence.drift);
        return succeed({
          ...rest,
          task,
          inputSize,
          curves: evidence.curves,
          drift,
          interference,
          recommendation,
        });
      });
    },
  };
}

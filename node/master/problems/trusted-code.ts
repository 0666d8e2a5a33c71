/** Finds the functions that no node may run, because none has a sandbox. */
import { ofFunction, type Problem } from '../../../protocols/schema/problem.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { isTrusted } from '../../../protocols/schema/trust.ts';
import { servingIds } from '../../cluster/state/serving.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { runsOnlyTrusted, whyUntrusted } from '../access/trusted-code.ts';
import type { ClusterState } from '../cluster/feature-level.ts';

export function* findUntrusted(
  cluster: ClusterState & { readonly stateStore: StateStore },
): Generator<Problem> {
  if (!runsOnlyTrusted(cluster)) return;
  const { stateStore } = cluster;
  for (const task of stateStore.tasks()) {
    const tenant = tenantOf(task);
    if (stateStore.taskNamed(task.name, tenant)?.id !== task.id) continue;
    const serving = servingIds(stateStore, { tenant, name: task.name });
    if (serving.some((id) => !isTrusted(stateStore.task(id) ?? {})))
      yield {
        ...ofFunction('sandbox-missing', task, `no node may run it: ${whyUntrusted(task)}`),
        isOutage: true,
      };
  }
}

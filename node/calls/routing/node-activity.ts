/** Answers other members' requests about this node's calls and processes. `ClusterActivity` combines the answers. */

import { MAX_OVERVIEW_CLASSES, type NodeOverview } from '../../../protocols/schema/call-overview.ts';
import { MAX_LISTED_PROCESSES, type ProcessReport } from '../../../protocols/schema/function-activity.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import { incarnationOf } from '../../cluster/state/tenants.ts';
import type { CallStats } from './call-stats.ts';
import { withUsage } from './instance-usage.ts';
import type { CallHistory, HostedProcess, HostedProcesses } from './types.ts';

export type ActivityRequest = Extract<
  ControlRequest,
  { type: 'function-stats' | 'call-overview' | 'process-list' | 'process-stop' }
>;

export type LogRequest = Extract<ControlRequest, { type: 'function-logs' }>;

export interface NodeActivityDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'tenants'>;
  readonly stats: CallStats;
  readonly hosted: HostedProcesses;
  readonly clock: Pick<Clock, 'nowMs'>;
}

const toReport = ({ task, sample: _, ...process }: HostedProcess): ProcessReport => ({
  ...process,
  tenant: tenantOf(task),
  name: task.name,
});

export function answerActivity(request: ActivityRequest, deps: NodeActivityDependencies): ControlResponse {
  const { stateStore, stats, hosted, clock } = deps;
  // The processes of a deleted tenant take a moment to stop, and its name may be in use again by then.
  const isInherited = ({ taskId, tenant, createdAtMs }: ProcessReport): boolean =>
    stateStore.task(taskId) === undefined &&
    lineageOf(tenant).some((name) => createdAtMs < (incarnationOf(stateStore.tenants, name) ?? createdAtMs));
  const processes = (within: string | null): ProcessReport[] =>
    hosted
      .processes()
      .map(toReport)
      .filter((each) => within === null || (isWithin(each.tenant, within) && !isInherited(each)));
  switch (request.type) {
    case 'function-stats': {
      const task = stateStore.task(request.taskId);
      if (task === undefined) return { type: request.type, intervals: [], processes: [] };
      const key = keyOfFunction(task);
      return {
        type: request.type,
        ...stats.read(key, clock.nowMs(), request.only),
        processes: processes(null)
          .filter((each) => keyOfFunction(each) === key)
          .slice(0, MAX_LISTED_PROCESSES),
      };
    }
    case 'call-overview':
      return {
        type: request.type,
        ...stats.overview(request.within, clock.nowMs()),
        classes: classesOf(processes(request.within)).slice(0, MAX_OVERVIEW_CLASSES),
      };
    case 'process-list': {
      // If the list must be truncated, keep the oldest processes, because a stuck process is likely to be old.
      const oldestFirst = processes(request.within).sort((a, b) => a.createdAtMs - b.createdAtMs);
      return { type: 'process-list', processes: oldestFirst.slice(0, MAX_LISTED_PROCESSES) };
    }
    case 'process-stop': {
      const found = processes(request.within).find(({ id }) => id === request.id);
      return { type: 'process-list', processes: found && hosted.stopProcess(found.id) ? [found] : [] };
    }
  }
}

/** Answers an activity or log request, with the history on disk and the usage of the listed processes. */
export async function answerWithHistory(
  request: ActivityRequest | LogRequest,
  deps: NodeActivityDependencies & { readonly history?: CallHistory },
): Promise<ControlResponse> {
  const { stateStore, history } = deps;
  history?.confirm();
  if (request.type === 'function-logs')
    return {
      type: request.type,
      entries: [],
      ...(await history?.logs(stateStore.task(request.taskId), request)),
    };
  let recent = answerActivity(request, deps);
  if ((recent.type === 'process-list' || recent.type === 'function-stats') && recent.processes?.length)
    recent = { ...recent, processes: await withUsage(recent.processes, deps.hosted.processes(), deps.clock) };
  if (request.type !== 'function-stats' || recent.type !== 'function-stats' || !request.range || !history)
    return recent;
  const stored = await history.stats(stateStore.task(request.taskId), request.range, request.only);
  return { type: request.type, ...stored, processes: recent.processes ?? [] };
}

function classesOf(processes: readonly ProcessReport[]): NodeOverview['classes'] {
  const classes = new Map<string, NodeOverview['classes'][number]>();
  for (const { tenant, name, domain, cache } of processes) {
    const key = JSON.stringify([
      tenant,
      name,
      domain,
      cache.class,
      cache.ways,
      cache.mask,
      cache.enforcement,
    ]);
    classes.set(key, { tenant, name, domain, ...cache, instances: (classes.get(key)?.instances ?? 0) + 1 });
  }
  return [...classes.values()];
}

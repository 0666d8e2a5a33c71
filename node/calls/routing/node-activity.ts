/** Answers other members' requests about this node's calls and processes. `ClusterActivity` combines the answers. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { TenantMemory } from '../../../protocols/schema/budget.ts';
import { MAX_CRASH_LOOPS } from '../../../protocols/schema/call-outcomes.ts';
import {
  type CallTally,
  MAX_OVERVIEW_CLASSES,
  type NodeOverview,
} from '../../../protocols/schema/call-overview.ts';
import {
  MAX_LISTED_PROCESSES,
  type NodeStats,
  type ProcessReport,
} from '../../../protocols/schema/function-activity.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { selectByWeight } from '../../base/lib/tenant-shares.ts';
import { servingIds } from '../../cluster/state/serving.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import { incarnationOf } from '../../cluster/state/tenants.ts';
import type { HostedProcesses } from '../host/host.ts';
import type { HostedProcess } from '../host/types.ts';
import { sumCounts } from './call-counts.ts';
import type { CallHistory, CallStats } from './call-stats.ts';
import { tallyOf } from './call-tally.ts';
import { sumTimings, verdictsOf } from './latency-split.ts';
import type { OutcomeLog } from './outcome-log.ts';
import type { RefusalLog } from './refusal-log.ts';

/** Reading blocks the event loop, so only this many processes are read in one turn. */
const READ_AT_ONCE = 4;
/** The remaining processes are listed without their usage after this time, so that the response is not late. */
const READ_WITHIN_MS = 500;

export type ActivityRequest = Extract<
  ControlRequest,
  {
    type:
      | 'function-logs'
      | 'function-requests'
      | 'function-stats'
      | 'call-overview'
      | 'call-outcomes'
      | 'process-list'
      | 'process-stop'
      | 'tenant-memory';
  }
>;

export interface NodeActivityDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'tenants' | 'versionsOf' | 'aliases'>;
  readonly stats: CallStats;
  readonly refusals: RefusalLog;
  readonly failedResponses: RefusalLog;
  /** The calls that count neither as a failure nor as a success. The cause is their outcome. */
  readonly neutralResponses: RefusalLog;
  readonly outcomes: OutcomeLog;
  readonly history?: CallHistory;
  readonly hosted: HostedProcesses;
  readonly usage?: { memory(): TenantMemory } | undefined;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export async function answerActivity(
  request: ActivityRequest,
  deps: NodeActivityDependencies,
): Promise<ControlResponse> {
  const { stateStore, stats, refusals, history, hosted, clock } = deps;
  history?.confirm();
  switch (request.type) {
    case 'function-logs': {
      const log = await history?.logs(stateStore.task(request.taskId), request);
      return { type: request.type, entries: [], ...log };
    }
    case 'function-requests': {
      const parts = await history?.requests(stateStore.task(request.taskId), request);
      return { type: request.type, parts: parts ?? [] };
    }
    case 'function-stats':
      return { type: request.type, ...(await statsOf(request, deps)) };
    case 'call-overview':
      if (request.onlyTallies) {
        const tallies = talliesWithin(request.within, deps);
        return { type: request.type, intervals: [], functions: [], classes: [], tallies };
      }
      return {
        type: request.type,
        ...stats.overview(request.within, clock.nowMs()),
        classes: selectByWeight(
          classesOf(processesWithin(request.within, deps)),
          MAX_OVERVIEW_CLASSES,
          tenantOf,
        ),
        refused: refusals.overview(request.within, clock.nowMs(), stateStore),
        unanswered: deps.outcomes.unansweredIds
          .flatMap((id) => stateStore.task(id) ?? [])
          .filter((task) => stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id)
          .map((task) => ({ tenant: tenantOf(task), name: task.name }))
          .filter(({ tenant }) => isWithin(tenant, request.within ?? tenant)),
      };
    case 'call-outcomes': {
      const all = request.taskIds.length > 0 ? [] : hosted.crashLoops();
      const crashLoops = selectByWeight(all, MAX_CRASH_LOOPS, ({ taskId }) =>
        tenantOf(stateStore.task(taskId) ?? {}),
      );
      return { type: request.type, ...deps.outcomes.answer(request), crashLoops };
    }
    case 'tenant-memory':
      return { type: request.type, tenants: deps.usage?.memory() ?? [] };
    case 'process-list': {
      // If the list must be truncated, keep the oldest processes, because a stuck process is likely to be old.
      const oldestFirst = processesWithin(request.within, deps).sort((a, b) => a.createdAtMs - b.createdAtMs);
      return { type: 'process-list', processes: await listed(oldestFirst, deps) };
    }
    case 'process-stop': {
      const found = processesWithin(request.within, deps).find(({ id }) => id === request.id);
      const stopped = found && hosted.stopProcess(found.id) ? [found] : [];
      return { type: 'process-list', processes: await listed(stopped, deps) };
    }
  }
}

/** A time range is read from disk. Without one, the statistics are those of the last 15 minutes. */
async function statsOf(
  { taskId, range, only }: Extract<ActivityRequest, { type: 'function-stats' }>,
  deps: NodeActivityDependencies,
): Promise<NodeStats> {
  const { stateStore, stats, refusals, failedResponses, history, clock } = deps;
  const task = stateStore.task(taskId);
  const key = task && keyOfFunction(task);
  const own = processesWithin(null, deps).filter((each) => keyOfFunction(each) === key);
  const taskIds = only ?? (task ? stateStore.versionsOf(task.name, tenantOf(task)).map(({ id }) => id) : []);
  const calls =
    range && history ? await history.stats(task, range, only) : key && stats.read(key, clock.nowMs(), only);
  const newestId = (task && stateStore.taskNamed(task.name, tenantOf(task))?.id) ?? '';
  const problem = range === undefined ? deps.outcomes.unanswered(newestId) : undefined;
  return {
    ...(problem && { unanswered: { taskId: newestId, problem } }),
    intervals: [],
    ...calls,
    processes: await listed(own, deps),
    refusals: refusals.read(taskIds, clock.nowMs(), range),
    failedResponses: failedResponses.read(taskIds, clock.nowMs(), range),
  };
}

function talliesWithin(
  within: string | null,
  { stateStore, stats, refusals, failedResponses, neutralResponses, clock }: NodeActivityDependencies,
): NonNullable<NodeOverview['tallies']> {
  const nowMs = clock.nowMs();
  const active = [...stats.recent(within, nowMs), ...refusals.overview(within, nowMs, stateStore)];
  return Array.from(new Map(active.map((each) => [keyOfFunction(each), each])), ([key, { tenant, name }]) => {
    const tally = (taskIds: readonly string[]): CallTally => {
      const intervals = stats.intervalsOf(key, taskIds, nowMs);
      return tallyOf({
        total: sumCounts(intervals),
        refusals: refusals.read(taskIds, nowMs),
        failedResponses: failedResponses.read(taskIds, nowMs),
        ...verdictsOf(sumTimings(intervals.map(({ timings }) => timings))),
      });
    };
    const ids = servingIds(stateStore, { tenant, name });
    const serving = tally(ids);
    const neutral = neutralResponses.read(ids, nowMs);
    const calls = Math.max(0, serving.calls - sumOf(neutral, ({ count }) => count));
    const errors = Math.max(0, serving.errors - (neutral.find(({ cause }) => cause === 'error')?.count ?? 0));
    const all = tally(stateStore.versionsOf(name, tenant).map(({ id }) => id));
    return { tenant, name, ...all, serving: { ...serving, calls, errors } };
  });
}

function processesWithin(
  within: string | null,
  { stateStore, hosted }: NodeActivityDependencies,
): ProcessReport[] {
  // The processes of a deleted tenant take a moment to stop, and its name may be in use again by then.
  const isInherited = ({ taskId, tenant, createdAtMs }: ProcessReport): boolean =>
    stateStore.task(taskId) === undefined &&
    lineageOf(tenant).some((name) => createdAtMs < (incarnationOf(stateStore.tenants, name) ?? createdAtMs));
  return hosted
    .processes()
    .map(({ task, sample: _, ...process }) => ({ ...process, tenant: tenantOf(task), name: task.name }))
    .filter((each) => within === null || (isWithin(each.tenant, within) && !isInherited(each)));
}

const listed = (reports: readonly ProcessReport[], { hosted, clock }: NodeActivityDependencies) =>
  withUsage(
    reports.length > MAX_LISTED_PROCESSES ? selectByWeight(reports, MAX_LISTED_PROCESSES, tenantOf) : reports,
    hosted.processes(),
    clock,
  );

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

/** Adds memory and CPU time to a list of this node's processes. They are read from the kernel only on request. */
export async function withUsage(
  reports: readonly ProcessReport[],
  processes: readonly Pick<HostedProcess, 'id' | 'sample'>[],
  clock: Pick<Clock, 'nowMs'>,
): Promise<ProcessReport[]> {
  const samplers = new Map(processes.map(({ id, sample }) => [id, sample]));
  const untilMs = clock.nowMs() + READ_WITHIN_MS;
  const measured: ProcessReport[] = [];
  for (const report of reports) {
    if (measured.length > 0 && measured.length % READ_AT_ONCE === 0) await nextTurn();
    if (clock.nowMs() > untilMs) break;
    const sample = samplers.get(report.id)?.();
    const usage = sample && { memoryBytes: sample.memoryBytes, cpuSeconds: Math.round(sample.cpuMs) / 1000 };
    measured.push({ ...report, ...usage });
  }
  return [...measured, ...reports.slice(measured.length)];
}

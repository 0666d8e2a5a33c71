/** Collects logs, statistics and instance lists from all members. This works without a master. */

import pMap from 'p-map';
import type { NodeOutcomes, OutcomeRequest } from '../../../protocols/schema/call-outcomes.ts';
import type {
  CallOverview,
  CallTally,
  InstanceList,
  ListedInstance,
} from '../../../protocols/schema/call-overview.ts';
import {
  type CallCounts,
  type FunctionLog,
  type FunctionStats,
  INTERVAL_MS,
  type ProcessReport,
} from '../../../protocols/schema/function-activity.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { RequestLog } from '../../../protocols/schema/request-log.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import { sumCaches, sumGuarantees } from './call-counts.ts';
import { statsRangeOf } from './call-interval.ts';
import { combineOverviews } from './call-overview.ts';
import { summarize } from './call-stats.ts';
import { sumTallies } from './call-tally.ts';
import { summarizeTimings, sumTimings } from './latency-split.ts';
import { combineLogs, cursorKey, parseCursor, sumGaps } from './log-pages.ts';
import { sumRefusals } from './refusal-log.ts';
import type {
  DroppedLogs,
  FinishedCall,
  Invoker,
  Leases,
  LogQuery,
  RequestQuery,
  ResolvedTask,
  TimeRange,
} from './types.ts';

const TIMEOUT_MS = 2_000;
/** The timeout for statistics of a time range, which nodes read from disk. */
const RANGE_TIMEOUT_MS = 8_000;
/** A node answers from its last readings, and a dead one must not hold up the list of tenants. */
const MEMORY_TIMEOUT_MS = 500;
const PARALLEL_REQUESTS = 32;

export interface ActivityDependencies {
  readonly stateStore: StateStore;
  readonly mesh: Pick<Mesh, 'call'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

interface Collected {
  readonly member: Member;
  readonly response: ControlResponse | null;
}

const unreachable = (collected: readonly Collected[]): string[] =>
  collected.flatMap(({ member, response }) => (response === null ? member.name : []));

type Unnumbered = Omit<ListedInstance, 'version'>;

const fromReport = ({ name, ...report }: ProcessReport, member: Member): Unnumbered => ({
  ...report,
  functionName: name,
  node: member.name,
  ways: report.cache.class === 'guaranteed' ? report.cache.ways : 0,
});

/**
 * A `task` argument covers the versions in its `selection`, or all versions of its function if it has no selection.
 * `within` is a tenant with its sub-tenants, or null for all tenants.
 */
export class ClusterActivity {
  readonly #deps: ActivityDependencies;

  constructor(dependencies: ActivityDependencies) {
    this.#deps = dependencies;
  }

  async stats(task: ResolvedTask, asked: TimeRange = {}): Promise<FunctionStats> {
    const { stateStore, clock } = this.#deps;
    const range = statsRangeOf(asked, clock.nowMs());
    const only = task.selection?.versions.map(({ id }) => id);
    const collected = await this.#collect(
      () => ({
        type: 'function-stats',
        taskId: task.id,
        ...(only && { only }),
        ...(range && { range }),
      }),
      range && RANGE_TIMEOUT_MS,
    );
    const parts = collected.flatMap(({ member, response }) =>
      response?.type === 'function-stats' ? { ...response, node: member.name } : [],
    );
    const intervals = parts.flatMap((part) => part.intervals);
    const key = keyOfFunction(task);
    const sums = Map.groupBy(
      parts.flatMap(({ versions = [] }) => versions),
      ({ taskId }) => taskId,
    );
    const callsOf = (id: string) => summarize(sums.get(id)?.map(({ sum }) => sum) ?? []);
    const failedResponses = sumRefusals(parts.flatMap((part) => part.failedResponses ?? []));
    const hasSucceeded = ({ calls, errors }: CallCounts): boolean =>
      calls > errors + sumOf(failedResponses, ({ count }) => count);
    const unanswered = parts
      .flatMap((part) => part.unanswered ?? [])
      .find(({ taskId }) => (only?.includes(taskId) ?? true) && !hasSucceeded(callsOf(taskId)));
    return {
      ...(unanswered && { unanswered: unanswered.problem }),
      total: summarize(intervals),
      versions: stateStore
        .versionsOf(task.name, tenantOf(task))
        .filter(({ id }) => sums.has(id) || only?.includes(id))
        .map(({ id, version }) => ({ version, taskId: id, ...callsOf(id) }))
        .reverse(),
      intervals: [...Map.groupBy(intervals, ({ atMs }) => atMs)]
        .sort(([a], [b]) => a - b)
        .map(([atMs, same]) => ({ atMs, ...summarize(same) })),
      intervalSeconds: (range?.stepMs ?? INTERVAL_MS) / 1000,
      gaps: parts.flatMap(({ node, gaps = [] }) => sumGaps(node, gaps)),
      cache: sumCaches(parts.flatMap(({ cache = [] }) => cache)),
      maxSlowdown: (task.selection?.versions[0] ?? task).settings?.maxSlowdown ?? null,
      ...summarizeTimings(sumTimings(parts.map(({ timings }) => timings))),
      guarantee: sumGuarantees(parts.flatMap(({ guarantee }) => guarantee ?? [])),
      refusals: sumRefusals(parts.flatMap(({ refusals = [] }) => refusals)),
      failedResponses,
      instances: this.#instancesOf(collected).flatMap(
        ({ tenant, functionName: name, taskId, version, ...rest }) =>
          version !== null && (only?.includes(taskId) ?? true) && keyOfFunction({ tenant, name }) === key
            ? { ...rest, version }
            : [],
      ),
      unreachable: unreachable(collected),
    };
  }

  async overview(within: string | null): Promise<CallOverview> {
    const collected = await this.#collect(() => ({ type: 'call-overview', within }));
    const parts = collected.flatMap(({ member, response }) =>
      response?.type === 'call-overview' ? { ...response, node: member.name } : [],
    );
    return { ...combineOverviews(parts, this.#deps.stateStore), unreachable: unreachable(collected) };
  }

  /** Returns the recent calls of each function that has any, by `functionKey`, with one request to each member. */
  async tallies(within: string | null): Promise<{
    byFunction: ReadonlyMap<string, CallTally & { readonly serving?: CallTally }>;
    unreachable: string[];
  }> {
    const collected = await this.#collect(() => ({ type: 'call-overview', within, onlyTallies: true }));
    const parts = collected.flatMap(({ response }) => (response?.type === 'call-overview' ? response : []));
    const grouped = Map.groupBy(
      parts.flatMap(({ tallies = [] }) => tallies),
      functionKey,
    );
    const byFunction = new Map<string, CallTally & { serving?: CallTally }>();
    for (const [key, same] of grouped)
      byFunction.set(key, {
        ...sumTallies(same),
        serving: sumTallies(same.map((each) => each.serving ?? each)),
      });
    return { byFunction, unreachable: unreachable(collected) };
  }

  async outcomes(request: OutcomeRequest): Promise<NodeOutcomes[]> {
    const collected = await this.#collect(() => ({ type: 'call-outcomes', ...request }));
    return collected.flatMap(({ response }) => (response?.type === 'call-outcomes' ? response : []));
  }

  /** The memory of each tenant with its sub-tenants, on the nodes that answer. */
  async memory(): Promise<ReadonlyMap<string, number>> {
    const sums = new Map<string, number>();
    for (const { response } of await this.#collect(() => ({ type: 'tenant-memory' }), MEMORY_TIMEOUT_MS))
      for (const { tenant, bytes } of response?.type === 'tenant-memory' ? response.tenants : [])
        for (const name of lineageOf(tenant)) sums.set(name, (sums.get(name) ?? 0) + bytes);
    return sums;
  }

  async instances(within: string | null): Promise<InstanceList> {
    const collected = await this.#collect(() => ({ type: 'process-list', within }));
    return { instances: this.#instancesOf(collected, within), unreachable: unreachable(collected) };
  }

  /**
   * Stops a process. The cluster state does not record which node has the process, so every member is asked. Works only
   * on the master. Fails with NOT_FOUND or UNAVAILABLE.
   */
  async stopInstance(id: string, within: string | null): Promise<Answer<ListedInstance>> {
    const collected = await this.#collect(() => ({ type: 'process-stop', id, within }));
    const found = this.#instancesOf(collected, within).find((each) => each.id === id);
    if (found !== undefined) return succeed(found);
    const silent = unreachable(collected);
    if (silent.length > 0)
      return fail({
        code: 'UNAVAILABLE',
        message: `no node that responded has instance ${id}, and ${silent.join(', ')} did not respond; try again`,
      });
    return fail({ code: 'NOT_FOUND', message: `there is no instance ${id}; "fsched instances" lists them` });
  }

  async logs(task: ResolvedTask, query: LogQuery): Promise<FunctionLog> {
    const { collected, positions } = await this.#collectLog('function-logs', task, query);
    const parts = collected.flatMap(({ member, response }) =>
      response?.type === 'function-logs' ? { member, log: response } : [],
    );
    return { ...combineLogs(parts, query, positions), unreachable: unreachable(collected) };
  }

  /** A member of a release without a request log fails the request, and so counts as unreachable. */
  async requests(task: ResolvedTask, query: RequestQuery): Promise<RequestLog> {
    const { collected, positions } = await this.#collectLog('function-requests', task, query);
    const parts = collected.flatMap(({ member, response }) =>
      response?.type === 'function-requests' ? response.parts.map((log) => ({ member, log })) : [],
    );
    return { ...combineLogs(parts, query, positions), unreachable: unreachable(collected) };
  }

  async #collectLog(
    type: 'function-logs' | 'function-requests',
    task: ResolvedTask,
    { cursor = '', requestId, ...query }: RequestQuery,
  ): Promise<{ collected: Collected[]; positions: ReadonlyMap<string, number> }> {
    const positions = parseCursor(cursor);
    const versions = task.selection?.versions.flatMap(({ version }) => version ?? []);
    // A search by request id ignores the version, because the alias may have moved since the call.
    const filter = { ...query, ...(requestId === undefined ? versions && { versions } : { requestId }) };
    const collected = await this.#collect((member) => ({
      type,
      taskId: task.id,
      after: positions.get(cursorKey(member)) ?? 0,
      ...filter,
    }));
    return { collected, positions };
  }

  #instancesOf(collected: readonly Collected[], within: string | null = null): ListedInstance[] {
    const { stateStore } = this.#deps;
    // One lookup numbers all versions of a function.
    const versions = new Map<string, number | null>();
    const versionOf = ({ taskId, functionName, tenant }: Unnumbered): number | null => {
      if (!versions.has(taskId)) {
        versions.set(taskId, null);
        for (const { id, version } of stateStore.versionsOf(functionName, tenant)) versions.set(id, version);
      }
      return versions.get(taskId) ?? null;
    };
    return collected
      .flatMap(({ member, response }) =>
        response !== null && 'processes' in response && response.processes !== undefined
          ? response.processes.map((each) => fromReport(each, member))
          : [],
      )
      .filter(({ tenant }) => within === null || isWithin(tenant, within))
      .map((each) => ({ ...each, version: versionOf(each) }));
  }

  #collect(request: (member: Member) => ControlRequest, timeoutMs = TIMEOUT_MS): Promise<Collected[]> {
    const { stateStore, mesh } = this.#deps;
    return pMap(
      stateStore.members(),
      async (member) => {
        const answer = await mesh.call(member.id, request(member), { timeoutMs });
        return { member, response: answer.ok && answer.value.type !== 'refused' ? answer.value : null };
      },
      { concurrency: PARALLEL_REQUESTS },
    );
  }
}

export interface DirectInvocations extends Invoker {
  readonly lease: Leases;
  readonly activity: ClusterActivity;
  readonly droppedLogs?: DroppedLogs | undefined;

  onCall(listener: (call: FinishedCall) => void): Cancel;
}

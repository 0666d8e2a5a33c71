/** Collects the logs and statistics of a function from all members. It needs no master. */
import pMap from 'p-map';
import {
  type FunctionLog,
  type FunctionStats,
  MAX_LOG_ENTRIES,
} from '../../protocols/schema/function-activity.ts';
import type { Member } from '../../protocols/schema/member.ts';
import type { ControlRequest, ControlResponse } from '../../protocols/schema/messages.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Tables } from '../state/tables.ts';
import { summarize } from './call-stats.ts';
import type { FunctionActivity, LogQuery } from './types.ts';

const TIMEOUT_MS = 2_000;
const PARALLEL_REQUESTS = 32;

export interface ActivityDependencies {
  readonly tables: Tables;
  readonly mesh: Pick<Mesh, 'call'>;
}

interface Collected {
  readonly member: Member;
  readonly response: ControlResponse | null;
}

/** A cursor has one position per node, because their clocks differ. The end of a peer id identifies a node in it. */
const cursorKey = ({ id }: Member): string => id.slice(-8);

const unreachable = (collected: readonly Collected[]): string[] =>
  collected.flatMap(({ member, response }) => (response === null ? member.name : []));

export class ClusterActivity implements FunctionActivity {
  readonly #deps: ActivityDependencies;

  constructor(dependencies: ActivityDependencies) {
    this.#deps = dependencies;
  }

  async stats(task: Task): Promise<FunctionStats> {
    const { tables } = this.#deps;
    const collected = await this.#collect(() => ({ type: 'function-stats', taskId: task.id }));
    const intervals = collected.flatMap(({ response }) =>
      response?.type === 'function-stats' ? response.intervals : [],
    );
    return {
      total: summarize(intervals),
      intervals: [...Map.groupBy(intervals, ({ atMs }) => atMs)]
        .sort(([a], [b]) => a - b)
        .map(([atMs, parts]) => ({ atMs, ...summarize(parts) })),
      instances: tables.versionsOf(task.name, tenantOf(task)).flatMap(({ id, version }) =>
        tables.instances.ofTask(id).map(({ spec, assignment, state, isAllocated }) => ({
          id: spec.id,
          version,
          state,
          node: tables.member(assignment.node)?.name ?? assignment.node,
          domain: assignment.domain,
          ways: isAllocated ? assignment.ways : 0,
          mode: spec.mode,
          createdAtMs: spec.createdAtMs,
        })),
      ),
      unreachable: unreachable(collected),
    };
  }

  async logs(task: Task, { cursor = '', requestId }: LogQuery): Promise<FunctionLog> {
    const positions = new Map(
      cursor
        .matchAll(/(\w+)-(\d+)/g)
        .map(([, key, at]) => [key, Math.min(Number(at), Number.MAX_SAFE_INTEGER)]),
    );
    const collected = await this.#collect((member) => ({
      type: 'function-logs',
      taskId: task.id,
      after: positions.get(cursorKey(member)) ?? 0,
    }));
    const entries = collected.flatMap(({ member, response }) =>
      (response?.type === 'function-logs' ? response.entries : []).map(({ sequence, ...entry }) => {
        positions.set(cursorKey(member), sequence);
        return { ...entry, node: member.name };
      }),
    );
    return {
      entries: entries
        .filter((entry) => requestId === undefined || entry.requestId?.startsWith(requestId))
        .sort((a, b) => a.atMs - b.atMs)
        .slice(-MAX_LOG_ENTRIES),
      cursor: [...positions].map(([key, at]) => `${key}-${at}`).join('.'),
      unreachable: unreachable(collected),
    };
  }

  #collect(request: (member: Member) => ControlRequest): Promise<Collected[]> {
    const { tables, mesh } = this.#deps;
    return pMap(
      tables.members(),
      async (member) => {
        const answer = await mesh.call(member.id, request(member), { timeoutMs: TIMEOUT_MS });
        return { member, response: answer.ok ? answer.value : null };
      },
      { concurrency: PARALLEL_REQUESTS },
    );
  }
}

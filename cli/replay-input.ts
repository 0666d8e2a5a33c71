/** Converts REST responses to the input of `node/master/scheduler/replay.ts`. */

import type { Run, Worker } from '../client/index.ts';
import { createRun } from '../node/cluster/state/run-lifecycle.ts';
import { keyOfFunction } from '../node/cluster/state/task-versions.ts';
import type { DomainOffer } from '../node/master/scheduler/capacity/offers.ts';
import type { PastRun, ReplayDependencies } from '../node/master/scheduler/replay.ts';
import type { ApiClient } from './api-client.ts';
import { firstTasks } from './lookup.ts';

const timeOf = (text: string | null): number => (text === null ? Number.NaN : Date.parse(text));

/**
 * Returns a one-item list with the time that a finished run waited before its last attempt, in ms. Returns an empty
 * list for any other run.
 */
export const waitOf = (run: Run): readonly number[] => {
  const waitedMs = timeOf(run.assigned_at) - timeOf(run.created_at);
  return pastOf(run).length === 0 ? [] : [Math.max(0, waitedMs)];
};

/**
 * Returns a one-item list that describes a finished run by its last attempt. Returns an empty list for any other run.
 */
export function pastOf(run: Run): readonly PastRun[] {
  const tookMs = timeOf(run.finished_at) - timeOf(run.assigned_at);
  if (run.purpose !== 'run' || Number.isNaN(tookMs)) return [];
  const { choice, ways, tenant, priority, requires, prefers, spread, cpus, memory_bytes: memoryBytes } = run;
  const spec = {
    id: run.run_id,
    taskId: run.task_id,
    command: run.command,
    inputSize: run.input_size,
    parameters: null,
    droppedParameters: null,
    secrets: [],
    idempotencyKey: null,
    measure: null,
    purpose: run.purpose,
    mode: run.mode,
    pinnedTo: null,
    sensitive: true,
    ...(run.best_effort && { yields: true as const }),
    ways: choice?.ways ?? ways,
    choice: choice && {
      needed: choice.needed,
      ways: choice.ways,
      expectedSlowdown: choice.expected_slowdown,
      atMost: choice.at_most,
      maxSlowdown: choice.max_slowdown,
      model: choice.model,
      modelVersion: choice.model_version,
    },
    timeLimitMs: run.time_limit_seconds * 1000,
    createdAtMs: timeOf(run.created_at),
    tenant,
    priority,
    ...(requires.length > 0 && { requires }),
    ...(prefers.length > 0 && { prefers }),
    ...(spread && { spread }),
    ...((cpus !== 1 || memoryBytes !== null) && {
      needs: { cpus, ...(memoryBytes !== null && { memoryBytes }) },
    }),
  };
  return [{ run: createRun(spec, null), tookMs: Math.max(0, tookMs) }];
}

/** Returns the node's last-level cache domains as they would be without any runs. A drained node has none. */
export const domainsOf = ({ id: node, llc, labels, drained }: Worker): readonly DomainOffer[] =>
  drained
    ? []
    : llc.map(({ id, cpus, ways: all, free_ways: free, min_ways: minWays, way_bytes: wayBytes, runs }) => {
        const ways = Math.min(
          all,
          runs.reduce((sum, run) => sum + run.ways, free),
        );
        const room = { ways, freeWays: ways, cpus: cpus.length, freeCpus: cpus.length };
        return { node, domain: id, wayBytes, minWays, labels, ...room };
      });

/** Fetches the current limits of tenants and functions. */
export async function rulesOf(client: ApiClient, members: readonly Worker[]): Promise<ReplayDependencies> {
  const { tenants } = await client.get('/tenants');
  const { tasks } = await firstTasks(client);
  const byName = new Map(tenants.map((tenant) => [tenant.name, tenant]));
  const functions = new Map(tasks.map((task) => [keyOfFunction(task), task.max_running]));
  const byId = new Map(tasks.map((task) => [task.task_id, task]));
  const memory = new Map(members.map((member) => [member.id, member.memory_bytes]));
  return {
    // A hypothetical node has enough memory for anything.
    node: (id) => ({ memoryBytes: memory.get(id) ?? Number.MAX_SAFE_INTEGER }),
    tenants: {
      get: (name) => {
        const found = byName.get(name);
        if (found === undefined) return undefined;
        const { runs, ways, queued, stored_bytes: storedBytes } = found.limits;
        return { weight: found.weight, limits: { runs, ways, queued, storedBytes, waySecondsPerDay: null } };
      },
    },
    stateStore: { task: (id) => byId.get(id), maxRunning: (key) => functions.get(key) ?? null },
  };
}

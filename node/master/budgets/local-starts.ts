/**
 * The master's rules for starting a function, as a node applies them to itself during an outage. Only the master
 * predicts and allocates cache ways, so the function's calls are best effort.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { placeholderSpec, type RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { KeyRing } from '../../base/secrets/key-ring.ts';
import type { LocalStarts } from '../../calls/routing/usable-blocks.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { openSecrets } from '../access/secret-service.ts';
import { baseDispatch } from '../runs/base-dispatch.ts';
import { canRun } from '../scheduler/filters/platform.ts';

export interface LocalStartOptions {
  /** The time limit of a function that sets none. */
  readonly timeLimitMs: number;
}

export interface LocalStartDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly keys: Pick<KeyRing, 'key'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

type Placed = Pick<BudgetBlock, 'spec' | 'assignment'>;

export function createLocalStarts(
  options: LocalStartOptions,
  dependencies: LocalStartDependencies,
): LocalStarts {
  const { self, stateStore, statusCache, keys, clock } = dependencies;

  function order({ spec, assignment }: Placed): Outcome<Dispatch, string> {
    const dispatch = baseDispatch(spec, assignment, {
      stateStore,
      secretService: { open: (owner, sealed) => openSecrets(keys, owner, sealed) },
      clock,
    });
    if (dispatch.ok) return dispatch;
    // Anonymous callers read this, so it names no secret.
    const isKey = dispatch.error.code === 'NO_KEY';
    return fail(isKey ? "the node lacks the key for the function's secrets" : 'its settings cannot be read');
  }

  function place(task: Task): Outcome<Placed, string> {
    const notice = statusCache.get(self)?.notice;
    if (notice === undefined) return fail('the node is still starting');
    if (stateStore.isDrained(self)) return fail('the node is drained');
    if (!stateStore.volumes.areOn(task, self)) return fail(`${stateStore.volumes.describe(task)}`);
    if (!canRun(task, notice, stateStore.tenants))
      return fail(
        'the node lacks its runtime, a build of its dependencies, its image, a sandbox or network access',
      );
    const { cpus = 0, memoryBytes = 0 } = task.needs ?? {};
    const domain = notice.domains.find((each) => each.cpus.length >= cpus);
    if (domain === undefined) return fail('the node has too few CPUs in one LLC domain');
    if (memoryBytes > Math.min(notice.memoryBytes, notice.mostMemoryBytes ?? Number.POSITIVE_INFINITY))
      return fail('the node has too little memory');
    const atMs = clock.nowMs();
    const placed = {
      spec: specOf(task, task.settings?.timeLimitMs ?? options.timeLimitMs, atMs),
      assignment: { node: self, domain: domain.id, ways: 1, term: 1, attempt: 1, atMs },
    };
    const dispatch = order(placed);
    return dispatch.ok ? succeed(placed) : dispatch;
  }

  return { place, order };
}

const specOf = ({ id, command, tenant, needs }: Task, timeLimitMs: number, createdAtMs: number): RunSpec => ({
  ...placeholderSpec({ id: `provisional-${id}`, taskId: id, timeLimitMs, createdAtMs }),
  command: command ?? '',
  ...(tenant !== undefined && { tenant }),
  ...(needs !== undefined && { needs }),
});

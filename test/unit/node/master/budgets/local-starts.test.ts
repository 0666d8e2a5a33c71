import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keyIdOf, seal } from '../../../../../node/base/secrets/sealing.ts';
import { createLocalStarts } from '../../../../../node/master/budgets/local-starts.ts';
import { BudgetBlock } from '../../../../../protocols/schema/budget.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import { check } from '../../../../../protocols/schema/check.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { withPython } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice } from '../runs/scheduling-fixture.ts';

const MIB = 1024 ** 2;
const KEY = new Uint8Array(32);
const SECRET = { name: 'PASSWORD', value: Buffer.from('hidden') };
const f: Task = { ...handlerTask('f'), secrets: [seal(KEY, 'task f', SECRET)] };

function start(
  task: Task,
  { hasKey = true, isDrained = false, offers = {} as Partial<CapacityNotice> } = {},
) {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  apply({ type: 'task-create', task });
  stateStore.isDrained = () => isDrained;
  const own = { ...notice(NODE_A, 16, 2), memoryBytes: 100 * MIB, ...withPython(), ...offers };
  const starts = createLocalStarts(
    { timeLimitMs: 7_000 },
    {
      self: NODE_A,
      stateStore,
      statusCache: { get: () => ({ notice: own, receivedAtMs: 0, aheadMs: 0 }) },
      keys: { key: () => (hasKey ? KEY : null) },
      clock: { nowMs: () => 1 },
    },
  );
  const placed = starts.place(task);
  if (!placed.ok) return placed.error;
  const block = { ...placed.value, generation: 1, state: 'active', isAllocated: false } as const;
  assert.equal(check(BudgetBlock, block).ok, true);
  return starts.order(block);
}

test("a local dispatch has the function's secrets, limits and tenant", () => {
  assert.partialDeepStrictEqual(start(f), { value: { taskId: 'f', secrets: [SECRET], timeLimitMs: 7_000 } });
  const needs = { cpus: 2, memoryBytes: 100 * MIB };
  assert.partialDeepStrictEqual(start({ ...f, needs, settings: { timeLimitMs: 5_000 } }), {
    value: { cpuLimit: 2, memoryBytes: 100 * MIB, timeLimitMs: 5_000, tenant: { name: 'default' } },
  });
});

test('a node does not start a function that it does not suit, and says why without naming a secret', () => {
  for (const [outcome, cause] of [
    [start(f, { hasKey: false }), /^(?!.*PASSWORD).*key/],
    [start(f, { isDrained: true }), /drained/],
    [start(f, { offers: { interpreters: [] } }), /runtime/],
    [start({ ...f, settings: { network: true } }), /network/],
    [start({ ...f, needs: { cpus: 3 } }), /CPUs/],
    [start({ ...f, needs: { memoryBytes: 101 * MIB } }), /memory/],
    [start({ ...f, needs: { memoryBytes: 11 * MIB } }, { offers: { mostMemoryBytes: 10 * MIB } }), /memory/],
  ] as const)
    assert.match(String(outcome), cause);
});

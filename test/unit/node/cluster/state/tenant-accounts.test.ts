import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantTable } from '../../../../../node/cluster/state/tenants.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { resultOf } from '../../../../support/builders/entities.ts';
import { assignment, earliestState, finish, spec, stateAtLevel } from './fixtures.ts';

const tenantNamed = (name: string) => ({ name, weight: 1, limits: NO_LIMITS, createdAtMs: 0 });

test('a run is charged from its placement, except for time spent queued behind other runs on its worker', () => {
  const inLane = assignment({ ways: 2, atMs: 1000, lane: 'l' });
  const { preparedAtMs: _, ...result } = resultOf({ startedAtMs: 1500, executionTimeNs: 30_500_000 });
  for (const [changes, expected] of [
    [{}, [1, 2000]],
    [{ spec: spec('r', { rivalOf: { runId: 'other', expectedMs: 1 } }) }, [0, 2000]],
    [{ finishedAtMs: 900 }, [1, 0]],
    [{ assignment: null }, undefined],
    [{ finishedAtMs: null }, undefined],
    [{ assignment: inLane, result }, [1, 62]],
    [{ assignment: inLane, result: { ...result, preparedAtMs: 1490 } }, [1, 82]],
    [{ assignment: inLane, startedAtMs: 1900 }, [1, 200]],
    [{ assignment: inLane, startedAtMs: 0 }, [1, 2000]],
    [{ assignment: inLane }, [1, 0]],
  ] as const) {
    const table = new TenantTable({ supports: () => true });
    const placed = { spec: spec('r'), assignment: assignment({ ways: 2, atMs: 1000 }) };
    table.record({ ...placed, startedAtMs: null, finishedAtMs: 2000, result: null, ...changes } as Run);
    const account = table.account('default');
    assert.deepEqual(account && [account.runs, account.wayMs], expected);
  }
});

test('without the defaultUsage feature, deleting the last tenant deletes all usage accounts', () => {
  const table = new TenantTable({ supports: () => false });
  const charged = () => ['a', 'b', 'default'].filter((name) => table.account(name));
  for (const name of ['a', 'b']) table.put(tenantNamed(name));
  for (const name of ['a', 'b', 'default']) table.charge(name, 0, { runs: 1 });
  assert.deepEqual([table.delete('a'), charged()], [true, ['b', 'default']]);
  assert.deepEqual([table.delete('b'), charged()], [true, []]);
  table.put(tenantNamed('a'));
  table.charge('a', 0, { runs: 1 });
  table.clear();
  assert.deepEqual(table.rows(), []);
});

test('a resident instance is charged for its cache ways over the time since its last charge', () => {
  const { stateStore, apply } = stateAtLevel(4);
  const instance = { spec: spec('i'), assignment: assignment({ ways: 3 }), generation: 1, isAllocated: true };
  apply({ type: 'instance-put', instance: { ...instance, state: 'active' }, atMs: 2000 });
  for (const atMs of [2100, 2500]) apply({ type: 'call-usage', usage: [], atMs });
  assert.equal(stateStore.tenants.account('default')?.wayMs, 1500);
});

test('from feature level 6, a gap of a month is charged as an hour', () => {
  const hourMs = 3_600_000;
  const monthMs = 720 * hourMs;
  const charged = [5, 6].map((level) => {
    const { stateStore, apply } = earliestState();
    const wayMs = (): number => stateStore.tenants.account('default')?.wayMs ?? 0;
    apply({ type: 'feature-level', level, members: [] });
    const placed = assignment({ ways: 1, atMs: 0 });
    const instance = { spec: spec('i'), assignment: placed, generation: 1, isAllocated: true };
    apply({ type: 'instance-put', instance: { ...instance, state: 'active' }, atMs: 0 });
    apply({ type: 'call-usage', usage: [], atMs: monthMs });
    const forBlock = wayMs();
    apply({ type: 'run-create', spec: spec('r', { timeLimitMs: 5000 }), assignment: placed });
    apply({ ...finish('r'), atMs: monthMs });
    return [forBlock, wayMs() - forBlock];
  });
  assert.deepEqual(charged, [
    [monthMs, monthMs],
    [hourMs, hourMs + 5000],
  ]);
});

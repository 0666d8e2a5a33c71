import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Run } from '../../../../client/index.ts';
import type { FakeAnswer } from '../../../support/fake-node.ts';
import { fsched } from './command-fixture.ts';
import { cluster, run, task } from './fixtures.ts';

const BEGAN_MS = Date.parse('2025-01-31T12:00:00.000Z');
const at = (seconds: number): string => new Date(BEGAN_MS + 1000 * seconds).toISOString();
/** Four runs that were submitted together. Each took one second on one of the node's two CPUs. */
const runs = Array.from(
  { length: 4 },
  (_, index): Run => ({
    ...run,
    run_id: `r${index}`,
    created_at: at(0),
    assigned_at: at(index < 2 ? 0 : 1),
    finished_at: at(index < 2 ? 1 : 2),
  }),
).toReversed();

async function whatIf(args: readonly string[], past: readonly Run[] = runs) {
  const answers: Readonly<Record<string, FakeAnswer>> = {
    'GET /cluster': [200, cluster],
    'GET /runs': [200, { runs: past, total: past.length, next: null }],
    'GET /tenants': [200, { tenants: [] }],
    'GET /tasks': [200, { tasks: [task] }],
  };
  return await fsched(['what-if', ...args], answers);
}

test('what-if estimates the queue times with a node added or removed', async () => {
  const { stdout } = await whatIf(['--add-node', '16x2', '--json']);
  const { runs: count, recorded, replayed, otherwise } = JSON.parse(stdout);
  const waits = [recorded, replayed, otherwise].map((each) => each.mean_wait_seconds);
  assert.deepEqual([count, waits], [4, [0.5, 0.5, 0]]);
  const { stdout: table } = await whatIf(['--remove-node', 'alpha']);
  assert.match(table, /^4 RUNS +RECORDED +REPLAYED +SCENARIO\nmean wait +500 ms +500 ms/, table);
  assert.match(table, /unschedulable +0 +4/);
  assert.doesNotMatch((await whatIf([])).stdout, /SCENARIO/);
});

test('what-if refuses invalid options and an empty history', async () => {
  for (const [args, exitCode] of [
    [['--add-node', '16'], 2],
    [['--policy', 'lottery'], 2],
    [['--more-ways', 'many'], 2],
    [['--remove-node', 'nobody'], 6],
  ] as const)
    assert.equal((await whatIf(args)).exitCode, exitCode, args.join(' '));
  assert.match((await whatIf([], [])).stderr, /nothing to replay/);
});

test('what-if estimates the effect of another policy, overall and per tenant', async () => {
  const waits = async (policy: string, past = runs) => {
    const { replayed, otherwise } = JSON.parse((await whatIf(['--policy', policy, '--json'], past)).stdout);
    return [replayed.mean_wait_seconds, otherwise.mean_wait_seconds];
  };
  assert.deepEqual(await waits('whole-cache'), [0.5, 1.5]);
  const model = { expected_slowdown: 1, at_most: 1, max_slowdown: 1.05, model: 'neural', model_version: 0 };
  const greedy = runs.map((each) => ({ ...each, choice: { ...model, needed: 2, ways: 16 } }));
  assert.deepEqual(await waits('least-ways', greedy), [1.5, 0.5]);

  const flood = [...runs, ...runs].map((each, index) => ({
    ...each,
    run_id: `r${index}`,
    tenant: index === 0 ? 'modest' : 'flood',
  }));
  const { stdout } = await whatIf(['--policy', 'first-come'], flood);
  assert.match(stdout, /modest mean wait +1.00 s +1.00 s +3.00 s/);
});

test('what-if lets best-effort runs share cache ways', async () => {
  const meanWait = async (isBestEffort: boolean) => {
    const past = runs.map((each) => ({ ...each, choice: null, ways: 16, best_effort: isBestEffort }));
    return JSON.parse((await whatIf(['--json'], past)).stdout).replayed.mean_wait_seconds;
  };
  assert.deepEqual([await meanWait(false), await meanWait(true)], [1.5, 0.5]);
});

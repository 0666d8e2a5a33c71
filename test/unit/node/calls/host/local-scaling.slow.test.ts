import assert from 'node:assert/strict';
import { test } from 'node:test';
import { processesToStart, type Situation } from '../../../../../node/calls/host/local-scaling.ts';
import { QUEUE_TIMEOUT_MS } from '../../../../../node/calls/routing/route.ts';

import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster, MIB } from '../routing/fixture.ts';

const ONE_NODE = { ids: [NODE_A] };
const WAITS = { cpuShare: 0.01, callMs: 1000, startMs: 50, startShare: 1 };
const NOW: Situation = {
  queued: 50,
  waitedMs: 0,
  ready: 2,
  loading: 0,
  budget: 100,
  concurrency: 1,
  cpus: 2,
  estimate: WAITS,
};
const SHORT = { ...WAITS, callMs: 10 };

for (const [title, change, expected] of [
  ['an I/O-bound function starts two processes per CPU at a time', {}, 4],
  ['loading processes count against the limit on simultaneous starts', { loading: 3 }, 1],
  ['the first process starts alone', { ready: 0 }, 1],
  ['no other process starts until the first process has loaded', { ready: 0, loading: 1 }, 0],
  ['nothing starts for calls that a loading process will take', { queued: 2, loading: 2 }, 0],
  ['fewer processes start if each serves several calls at once', { queued: 10, concurrency: 5 }, 2],
  ['the budget limits the number of processes', { budget: 3 }, 1],
  ['a CPU-bound function stops at one process per CPU', { estimate: { ...WAITS, cpuShare: 0.9 } }, 0],
  [
    'a function that computes half of the time gets two per CPU',
    { estimate: { ...WAITS, cpuShare: 0.5 } },
    2,
  ],
  [
    'an unmeasured function is assumed to be CPU-bound',
    { ready: 1, estimate: { ...WAITS, cpuShare: null } },
    1,
  ],
  [
    'no process starts if the queue will drain before the process is ready',
    { queued: 3, estimate: SHORT },
    0,
  ],
  ['a short queue that persists starts processes', { queued: 3, waitedMs: 50, estimate: SHORT }, 3],
  [
    'processes with an I/O-bound startup start together, up to double the current number',
    { ready: 12, estimate: { ...WAITS, startShare: 0.1 } },
    12,
  ],
  [
    'with reserved CPUs, only the budget limits the number of processes',
    { cpus: null, budget: 9, estimate: { ...WAITS, cpuShare: 1 } },
    7,
  ],
] as const)
  test(title, () => assert.equal(processesToStart({ ...NOW, ...change }), expected));

test('100 calls that each wait 1 s are served at once on two CPUs, each by a process of its own', async () => {
  const f = handlerTask('f');
  const { burst, within, alive, state } = cluster([f], ONE_NODE);
  assert.deepEqual(await within(2000, burst(f, 100, 1000)), ['value']);
  assert.deepEqual([alive(), state.peak], [100, 100]);
  assert.ok(state.commits < 10, `${state.commits} commits`);
});

test('a CPU-bound function gets one process per CPU on every node, whichever node receives its calls', async () => {
  const f = handlerTask('compute');
  const { load, pass, alive, state } = cluster([f]);
  load(f, 16, 100, 1);
  await pass(3000);
  const { commits } = state;
  await pass(5000);
  assert.deepEqual([alive(NODE_A), alive(NODE_B), state.running, state.commits], [2, 2, 4, commits]);
});

test('a chain of nested calls completes on one CPU', async () => {
  const a = handlerTask('a');
  const b = handlerTask('b');
  const c = handlerTask('c');
  const { call, within, bodies } = cluster([a, b, c], { ...ONE_NODE, cpus: 1 });
  bodies.set('a', () => call(b)).set('b', () => call(c));
  assert.equal(await within(300, call(a)), 'value');
});

test('a function measured as CPU-bound can still call itself to a depth greater than the CPU count', async () => {
  const f = handlerTask('compute');
  const { call, burst, within, bodies, state } = cluster([f], ONE_NODE);
  await within(3000, burst(f, 40, 100));
  bodies.set('compute', async (depth) => depth > 1 && call(f, depth - 1));
  assert.deepEqual([await within(5000, call(f, 5)), state.peak], ['value', 5]);
});

test('a node stops adding processes before memory runs out, and still serves every call', async () => {
  const f = handlerTask('f');
  const { burst, within, launched, machine } = cluster([f], ONE_NODE);
  Object.assign(machine, { memoryBytes: 1024 * MIB, processBytes: 100 * MIB, loadMs: 200 });
  assert.deepEqual(await within(9000, burst(f, 50, 1000)), ['value']);
  assert.ok(launched.length >= 8 && launched.length <= 9, `${launched.length} processes`);
});

test('idle processes of one function are stopped to make room for the calls of another function', async () => {
  const f = handlerTask('f');
  const g = handlerTask('g');
  const { burst, within, machine, state } = cluster([f, g], ONE_NODE);
  Object.assign(machine, { memoryBytes: 1024 * MIB, processBytes: 100 * MIB });
  await within(1500, burst(f, 8, 1000));
  state.peak = 0;
  assert.deepEqual([await within(1500, burst(g, 6, 1000)), state.peak], [['value'], 6]);
});

test('time spent fetching code does not count as queue time', async () => {
  for (const maxInstances of [1, 100]) {
    const f = handlerTask('f', { maxInstances });
    const { burst, within, machine } = cluster([f], ONE_NODE);
    machine.fetchMs = QUEUE_TIMEOUT_MS + 5000;
    assert.deepEqual(await within(machine.fetchMs + 1000, burst(f, 5, 10)), ['value']);
  }
});

test('surplus processes expire while one process keeps serving calls', async () => {
  const f = handlerTask('f', { idleTimeoutMs: 3000 });
  const { burst, load, within, pass, alive, budget } = cluster([f], ONE_NODE);
  await within(1500, burst(f, 20, 1000));
  const outcomes = load(f, 1);
  await pass(6000);
  assert.deepEqual([alive(), budget(), new Set(outcomes)], [1, 2, new Set(['value'])]);
});

test('a call behind a long call gets its own process, even if a start takes longer than a call may queue at the site', async () => {
  const task = handlerTask('wait');
  const { call, within, machine } = cluster([task], { ids: [NODE_A] });
  machine.loadMs = 12_000;
  assert.equal(await within(13_000, call(task, 120_000)), 'pending');
  assert.equal(await within(25_000, call(task)), 'value');
});

test('functions that together fill the CPU do not each start the processes that they could use alone', async () => {
  const tasks = ['a', 'b', 'c', 'd'].map((name) => handlerTask(`mixed-${name}`));
  const { load, pass, alive } = cluster(tasks, { ...ONE_NODE, cpus: 1 });
  for (const task of tasks) load(task, 8, 80);
  await pass(5000);
  assert.ok(alive() <= 8, `${alive()} processes`);
});

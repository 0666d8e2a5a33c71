import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WINDOW } from '../../../../node/master/instances/guarantee-correction.ts';
import { BATCH_MS } from '../../../../node/master/instances/guarantee-evidence.ts';
import { ComputeLoad } from '../../../../node/master/instances/guarantee-load.ts';
import { PEAK_MS } from '../../../../node/master/instances/guarantee-plan.ts';
import { IDLE_MS, SHRINK_AFTER_MS, WITHDRAWN_MS } from '../../../../node/master/instances/guarantees.ts';
import { HELD_BY_CALLS } from '../../../../node/scheduler/scheduler.ts';
import { StateStore } from '../../../../node/state/state-store.ts';
import { evidenceOf } from '../../../../predictor/evidence.ts';
import { NO_LIMITS } from '../../../../protocols/schema/tenant.ts';
import { peerId } from '../../../builders/entities.ts';
import { spec } from '../../state/fixtures.ts';
import { NODE_A, NODE_B } from '../runs/scheduling-fixture.ts';
import { enforcing, guaranteed, samples } from './guarantees-fixture.ts';

const withDomain = (changes: object) => {
  const node = enforcing();
  return [{ ...node, domains: node.domains.map((domain) => ({ ...domain, ...changes })) }];
};

test('a function gets one cache guarantee per partitioned domain that it runs on, without CPU or memory', async () => {
  const plain = peerId('plain');
  const { deploy, addBlock, pass, records, scheduler, cost } = guaranteed([
    enforcing(),
    { ...enforcing(NODE_B), enforcement: 'emulated' },
    { ...enforcing(plain), enforcement: 'unenforced' },
  ]);
  const task = await deploy('f');
  assert.deepEqual(cost(task), [0, 0, 1]);
  for (const node of [NODE_A, NODE_B, plain]) await addBlock(task, node);
  await pass(1000);
  assert.deepEqual(
    records(task).map(({ assignment, spec }) => [assignment.node, spec.yields, spec.needs]),
    [NODE_A, NODE_B].map((node) => [node, undefined, undefined]),
  );
  assert.deepEqual(
    scheduler.domains().map(({ openWays, freeCpus }) => `${openWays} ${freeCpus}`),
    ['12 4', '12 4', '16 4'],
  );
});

test("a cache guarantee needs a slowdown target and a curve, and ends with the function's processes", async () => {
  const { deploy, benchmark, pass, ways, ledger, records, cost } = guaranteed();
  const bestEffort = await deploy('g', { changes: { settings: {} } });
  const task = await deploy('f', { size: null });
  assert.deepEqual([ways(bestEffort), cost(bestEffort), ways(task), cost(task)], [[], [0], [], [1]]);
  benchmark(task, 6);
  await pass(250);
  assert.deepEqual(ways(task), [6]);
  await ledger.update(ledger.ofTask('f')[0] ?? assert.fail(), { state: 'draining' });
  await pass(250);
  assert.deepEqual(
    records(task).map(({ state }) => state),
    ['draining'],
  );
});

test('a function gets no cache guarantee if its slowdown target needs the ways reserved for the system', async () => {
  const masks = { reserve: 0xc000, foreign: 0, io: 0, pool: 0 };
  const steep = (_: number, ways: number) => Array.from({ length: ways }, (_, at) => 1.06 ** (ways - 1 - at));
  const { deploy, ways, cost } = guaranteed(withDomain({ freeWays: 14, masks }), steep);
  const [tight, loose] = [
    await deploy('f'),
    await deploy('g', { changes: { settings: { maxSlowdown: 1.2 } } }),
  ];
  assert.deepEqual([ways(tight), cost(tight), ways(loose)], [[], [1], [13]]);
});

test('a cache guarantee takes ways from best-effort runs even without a free CPU, but never overbooks', async () => {
  const { deploy, ways, scheduler, cost } = guaranteed([enforcing(NODE_A, 2)]);
  for (const id of ['a', 'b']) await scheduler.admit(spec(id, { ways: 8, yields: true }));
  const tasks = [
    await deploy('f', { size: 10 }),
    await deploy('g', { size: 5 }),
    await deploy('h', { size: 4 }),
  ];
  assert.deepEqual(tasks.map(ways), [[10], [], [4]]);
  assert.deepEqual(tasks.flatMap(cost), [0, 1, 0]);
});

test('there are no more cache guarantees than CLOSIDs', async () => {
  const { deploy, ways } = guaranteed(withDomain({ partitions: 2 }));
  assert.deepEqual([await deploy('f'), await deploy('g'), await deploy('h')].map(ways), [[4], [4], []]);
});

test("a tenant's limit caps a cache guarantee, and a lowered limit or spent quota ends the guarantee", async () => {
  const { deploy, ways, apply, report, pass, removeDrained } = guaranteed();
  const limit = (limits: object) =>
    apply({
      type: 'tenant-put',
      tenant: { name: 't', weight: 1, limits: { ...NO_LIMITS, ...limits }, createdAtMs: 1 },
    });
  // Each of the block's eight processes counts as one cache way.
  limit({ ways: 8 + 6 });
  const task = await deploy('f', { changes: { tenant: 't' } });
  report(task, 3);
  await pass(250);
  assert.deepEqual(ways(task), [6]);
  limit({ ways: 8 + 3 });
  await pass(250);
  assert.deepEqual(ways(task), []);
  await removeDrained();
  limit({});
  await pass(WITHDRAWN_MS);
  assert.deepEqual(ways(task), [3 * 4]);
  limit({ waySecondsPerDay: 1 });
  await pass(1000);
  assert.deepEqual(ways(task), []);
});

test('a cache guarantee is sized for the peak input size, and stays unchanged while the peaks recur', async () => {
  const { deploy, ways, report, pass, commits } = guaranteed();
  const task = await deploy('f');
  const call = (size: number) => report(task, 0.01, samples(1, 5, { enforcement: 'emulated' }, size));
  call(5);
  await pass(250);
  assert.deepEqual(ways(task), [5]);
  commits.length = 0;
  for (let step = 0; step < 300; step++) await Promise.all([call(step % 40 === 0 ? 5 : 2), pass(500)]);
  assert.deepEqual(new Set(commits.map(({ type }) => type)), new Set(['call-times']));
  assert.ok(commits.length <= 150_000 / BATCH_MS);
  for (let ms = 0; ms < 2 * PEAK_MS; ms += 10_000) await Promise.all([call(2), pass(10_000)]);
  assert.deepEqual(ways(task), [2]);
});

test('at equal mean CPU use, a cache guarantee covers one process for serial calls and many for bursts', () => {
  const computing = (cpusAt: (period: number) => number) => {
    const load = new ComputeLoad();
    for (let period = 0; period < 200; period++)
      if (cpusAt(period) > 0) load.add(cpusAt(period), [50], period * 500);
    return load.computing;
  };
  const bursts = computing((period) => (period % 8 === 0 ? 0.8 : 0));
  assert.deepEqual([computing(() => 0.1), computing(() => 1), computing(() => 3)], [1, 1, 3]);
  assert.ok(bursts >= 8 && bursts <= 10, `${bursts}`);
});

test('a domain allows as many busy processes as its guaranteed cache ways cover, or else one per CPU', async () => {
  const { deploy, covered } = guaranteed([enforcing(NODE_A, 8)]);
  const first = await deploy('f', { size: 5 });
  assert.deepEqual(covered(first), [3]);
  const [second, third] = [await deploy('g', { size: 8 }), await deploy('h')];
  assert.deepEqual([first, second, third].flatMap(covered), [1, 1, 8]);
});

test('a function with extra cache ways releases them if another function would otherwise get no ways', async () => {
  const { deploy, ways, report, pass } = guaranteed();
  const busy = await deploy('f');
  report(busy, 4);
  await pass(250);
  assert.deepEqual(ways(busy), [16]);
  const late = await deploy('g', { size: 6 });
  await pass(1000);
  assert.deepEqual([ways(busy), ways(late)], [[10], [6]]);
});

test("a new master keeps a function's guaranteed cache ways until nodes have reported the load", async () => {
  const { deploy, ways, report, pass, elect } = guaranteed();
  const task = await deploy('f');
  report(task, 2);
  await pass(2 * SHRINK_AFTER_MS);
  elect();
  await pass(SHRINK_AFTER_MS - 500);
  assert.deepEqual(ways(task), [8]);
  await pass(1000);
  assert.deepEqual(ways(task), [4]);
});

test('a function loses its guaranteed cache ways to a waiting run only if the function is idle', async () => {
  const { deploy, ways, report, pass, scheduler, stateStore, removeDrained } = guaranteed();
  const task = await deploy('f', { size: 10 });
  await pass(2 * IDLE_MS);
  report(task, 0.01);
  await scheduler.admit(spec('large', { ways: 10 }));
  await pass(IDLE_MS - 500);
  assert.deepEqual(ways(task), [10]);
  await pass(1000);
  await removeDrained();
  await pass(250);
  assert.deepEqual([ways(task), stateStore.run('large')?.state], [[], 'assigned']);
});

for (const [what, changes] of [
  ['a guaranteed run', { ways: 10 }],
  ['a benchmark', { ways: 3, purpose: 'benchmark', measure: { profiler: 'resctrl', ways: 3, wayBytes: 1 } }],
] as const)
  test(`${what} that waits for a busy function's cache ways reports why, and blocks no other run`, async () => {
    const { deploy, ways, report, pass, scheduler, stateStore, removeDrained } = guaranteed();
    const task = await deploy('f', { size: 10 });
    const blocked = await scheduler.admit(spec('blocked', changes));
    assert.ok(blocked.ok);
    for (let round = 0; round < 6; round++) {
      report(task, 0.01);
      await pass(IDLE_MS / 2);
    }
    await scheduler.admit(spec('small', { ways: 2 }));
    const states = () => ['blocked', 'small'].map((id) => stateStore.run(id)?.state);
    assert.deepEqual([ways(task), states()], [[10], ['queued', 'assigned']]);
    assert.ok(scheduler.waitOf(blocked.value)?.why.includes(HELD_BY_CALLS));
    await pass(IDLE_MS);
    await removeDrained();
    assert.ok(!scheduler.waitOf(blocked.value)?.why.includes(HELD_BY_CALLS));
  });

/**
 * Feeds windows of calls whose CPU time depends on the cache ways, and returns the guarantee's ways after each window.
 */
async function corrected(windows: readonly ((ways: number) => number)[], cache = {}) {
  const { deploy, ways, report, pass } = guaranteed();
  const task = await deploy('f');
  const history: number[] = [];
  for (const cpuMs of windows) {
    const [held = 0] = ways(task);
    report(task, 0.01, samples(WINDOW, cpuMs(held), { ways: held, ...cache }));
    await pass(SHRINK_AFTER_MS + 500);
    history.push(...ways(task));
  }
  return history;
}
const needing = (needed: number) => (ways: number) => (ways < needed ? 120 : 100);

test("a function's unneeded cache ways return to the pool, and one is restored if calls become too slow", async () => {
  assert.deepEqual(await corrected(Array(5).fill(needing(3))), [3, 2, 3, 3, 3]);
});

test('a function that misses its slowdown target gains cache ways until the target is met', async () => {
  const windows = [needing(4), needing(4), ...Array(4).fill(needing(6))];
  assert.deepEqual(await corrected(windows), [3, 4, 5, 6, 6, 6]);
});

test('cache ways that were added to a guarantee return to the pool if they do not speed up the calls', async () => {
  const windows = [needing(4), needing(4), ...Array(6).fill(() => 150)];
  assert.deepEqual(await corrected(windows), [3, 4, 5, 6, 7, 4, 4, 4]);
});

test('calls that ran with emulated, shared or outdated cache ways do not change the size of a guarantee', async () => {
  for (const cache of [{ enforcement: 'emulated' }, { enforcement: 'shared' }, { ways: 9 }])
    assert.deepEqual(await corrected(Array(2).fill(needing(1)), cache), [4, 4]);
});

test('call times reach the predictor in batches, and only serial, isolated calls shape the cache curve', async () => {
  const { deploy, report, pass, stateStore } = guaranteed();
  const task = await deploy('f');
  const batch = async (cpus: number, cpuMs: number, cache = {}) => {
    await pass(BATCH_MS);
    report(task, cpus, samples(20, cpuMs, cache));
    return evidenceOf([], stateStore.runTimes('f', { withCalls: true }), 0);
  };
  await batch(0.01, 10, { enforcement: 'emulated' });
  const timed = await batch(0.01, 10, { enforcement: 'shared' });
  assert.deepEqual(
    timed.curves.map(({ profiler }) => profiler),
    ['wallclock'],
  );
  const { curves, drift } = await batch(0.01, 10);
  assert.deepEqual([curves[0]?.profiler, curves[0]?.points[0]?.ways, drift], ['run', 4, null]);
  assert.equal((await batch(0.01, 30)).drift?.afterSeconds, 0.03);
  await batch(2, 50);
  assert.equal(stateStore.runTimes('f', { withCalls: true })[0]?.times.at(-1)?.enforcement, 'unenforced');
  assert.deepEqual(stateStore.runTimes('f'), []);
  const copy = new StateStore();
  const restoration = copy.restore();
  for (const chunk of stateStore.snapshot()) restoration.take(chunk);
  restoration.finish();
  assert.equal(copy.fingerprint(), stateStore.fingerprint());
});

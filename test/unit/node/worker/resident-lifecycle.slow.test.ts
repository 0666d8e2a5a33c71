import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FrameReader } from '../../../../node/code/runtimes/protocol.ts';
import { type Executor, NO_USERS } from '../../../../node/worker/process/executor.ts';
import { instanceWorkload } from '../../../../node/worker/workload.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING, lastIdleTimeoutMs } from '../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { settled } from '../../../support/fake-clock.ts';
import { FakeResident } from '../../../support/fake-resident.ts';
import { openSite } from './resident-bench.ts';
import { WorkerBench } from './worker-bench.ts';

const ORDER = dispatchOf({
  domain: 0,
  ways: 2,
  timeLimitMs: 5000,
  scaling: { ...DEFAULT_SCALING, concurrency: 2 },
  reuseProcess: true,
  deployment: { handler: { runtime: 'python', file: 'app.py', name: 'handler' }, dependencies: null },
});

/**
 * Sets up a worker whose fake processes crash on the event "crash", never respond to "hang", and echo any other event.
 */
async function setUp(loaded = 0, order = ORDER) {
  const bench = await WorkerBench.create();
  const processes: FakeResident[] = [];
  const memory = { totalBytes: 1024 ** 3, availableBytes: 1024 ** 3 };
  const behaviour = { load: (process: FakeResident): void => process.write('-', 'ready') };
  const executor: Executor = bench.executor;
  executor.readMemory = () => memory;
  executor.launchResident = async (...parameters) => {
    const process = new FakeResident(...parameters);
    await parameters[0].enter?.(process.pid);
    process.onCall = (id, event) => {
      if (event === '"crash"') process.exit();
      else if (event !== '"hang"') process.write(id, 'value', event);
    };
    processes.push(process);
    behaviour.load(process);
    return succeed(process);
  };
  const moves: string[] = [];
  const joinClass = bench.partitions.joinClass.bind(bench.partitions);
  bench.partitions.joinClass = (request) => ({
    ...joinClass(request),
    enter: async (pid) => void moves.push(`+${pid}`),
    leave: (pid) => void moves.push(`-${pid}`),
  });
  const site = openSite(bench.sites, instanceWorkload(order), undefined, { loaded });
  await settled();
  return {
    bench,
    executor,
    processes,
    memory,
    behaviour,
    site,
    moves,
    states: () => processes.map(({ state }) => state),
    async call(event: string, requestId = event): Promise<string> {
      const result = await site.call({ requestId, event: Buffer.from(`"${event}"`) });
      return result.type === 'error' ? result.failure : result.type;
    },
    run: (runId: string, event: string, changes: Partial<Dispatch> = {}) =>
      bench.dispatch({ ...ORDER, runId, parameters: `"${event}"`, ...changes }),
    async pass(ms: number): Promise<void> {
      await settled();
      bench.clock.advance(ms);
      await settled();
    },
    async [Symbol.asyncDispose]() {
      await bench.worker.stop();
      assert.deepEqual(
        [bench.executor.users.size, processes.filter(({ state }) => state !== 'ended')],
        [0, []],
      );
    },
  };
}

test('response frames are decoded correctly however the stream is split', () => {
  const bytes = Buffer.from('- ready 0\na stdout 3\né\na value 2\n42');
  for (let at = 0; at <= bytes.length; at++) {
    const reader = new FrameReader();
    const frames = [bytes.subarray(0, at), bytes.subarray(at)].flatMap((part) => {
      const read = reader.read(part);
      return read.ok ? read.value : assert.fail(read.error);
    });
    assert.deepEqual(
      frames.map(({ id, kind, body }) => `${id}:${kind}:${body}`),
      ['-:ready:', 'a:stdout:é\n', 'a:value:42'],
    );
  }
});

test("a process joins its function's cache ways once, and rejoins with its children after serving a run", async () => {
  await using node = await setUp();
  await node.call('first');
  await node.pass(1000);
  assert.deepEqual([node.bench.free(), node.states()], [[8, 4], ['frozen']]);
  const result = await node.site.call({ requestId: 'second', event: Buffer.from('1') });
  assert.deepEqual(result.type === 'value' && result.cache, {
    class: 'shared',
    ways: 8,
    mask: null,
    enforcement: 'unenforced',
  });
  assert.deepEqual(node.moves, ['+100']);
  await node.run('borrower', 'good');
  assert.deepEqual([await node.call('third'), node.moves], ['value', ['+100', '-100', '+100', '+101']]);
  await node.site.close();
  assert.deepEqual([node.states(), node.moves.slice(4)], [['ended'], ['-100', '-101']]);
});

test('a call that times out does not fail a simultaneous call or the next call', async () => {
  await using node = await setUp();
  const hung = node.call('hang');
  await node.pass(4000);
  const slow = node.call('hang', 'slow');
  await node.pass(1000);
  assert.deepEqual(
    [await hung, await node.call('next'), node.states()],
    ['timeout', 'value', ['running', 'running']],
  );
  node.processes[0]?.write('slow', 'value', '1');
  assert.deepEqual([await slow, node.states()], ['value', ['ended', 'running']]);
});

test('a handler process is restarted with backoff only after repeated crashes', async () => {
  await using node = await setUp(1);
  for (let round = 0; round < 5; round++)
    assert.deepEqual([await node.call('crash'), await node.call('good')], ['crash', 'value']);
  for (let round = 0; round < 3; round++) await node.call('crash');
  const delayed = node.call('good');
  await node.pass(40);
  assert.ok(!node.states().includes('running'));
  await node.pass(10);
  assert.equal(await delayed, 'value');
});

test('a call that its process never read before dying goes to the replacement process', async () => {
  await using node = await setUp();
  await node.call('first');
  node.processes[0]?.exit();
  assert.equal(await node.call('second'), 'value');
});

test('loading a handler has a time limit, and after a failure calls fail at once until the retry', async () => {
  await using node = await setUp();
  const { load } = node.behaviour;
  node.behaviour.load = () => undefined;
  const first = node.call('first');
  await node.pass(29_500);
  assert.equal(await first, 'not-started');
  const resent = node.call('first');
  await node.pass(500);
  node.behaviour.load = load;
  assert.deepEqual([await resent, await node.call('second'), node.processes.length], ['init', 'init', 1]);
  await node.pass(100);
  assert.equal(await node.call('third'), 'value');
});

test("memory pressure evicts the least recently used process, and finished runs' processes expire", async () => {
  await using node = await setUp(1);
  const busy = node.call('hang');
  for (const id of ['old', 'new']) {
    await node.run(id, 'good', { taskId: id });
    await node.pass(1000);
  }
  node.memory.availableBytes = 100 * 1024 ** 2;
  await node.pass(1000);
  assert.deepEqual(node.states(), ['running', 'ended', 'frozen']);
  node.memory.availableBytes = node.memory.totalBytes;
  node.processes[0]?.write('hang', 'value', '1');
  await busy;
  await node.pass(DEFAULT_SCALING.idleTimeoutMs + 1000);
  assert.deepEqual(node.states(), ['frozen', 'ended', 'frozen']);
  await node.pass(lastIdleTimeoutMs(DEFAULT_SCALING));
  assert.deepEqual(node.states(), ['frozen', 'ended', 'ended']);
});

for (const use of ['call', 'run'] as const)
  test(`a server that is idle after a ${use} gets SIGTERM and its grace period`, async () => {
    const handler = { runtime: 'http', file: 'app.py', name: 'server' } as const;
    const deployment = { handler, dependencies: null, revision: 3 };
    await using node = await setUp(0, { ...ORDER, deployment, graceMs: 60_000 });
    await (use === 'call' ? node.call('good') : node.run('a', 'good', { deployment, graceMs: 60_000 }));
    await node.pass(1000);
    let terminations = 0;
    Object.assign(node.processes[0] ?? assert.fail(), { terminate: () => ++terminations > 0 });
    await node.pass(lastIdleTimeoutMs(DEFAULT_SCALING) + 10_000);
    const during = node.states();
    await node.pass(60_000);
    assert.deepEqual([terminations, during, node.states()], [1, ['running'], ['ended']]);
  });

test('a run takes its uid from an idle process, and never from a process that is serving a call', async () => {
  await using node = await setUp();
  const lend = node.executor.allocateUser.bind(node.executor);
  node.executor.allocateUser = async (...name) =>
    node.bench.executor.users.size > 0 ? fail(NO_USERS) : lend(...name);
  const busy = node.call('hang');
  await settled();
  assert.equal(await node.run('a', 'good'), 'FULL');
  node.processes[0]?.write('hang', 'value', '1');
  await busy;
  assert.deepEqual([await node.bench.dispatch({ runId: 'b' }), node.states()], ['ok', ['ended']]);
});

test('a run is refused if there is too little memory for another process', async () => {
  await using node = await setUp();
  node.memory.availableBytes = 10 * 1024 ** 2;
  assert.deepEqual([await node.run('a', 'good'), node.processes.length], ['FULL', 0]);
});

test('runs whose shared process dies are not reported, and each retry gets its own process', async () => {
  await using node = await setUp();
  const reports = () => node.bench.reports.map(({ runId, state }) => `${runId} ${state}`);
  await node.run('a', 'hang');
  await node.run('b', 'crash');
  assert.deepEqual([reports(), node.bench.worker.held(), node.states()], [[], [], ['ended']]);
  await node.run('a', 'hang', { attempt: 2 });
  await node.run('b', 'crash', { attempt: 2 });
  await node.run('c', 'hang');
  await node.run('d', 'hang');
  node.bench.worker.cancel('c', 1);
  await settled();
  assert.deepEqual(reports(), ['b failed', 'c cancelled']);
  assert.deepEqual(node.states(), ['ended', 'running', 'ended', 'ended']);
});

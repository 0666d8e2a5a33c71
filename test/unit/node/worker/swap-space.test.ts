/** Admission with real handler processes and pagers, on a node with 1,000 MiB of memory. Each process has 100. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../node/base/lib/pause.ts';
import { systemRandom } from '../../../../node/base/os/adapters.ts';
import { viewOf } from '../../../../node/calls/host/process-view.ts';
import type { HandlerProcess } from '../../../../node/worker/handlers/handler-process.ts';
import { ProcessPool } from '../../../../node/worker/handlers/process-pool.ts';
import { EVICTED } from '../../../../node/worker/process/faults.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING } from '../../../../protocols/schema/function.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { SHARED_CACHE } from '../../../support/builders/calls.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { FakeResident } from '../../../support/fake-resident.ts';
import { MIB, pagerOf } from './fake-paging.ts';

const USER = { user: { name: 'a', uid: 1, gid: 1 }, own: true };
const OWNER = { onReady() {}, onOutput() {}, onTaken() {}, onEnd() {} };
const START_MS = 200;

function nodeWith(swapMib: number | null = 4000) {
  const clock = new FakeClock();
  const machine = { availableMib: 1000, swapMib, freeSwapMib: swapMib ?? 0, releaseMs: 0, isPlain: false };
  const release = async (): Promise<void> => {
    if (machine.releaseMs > 0) await pause(clock, machine.releaseMs);
  };
  const pagers = new Map<string, ReturnType<typeof pagerOf>>();
  const programs = new Map<string, FakeResident>();
  const processes = new Map<string, HandlerProcess>();
  const pool = new ProcessPool({
    clock,
    random: systemRandom,
    executor: {
      allocateUser: async () => succeed({ ...USER, release }),
      readMemory: () => ({ totalBytes: 1000 * MIB, availableBytes: machine.availableMib * MIB }),
      readSwap: () =>
        machine.swapMib === null
          ? null
          : {
              totalBytes: machine.swapMib * MIB,
              freeBytes: machine.freeSwapMib * MIB,
              isPlain: machine.isPlain,
            },
      async launchResident(order, listener, kill) {
        const parts = pagerOf(clock, 99);
        const program = new FakeResident(order, listener, kill);
        program.memoryBytes = () => parts.pager.residentBytes ?? 100 * MIB;
        pagers.set(order.taskId, parts);
        programs.set(order.taskId, program);
        return succeed(Object.assign(program, { paging: parts.pager }));
      },
    },
  });
  const at = <T>(map: Map<string, T>, name: string): T => map.get(name) ?? assert.fail(name);
  function begin(taskId: string, changes: Partial<Dispatch> = {}): HandlerProcess {
    const process = pool.start(anInstance({ taskId, ...changes }), {
      cpus: [0],
      enter: null,
      forCalls: true,
    });
    process.assign(OWNER);
    processes.set(taskId, process);
    return process;
  }
  async function start(names: string, changes: Partial<Dispatch> = {}): Promise<void> {
    for (const name of names) {
      begin(name, changes);
      await settled();
      await clock.pass(START_MS);
      at(programs, name).write('-', 'ready');
    }
  }
  /** Lists the functions whose process is in that state. */
  const those = (wanted: string): string =>
    [...processes]
      .filter(([, { takesWork, resident }]) => (takesWork ? resident?.paging?.state : 'stopped') === wanted)
      .map(([name]) => name)
      .join('');
  return {
    clock,
    machine,
    pool,
    begin,
    start,
    those,
    pagerOf: (name: string) => at(pagers, name),
    programOf: (name: string) => at(programs, name),
    processOf: (name: string) => at(processes, name),
    sweep: () => clock.pass(1000),
  };
}

test('idle processes beyond half of the memory are paged out, the longest idle first', async () => {
  const node = nodeWith();
  await node.start('abcdefg');
  await node.sweep();
  await node.sweep();
  assert.equal(node.those('leaving'), 'ab', 'those that are leaving count as freed');
  for (const name of 'ab') await node.pagerOf(name).finish();
  await node.sweep();
  assert.equal(node.those('paged'), 'ab');
  assert.equal(node.those('leaving'), 'c', 'what stays of the paged ones counts too');
  assert.equal(node.those('stopped'), '');
  assert.equal(node.pool.healthWarning, null);
});

const WITH_SECRET = { secrets: [{ name: 'KEY', value: Buffer.from('hidden') }] };

test('with plain swap, those with secrets are stopped instead', async () => {
  const node = nodeWith();
  node.machine.isPlain = true;
  await node.start('a', WITH_SECRET);
  await node.start('bcdefg');
  await node.sweep();
  assert.equal(node.those('stopped'), 'a');
  assert.equal(node.those('leaving'), 'b');
});

test('secrets are paged to private swap, and get no further swap once plain swap is added', async () => {
  const node = nodeWith();
  await node.start('a', WITH_SECRET);
  await node.start('bcdefg');
  await node.sweep();
  for (const name of 'ab') await node.pagerOf(name).finish();
  assert.equal(node.those('paged'), 'ab');
  assert.equal(node.pagerOf('a').seen.isForbidden, false);
  node.machine.isPlain = true;
  await node.sweep();
  assert.equal(node.pagerOf('a').seen.isForbidden, true);
  assert.equal(node.pagerOf('b').seen.isForbidden, false);
});

test('they are stopped without swap, if it is nearly full, or if they must stay awake', async () => {
  const stoppedOn = async (node: ReturnType<typeof nodeWith>) => {
    await node.start('abcdefg');
    await node.sweep();
    return node.those('stopped');
  };
  assert.equal(await stoppedOn(nodeWith(null)), 'ab');
  const full = nodeWith(1000);
  full.machine.freeSwapMib = 249;
  assert.equal(await stoppedOn(full), 'b', 'there is room for one');
  const awake = nodeWith();
  awake.pool.holdAwake(new Set('a'));
  assert.equal(await stoppedOn(awake), 'a');
});

test('a process with a target or a minimum goes last, however long it has been idle', async () => {
  for (const changes of [{ maxSlowdown: 1.1 }, { scaling: { ...DEFAULT_SCALING, minInstances: 1 } }])
    for (const swapMib of [4000, null]) {
      const node = nodeWith(swapMib);
      await node.start('a', changes);
      await node.clock.pass(400_000);
      await node.start('bcdef');
      await node.sweep();
      assert.equal(node.those(swapMib ? 'leaving' : 'stopped'), swapMib ? 'b' : 'a');
    }
});

test('a start waits for a page-out, which freezes its process at once and is no health warning', async () => {
  const node = nodeWith();
  await node.start('ab');
  await node.clock.pass(300);
  node.machine.availableMib = 60;
  const waiting = node.begin('c');
  await node.clock.pass(200);
  assert.equal(node.those('leaving'), 'a');
  assert.equal(node.programOf('a').state, 'frozen');
  assert.equal(waiting.resident, null);
  node.machine.availableMib = 159;
  await node.pagerOf('a').finish();
  await node.clock.pass(100);
  assert.notEqual(waiting.resident, null);
  assert.equal(node.pool.healthWarning, null);
});

test('a paged process is stopped for memory only when no other is left', async () => {
  const node = nodeWith();
  await node.start('abcdef');
  await node.sweep();
  await node.pagerOf('a').finish();
  await node.clock.pass(400_000);
  for (const name of 'cde') node.processOf(name).acquire('call');
  node.machine.availableMib = 99;
  await node.pagerOf('b').finish();
  await node.sweep();
  assert.equal(node.those('leaving'), 'f');
  assert.equal(node.those('stopped'), '');
  await node.pagerOf('f').finish();
  await node.sweep();
  assert.equal(node.those('stopped'), 'a');
  node.machine.availableMib = 65;
  node.begin('g');
  await settled();
  assert.match(node.those('stopped') + node.pool.healthWarning, /lack of memory/);
});

test('paged processes are not stopped for a shortage that their memory cannot cover', async () => {
  const node = nodeWith();
  await node.start('abcdef');
  await node.sweep();
  await node.pagerOf('a').finish();
  for (const name of 'bcdef') node.processOf(name).acquire('call');
  node.machine.availableMib = 98;
  await node.sweep();
  node.machine.availableMib = 10;
  node.begin('g');
  await settled();
  assert.equal(node.those('paged'), 'a');
  assert.equal(node.pool.hasBeenFull, false);
  node.machine.freeSwapMib = 0;
  await node.sweep();
  assert.equal(node.pool.hasBeenFull, true, 'a process was stopped for swap');
});

test('a node without swap is full once it has evicted a process', async () => {
  const node = nodeWith(null);
  await node.start('abcde');
  await node.sweep();
  assert.equal(node.pool.hasBeenFull, false);
  await node.start('f');
  await node.sweep();
  assert.equal(node.pool.hasBeenFull, true);
});

test('a page-out that fails stops its process, unless that has a call by then', async () => {
  const node = nodeWith();
  await node.start('abcdefg');
  await node.sweep();
  node.processOf('b').acquire('call');
  for (const name of 'ab') await node.pagerOf(name).finish(99);
  assert.equal(node.those('stopped'), 'a');
  assert.equal(node.processOf('a').fault, EVICTED);
});

test('a slow page-out is given up only while memory is needed', async () => {
  for (const isStarting of [false, true]) {
    const node = nodeWith();
    await node.start('abcdef');
    await node.clock.pass(9000);
    node.machine.availableMib = 99;
    await node.clock.pass(500);
    node.machine.availableMib = 1000;
    await node.clock.pass(60_000);
    assert.equal(node.those('stopped'), '');
    node.machine.availableMib = isStarting ? 60 : 99;
    if (isStarting) node.begin('g');
    await (isStarting ? settled() : node.sweep());
    assert.match(node.those('stopped'), /^a/);
  }
});

test('a version whose last two wakes were slower than its start is stopped for an hour', async () => {
  const fateAfter = async (node: ReturnType<typeof nodeWith>, wakesMs: number[]) => {
    await node.start('a');
    for (const ms of [...wakesMs, null]) {
      node.machine.availableMib = 99;
      await node.sweep();
      node.machine.availableMib = 1000;
      if (ms === null) break;
      await node.pagerOf('a').finish();
      node.pagerOf('a').use(ms);
    }
    const fate = node.those('stopped') === 'a' ? 'stopped' : 'paged';
    node.processOf('a').kill();
    await settled();
    return fate;
  };
  assert.equal(await fateAfter(nodeWith(), [900]), 'paged');
  assert.equal(await fateAfter(nodeWith(), [900, START_MS]), 'paged');
  const node = nodeWith();
  assert.equal(await fateAfter(node, [900, START_MS + 1]), 'stopped');
  await node.clock.pass(3_590_000);
  assert.equal(await fateAfter(node, []), 'stopped');
  await node.clock.pass(10_000);
  assert.equal(await fateAfter(node, []), 'paged');
});

test('when swap runs short, the tenant that has most of it loses a process', async () => {
  const node = nodeWith(1000);
  await node.start('a', { tenant: { name: 'small', weights: [1] } });
  await node.start('bc', { tenant: { name: 'big', weights: [1] } });
  for (const name of 'abc') {
    void node.processOf(name).pageOut();
    await node.pagerOf(name).finish();
  }
  node.machine.freeSwapMib = 100;
  await node.sweep();
  assert.equal(node.those('stopped'), '');
  node.machine.freeSwapMib = 99;
  await node.sweep();
  assert.equal(node.those('stopped'), 'b');
});

test('an instance shows that it is paged, and its wakes', async () => {
  const node = nodeWith();
  await node.start('a');
  const shown = () => {
    const { state, paged, wakes, wakeMs } = viewOf(node.processOf('a'), SHARED_CACHE) ?? assert.fail();
    return JSON.parse(JSON.stringify({ state, paged, wakes, wakeMs }));
  };
  void node.processOf('a').pageOut();
  assert.deepEqual(shown(), { state: 'idle' });
  await node.pagerOf('a').finish();
  assert.deepEqual(shown(), { state: 'idle', paged: true });
  node.pagerOf('a').use(12.4);
  assert.deepEqual(shown(), { state: 'idle', wakes: 1, wakeMs: 12 });
});

test('a page-out that has ended reserves no swap', async () => {
  const node = nodeWith(1000);
  node.machine.freeSwapMib = 249;
  await node.start('abcdef');
  await node.sweep();
  await node.pagerOf('a').finish();
  await node.sweep();
  assert.equal(node.those('leaving'), 'b');
});

test('a slow page-out is not given up once a call has woken its process', async () => {
  const node = nodeWith();
  await node.start('abcdef');
  await node.clock.pass(20_000);
  node.processOf('a').acquire('call');
  node.pagerOf('a').pager.wake();
  node.machine.availableMib = 99;
  await node.sweep();
  assert.equal(node.those('stopped'), '');
});

/** Pages the processes out, and leaves 1 MiB too little of a swap of 1,000. */
async function fillSwap(node: ReturnType<typeof nodeWith>, names: string): Promise<void> {
  for (const name of names) {
    void node.processOf(name).pageOut();
    await node.pagerOf(name).finish();
  }
  node.machine.freeSwapMib = 99;
}

test('the swap of a process that is still ending counts as free', async () => {
  const node = nodeWith(1000);
  node.machine.releaseMs = 30_000;
  await node.start('abc');
  await fillSwap(node, 'abc');
  await node.sweep();
  await node.sweep();
  assert.equal(node.those('stopped'), 'a');
});

test('when swap runs short, a minimum instance goes last', async () => {
  const node = nodeWith(1000);
  await node.start('a', { scaling: { ...DEFAULT_SCALING, minInstances: 1 } });
  await node.start('b');
  await fillSwap(node, 'ab');
  await node.sweep();
  assert.equal(node.those('stopped'), 'b');
});

test('no memory is set aside for a paged process that has never had a call', async () => {
  const node = nodeWith();
  await node.start('abc');
  for (const name of 'abc') {
    void node.processOf(name).pageOut();
    await node.pagerOf(name).finish();
  }
  node.machine.availableMib = 130;
  const next = node.begin('d');
  await settled();
  assert.notEqual(next.resident, null);
  assert.equal(node.those('paged'), 'abc');
});

test('when swap runs short, a woken process that has a call stays', async () => {
  const node = nodeWith(1000);
  await node.start('a');
  await fillSwap(node, 'a');
  node.processOf('a').acquire('call');
  node.pagerOf('a').pager.wake();
  await node.sweep();
  assert.equal(node.those('stopped'), '');
});

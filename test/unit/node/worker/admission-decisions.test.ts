/** The parts of admission by themselves, with processes that only record what is done to them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_USERS } from '../../../../node/worker/exec/executor.ts';
import { Admission, NO_MEMORY, NO_SLOTS } from '../../../../node/worker/handlers/admission.ts';
import { pathOf, Shares } from '../../../../node/worker/handlers/fair-share.ts';
import { Families } from '../../../../node/worker/handlers/families.ts';
import { LoadGate } from '../../../../node/worker/handlers/load-gate.ts';
import { ScarceResource } from '../../../../node/worker/handlers/scarce-resource.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';

const MIB = 1024 ** 2;
const path = (name: string) => pathOf({ taskId: name, tenant: { name, weights: [1] } });
const applicant = (key: string, changes = {}) => ({
  ...{ key, taskId: key, path: path(key), validMs: 500, isEssential: true, isFirst: true, mayWait: true },
  ...changes,
});

function processOf(kind: string, bytes = 100) {
  const { promise: gone, resolve: end } = Promise.withResolvers<void>();
  const process = {
    ...{ order: { taskId: 'big' }, session: { served: 1 }, usedAtMs: 0, bytes, gone, end },
    state: kind === 'idle' || kind === 'busy' ? 'serving' : kind,
    isUnused: kind === 'idle' || kind === 'loading',
    takesWork: ['idle', 'busy', 'loading'].includes(kind),
    stop: () => void Object.assign(process, { state: 'killed', takesWork: false }),
    retire: () => void Object.assign(process, { state: 'retired', takesWork: false }),
  };
  return process;
}
const statesOf = (processes: readonly { state: string }[]) => processes.map(({ state }) => state).join(' ');

/** A node with processes of the tenant `big`. A new process is expected to need 100 bytes. */
async function nodeWith(kinds: string, bytes = 100) {
  const clock = new FakeClock();
  const machine = { totalBytes: 1000, availableBytes: 1000, slots: 99, hasUsers: true, owed: 0 };
  const admission = new Admission({
    clock,
    families: { get: () => ({ path: path('big') }), sizeOf: () => 100, memoryOf: () => bytes },
    executor: {
      readMemory: () => machine,
      readFreeSlots: (resident: number) => machine.slots - resident,
      countOwedUsers: () => machine.owed,
    },
  } as never);
  const allocate = async () => (machine.hasUsers ? succeed({} as never) : fail(NO_USERS));
  const processes = kinds.split(' ').map((kind) => processOf(kind));
  for (const each of processes)
    await admission.admit(applicant('big'), { allocate, process: () => each as never });
  /** Returns a function that tells how far the request is, without advancing the clock. */
  const ask = (changes = {}, start = {}) => {
    const answer = admission.admit(applicant('small', changes), { allocate, ...start });
    return () =>
      Promise.race([
        answer.then((each) => (each.ok ? 'admitted' : each.error)),
        settled().then(() => 'waits'),
      ]);
  };
  return { clock, machine, admission, processes, ask };
}

test('a request waits only if it may, and if something is being freed for it', async () => {
  const [users, slots, memory] = [{ hasUsers: false }, { slots: 1 }, { availableBytes: 99 }];
  for (const [kind, shortage, request, expected] of [
    ['idle', users, { mayWait: false }, 'waits'],
    ['busy', users, { mayWait: false }, NO_USERS],
    ['idle', slots, { mayWait: false }, NO_SLOTS],
    ['busy', memory, {}, 'waits'],
    ['loading', memory, {}, NO_MEMORY],
    ['loading', slots, {}, NO_SLOTS],
    ['loading', users, {}, 'waits'],
    ['loading', users, { isFirst: false }, NO_USERS],
    ['loading', { ...slots, ...memory }, { taskId: null }, 'admitted'],
    ['loading', { availableBytes: 100, slots: 2 }, {}, 'admitted'],
  ] as const) {
    const node = await nodeWith(kind);
    Object.assign(node.machine, shortage);
    assert.equal(await node.ask(request)(), expected, JSON.stringify([kind, shortage, request]));
  }
});

test('a waiting request goes on as soon as a process is gone, unless it was cancelled', async () => {
  for (const isCancelled of [false, true]) {
    const [node, cancel] = [await nodeWith('idle'), new AbortController()];
    node.machine.slots = 1;
    const state = node.ask({}, { signal: cancel.signal });
    assert.equal(await state(), 'waits');
    node.processes[0]?.end();
    if (isCancelled) cancel.abort();
    assert.equal(await state(), isCancelled ? NO_SLOTS : 'admitted');
    assert.equal(statesOf(node.processes), 'killed');
  }
});

test('an allocation that fails for another reason is not repeated, and stops no process', async () => {
  const node = await nodeWith('idle');
  assert.equal(await node.ask({}, { allocate: async () => fail('broken') })(), 'broken');
  assert.deepEqual([statesOf(node.processes), node.admission.healthWarning], ['serving', null]);
});

test('for a second after user ids ran out, a further process is tried only if another would give way', async () => {
  const node = await nodeWith('busy busy');
  const further = (key: string) => applicant(key, { isFirst: false, isEssential: false });
  node.machine.hasUsers = false;
  assert.equal(await node.ask(further('big'))(), NO_USERS);
  const tried = () =>
    [further('big'), further('small'), applicant('big')].map((each) => node.admission.mayStart(each));
  assert.deepEqual(tried(), [false, true, true]);
  node.clock.advance(1000);
  assert.deepEqual(tried(), [true, true, true]);
});

test('a first process is tried without a free slot, but not without memory that nothing frees', async () => {
  for (const [shortage, isFirst, expected] of [
    [{ slots: 1 }, true, true],
    [{ slots: 1 }, false, false],
    [{ availableBytes: 0 }, true, false],
  ] as const) {
    const node = await nodeWith('loading');
    Object.assign(node.machine, shortage);
    assert.equal(node.admission.mayStart(applicant('small', { isFirst })), expected);
  }
});

test('memory is set aside for the growth of a process until its first call', async () => {
  for (const [served, availableBytes, expected] of [
    [0, 169, false],
    [0, 170, true],
    [1, 100, true],
  ] as const) {
    const node = await nodeWith('loading', 30);
    for (const { session } of node.processes) session.served = served;
    node.machine.availableBytes = availableBytes;
    assert.equal(node.admission.mayStart(applicant('small')), expected);
  }
});

test('a sweep keeps a tenth of the memory free, and idle processes within half of it', async () => {
  for (const [kinds, bytes, machine, expected] of [
    ['idle idle busy loading', 250, {}, 'serving serving serving loading'],
    ['idle idle busy', 251, {}, 'killed serving serving'],
    ['idle idle', 0, { availableBytes: 0 }, 'killed serving'],
    ['idle idle idle', 50, { availableBytes: 0 }, 'killed killed serving'],
    ['idle idle', 10, { availableBytes: 100 }, 'serving serving'],
    ['idle busy', 10, { availableBytes: 0 }, 'killed serving'],
    ['killed idle idle', 10, { owed: 2 }, 'killed killed serving'],
  ] as const) {
    const node = await nodeWith(kinds, bytes);
    Object.assign(node.machine, machine);
    node.admission.sweep();
    assert.equal(statesOf(node.processes), expected);
  }
});

test('a node that cannot read its memory or its slots admits processes, and stops none', async () => {
  const allocate = async () => succeed({} as never);
  const admission = new Admission({
    clock: new FakeClock(),
    families: new Families(),
    executor: { allocateUser: allocate },
  });
  const process = processOf('idle');
  const { ok } = await admission.admit(applicant('f'), { allocate, process: () => process as never });
  admission.sweep();
  assert.deepEqual([ok, process.state, admission.healthWarning], [true, 'serving', null]);
});

test('requests that are still being allocated count against memory and slots', async () => {
  for (const [room, problem] of [
    [{ availableBytes: 199 }, NO_MEMORY],
    [{ slots: 2 }, NO_SLOTS],
  ] as const) {
    const node = await nodeWith('loading');
    Object.assign(node.machine, room);
    assert.deepEqual(await Promise.all([node.ask()(), node.ask()()]), ['admitted', problem]);
  }
});

test('a request gives up after 25 s, and the warning lasts a minute longer', async () => {
  const { machine, ask, clock, admission } = await nodeWith('idle');
  machine.slots = 1;
  const state = ask();
  await clock.block(24_900);
  assert.equal(await state(), 'waits');
  await clock.block(100);
  assert.equal(await state(), NO_SLOTS);
  clock.advance(59_999);
  assert.match(admission.healthWarning ?? '', /lack of process slots \([^(]*$/);
  clock.advance(1);
  assert.equal(admission.healthWarning, null);
});

function resourceOf(kinds: string) {
  const [clock, processes] = [new FakeClock(), kinds.split(' ').map((kind) => processOf(kind))];
  const holders = () =>
    processes.map((process) => ({ process: process as never, path: path('big'), size: 1 }));
  return { clock, processes, resource: new ScarceResource({ holders, clock }) };
}

test('processes that are ending count as freed, and busy ones are retired only if that suffices', () => {
  for (const [kinds, missing, progress, states] of [
    ['killed ended idle', 2, 'evicting', 'killed ended serving'],
    ['killed idle idle', 2, 'evicting', 'killed killed serving'],
    ['idle busy', 2, 'retiring', 'killed retired'],
    ['idle busy', 3, 'evicting', 'killed serving'],
    ['busy loading retired', 2, 'none', 'serving loading retired'],
  ] as const) {
    const { resource, processes } = resourceOf(kinds);
    assert.deepEqual(
      [resource.reclaim(applicant('small'), 1, missing), statesOf(processes)],
      [progress, states],
    );
  }
});

test('behind a long call, another process gives way after a second, but not the last one', () => {
  const { resource, processes, clock } = resourceOf('busy busy busy');
  const after = (ms: number) => {
    clock.advance(ms);
    assert.equal(resource.reclaim(applicant('small'), 1, 1), 'retiring');
    return processes.filter(({ takesWork }) => !takesWork).length;
  };
  assert.deepEqual([0, 999, 1, 5000].map(after), [1, 1, 2, 2]);
  for (const each of processes) each.isUnused = true;
  assert.deepEqual([0, 0].map(after), [3, 3]);
});

test('a request for which nothing more is freed loses its reservation', () => {
  const { resource, processes } = resourceOf('idle loading');
  const reserved = () => {
    resource.reclaim(applicant('small'), 1, 1);
    return resource.reservedBefore(applicant('big'));
  };
  assert.equal(reserved(), 1);
  processes.shift();
  assert.equal(reserved(), 0);
});

test("a function's size is its largest on any domain, and it is forgotten with its last domain", () => {
  const families = new Families();
  for (const [domain, memoryBytes] of [9 * MIB, 5 * MIB, null].entries()) {
    const meter = { estimate: { memoryBytes }, memoryOf: () => 7 };
    families.add({ taskId: 'f', domain, meter, processes: new Map([[domain, {}]]) } as never);
  }
  assert.deepEqual([families.processes(), families.processes('g')], [[0, 1, 2], []]);
  const order = { taskId: 'f', domain: 0 };
  assert.deepEqual(
    [null, { memoryBytes: () => 3 }].map((resident) => families.memoryOf({ order, resident } as never)),
    [7, 3],
  );
  for (const [domain, size] of [11, 7, 66].entries()) {
    assert.deepEqual([families.sizeOf('f'), families.isEmpty], [size * MIB, false]);
    families.remove({ taskId: 'f', domain });
  }
  assert.ok(families.isEmpty);
});

test('a loading process keeps its turn while it computes or waits for a CPU half of the time', async () => {
  const growing = (cpu: number, queued: number) => {
    let checks = 100;
    return { sample: () => ({ cpuMs: cpu * ++checks, queuedMs: queued * checks, isRunnable: false }) };
  };
  for (const [resident, expected] of [
    [growing(15, 10), 2],
    [growing(15, 9), 3],
    [null, 2],
    [{ sample: () => null }, 3],
  ] as const) {
    const clock = new FakeClock();
    const gate = new LoadGate(clock);
    const processes = [resident, null, null].map(
      (each) => ({ order: {}, cpus: [], resident: each }) as never,
    );
    let entered = 0;
    for (const each of processes) void gate.enter(each).then(() => entered++);
    await clock.pass(300);
    assert.equal(entered, expected);
    gate.leave(processes[2] as never);
    await settled();
    assert.equal(entered, 3, 'a process that is killed while it waits is released');
  }
});

test('turns to load go by the total wait of calls, last 2 s, and leave no timer', async () => {
  const [clock, entered] = [new FakeClock(), [] as number[]];
  const gate = new LoadGate(clock);
  const enter = (queued: number) => {
    const process = { order: {}, cpus: [0], resident: null } as never;
    void gate.enter(process, () => queued).then(() => entered.push(queued));
    return process;
  };
  const processes = [8, 9, 0, 1, 2, 7].map(enter);
  gate.leave(processes[5] as never);
  await clock.block(1950);
  processes.push(enter(6));
  assert.deepEqual(entered.splice(0), [8, 9, 7]);
  await clock.block(50);
  assert.deepEqual(entered, [2, 0]);
  for (const each of processes) gate.leave(each);
  assert.deepEqual(clock.pending(), []);
});

test("a function with a target does not wait to load behind its tenant's others, and is evicted after them", async () => {
  const orders = [{}, {}, {}, { maxSlowdown: 1.1 }].map((each, at) =>
    dispatchOf({ ...each, taskId: `${at}` }),
  );
  const gate = new LoadGate(new FakeClock());
  const entered: string[] = [];
  for (const order of orders)
    void gate.enter({ order, cpus: [0], resident: null }).then(() => entered.push(order.taskId));
  await settled();
  assert.deepEqual(entered, ['0', '1', '3']);
  const holders = orders.map((order, at) => ({
    path: pathOf(order),
    size: 1 + at,
    idleMs: null,
    isLoading: false,
  }));
  assert.equal(new Shares(holders).takeBusy(), holders[2]);
});

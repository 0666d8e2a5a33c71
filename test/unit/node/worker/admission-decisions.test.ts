/** The parts of admission with real handler processes, whose programs are fakes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Admission, NO_MEMORY, NO_SLOTS } from '../../../../node/worker/handlers/admission.ts';
import { pathOf, Shares } from '../../../../node/worker/handlers/fair-share.ts';
import { Families, type Family } from '../../../../node/worker/handlers/families.ts';
import { HandlerProcess } from '../../../../node/worker/handlers/handler-process.ts';
import { LoadGate } from '../../../../node/worker/handlers/load-gate.ts';
import { ScarceResource } from '../../../../node/worker/handlers/scarce-resource.ts';
import { UseMeter } from '../../../../node/worker/handlers/use-meter.ts';
import { NO_USERS } from '../../../../node/worker/process/executor.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { FakeResident } from '../../../support/fake-resident.ts';

const MIB = 1024 ** 2;
const USER = { user: { name: 'a', uid: 1, gid: 1 }, own: true, release: async () => {} };
const SAMPLE = { cpuMs: 0, queuedMs: 0, memoryBytes: 0, isRunnable: false };
const path = (name: string) => pathOf(name, { tenant: { name, weights: [1] } });
const applicant = (key: string, changes = {}) => ({
  key,
  taskId: key,
  path: path(key),
  validMs: 500,
  isEssential: true,
  isFirst: true,
  mayWait: true,
  ...changes,
});

function programOf(process: HandlerProcess | undefined): FakeResident {
  assert.ok(process?.resident instanceof FakeResident);
  return process.resident;
}

/** Starts a process of the function `big`. Even if it is killed, its program exits only when the test says so. */
async function processOf(kind: string, clock = new FakeClock()) {
  const process = new HandlerProcess(
    { id: 'p', workload: anInstance({ taskId: 'big' }), placement: { cpus: [0], enter: null } },
    {
      clock,
      gate: new LoadGate(clock),
      admit: async () => succeed(USER),
      onReady() {},
      executor: {
        launchResident: async (order, listener) =>
          succeed(new FakeResident(order, listener, new AbortController().signal)),
      },
    },
  );
  await settled();
  if (kind !== 'loading') programOf(process).write('-', 'ready');
  if (kind === 'busy' || kind === 'retired') process.acquire('call');
  if (kind === 'retired') process.retire();
  if (kind === 'killed') process.kill();
  if (kind === 'ended') programOf(process).exit();
  await settled();
  return process;
}

const processesOf = (kinds: string, clock: FakeClock) =>
  Promise.all(kinds.split(' ').map((kind) => processOf(kind, clock)));

/** Returns a family with one process, whose memory was measured unless `mib` is null. */
async function familyOf(taskId: string, mib: number | null, domain = 0): Promise<Family> {
  const process = await processOf('idle');
  if (mib !== null) programOf(process).sample = () => ({ ...SAMPLE, memoryBytes: mib * MIB });
  const meter = new UseMeter();
  meter.add(process, 0);
  const processes = new Set([process]);
  return { taskId, domain, cpus: 1, concurrency: 1, path: path(taskId), meter, processes };
}

const statesOf = (processes: readonly { state: string }[]) => processes.map(({ state }) => state).join(' ');

/** A node with processes of the tenant `big`. A new process is expected to need 100 MiB, with its overhead. */
async function nodeWith(kinds: string, mib = 100) {
  const clock = new FakeClock();
  const machine = { availableMib: 1000, slots: 99, hasUsers: true, owed: 0 };
  const allocate = async () => (machine.hasUsers ? succeed(USER) : fail(NO_USERS));
  const families = new Families();
  for (const taskId of ['big', 'small']) families.add(await familyOf(taskId, 98));
  const admission = new Admission({
    clock,
    families,
    executor: {
      allocateUser: allocate,
      readMemory: () => ({ totalBytes: 1000 * MIB, availableBytes: machine.availableMib * MIB }),
      readFreeSlots: (resident: number) => machine.slots - resident,
      countOwedUsers: () => machine.owed,
    },
  });
  const processes = await processesOf(kinds, clock);
  for (const each of processes) {
    programOf(each).memoryBytes = () => mib * MIB;
    await admission.admit(applicant('big'), { allocate, process: () => each });
  }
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
  const users = { hasUsers: false };
  const slots = { slots: 1 };
  const memory = { availableMib: 99 };
  for (const [kind, shortage, request, expected] of [
    ['idle', users, { mayWait: false }, 'waits'],
    ['busy', users, { mayWait: false }, NO_USERS.message],
    ['idle', slots, { mayWait: false }, NO_SLOTS],
    ['busy', memory, {}, 'waits'],
    ['loading', memory, {}, NO_MEMORY],
    ['loading', slots, {}, NO_SLOTS],
    ['loading', users, {}, 'waits'],
    ['loading', users, { isFirst: false }, NO_USERS.message],
    ['loading', { ...slots, ...memory }, { taskId: null }, 'admitted'],
    ['loading', { availableMib: 100, slots: 2 }, {}, 'admitted'],
  ] as const) {
    const node = await nodeWith(kind);
    Object.assign(node.machine, shortage);
    assert.equal(await node.ask(request)(), expected, JSON.stringify([kind, shortage, request]));
  }
});

test('a waiting request goes on as soon as a process is gone, unless it was cancelled', async () => {
  for (const isCancelled of [false, true]) {
    const node = await nodeWith('idle');
    const cancel = new AbortController();
    node.machine.slots = 1;
    const state = node.ask({}, { signal: cancel.signal });
    assert.equal(await state(), 'waits');
    assert.equal(statesOf(node.processes), 'killed');
    programOf(node.processes[0]).exit();
    if (isCancelled) cancel.abort();
    assert.equal(await state(), isCancelled ? NO_SLOTS : 'admitted');
    assert.equal(statesOf(node.processes), 'ended');
  }
});

test('an allocation that fails for another reason is not repeated, and stops no process', async () => {
  const node = await nodeWith('idle');
  assert.equal(
    await node.ask({}, { allocate: async () => fail({ code: 'FAILED', message: 'broken' }) })(),
    'broken',
  );
  assert.deepEqual([statesOf(node.processes), node.admission.healthWarning], ['serving', null]);
});

test('for a second after user ids ran out, a further process is tried only if another would give way', async () => {
  const node = await nodeWith('busy busy');
  const further = (key: string) => applicant(key, { isFirst: false, isEssential: false });
  node.machine.hasUsers = false;
  assert.equal(await node.ask(further('big'))(), NO_USERS.message);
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
    [{ availableMib: 0 }, true, false],
  ] as const) {
    const node = await nodeWith('loading');
    Object.assign(node.machine, shortage);
    assert.equal(node.admission.mayStart(applicant('small', { isFirst })), expected);
  }
});

test('memory is set aside for the growth of a process until its first call', async () => {
  for (const [served, availableMib, expected] of [
    [0, 169, false],
    [0, 170, true],
    [1, 100, true],
  ] as const) {
    const node = await nodeWith('loading', 30);
    for (const { session } of node.processes) session.served = served;
    node.machine.availableMib = availableMib;
    assert.equal(node.admission.mayStart(applicant('small')), expected);
  }
});

test('a sweep keeps a tenth of the memory free, and idle processes within half of it', async () => {
  for (const [kinds, mib, machine, expected] of [
    ['idle idle busy loading', 250, {}, 'serving serving serving loading'],
    ['idle idle busy', 251, {}, 'killed serving serving'],
    ['idle idle', 0, { availableMib: 0 }, 'killed serving'],
    ['idle idle idle', 50, { availableMib: 0 }, 'killed killed serving'],
    ['idle idle', 10, { availableMib: 100 }, 'serving serving'],
    ['idle busy', 10, { availableMib: 0 }, 'killed serving'],
    ['killed idle idle', 10, { owed: 2 }, 'killed killed serving'],
  ] as const) {
    const node = await nodeWith(kinds, mib);
    Object.assign(node.machine, machine);
    node.admission.sweep();
    assert.equal(statesOf(node.processes), expected);
  }
});

test('a node that cannot read its memory or its slots admits processes, and stops none', async () => {
  const allocate = async () => succeed(USER);
  const admission = new Admission({
    clock: new FakeClock(),
    families: new Families(),
    executor: { allocateUser: allocate },
  });
  const process = await processOf('idle');
  const { ok } = await admission.admit(applicant('f'), { allocate, process: () => process });
  admission.sweep();
  assert.deepEqual([ok, process.state, admission.healthWarning], [true, 'serving', null]);
});

test('requests that are still being allocated count against memory and slots', async () => {
  for (const [room, problem] of [
    [{ availableMib: 199 }, NO_MEMORY],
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

async function resourceOf(kinds: string) {
  const clock = new FakeClock();
  const processes = await processesOf(kinds, clock);
  const holders = () => processes.map((process) => ({ process, path: path('big'), size: 1 }));
  return { clock, processes, resource: new ScarceResource({ holders, clock }) };
}

test('processes that are ending count as freed, and busy ones are retired only if that suffices', async () => {
  for (const [kinds, missing, progress, states] of [
    ['killed ended idle', 2, 'evicting', 'killed ended serving'],
    ['killed idle idle', 2, 'evicting', 'killed killed serving'],
    ['idle busy', 2, 'retiring', 'killed retired'],
    ['idle busy', 3, 'evicting', 'killed serving'],
    ['busy loading retired', 2, 'none', 'serving loading retired'],
  ] as const) {
    const { resource, processes } = await resourceOf(kinds);
    assert.deepEqual(
      [resource.reclaim(applicant('small'), 1, missing), statesOf(processes)],
      [progress, states],
    );
  }
});

test('behind a long call, another process gives way after a second, but not the last one', async () => {
  const { resource, processes, clock } = await resourceOf('busy busy busy');
  const after = (ms: number) => {
    clock.advance(ms);
    assert.equal(resource.reclaim(applicant('small'), 1, 1), 'retiring');
    return processes.filter(({ takesWork }) => !takesWork).length;
  };
  assert.deepEqual([0, 999, 1, 5000].map(after), [1, 1, 2, 2]);
  processes.find(({ takesWork }) => takesWork)?.release('call');
  assert.deepEqual([0, 0].map(after), [3, 3]);
});

test('a request for which nothing more is freed loses its reservation', async () => {
  const { resource, processes } = await resourceOf('idle loading');
  const reserved = () => {
    resource.reclaim(applicant('small'), 1, 1);
    return resource.reservedBefore(applicant('big'));
  };
  assert.equal(reserved(), 1);
  processes.shift();
  assert.equal(reserved(), 0);
});

test("a function's size is its largest on any domain, and it is forgotten with its last domain", async () => {
  const families = new Families();
  for (const [domain, mib] of [9, 5, null].entries()) families.add(await familyOf('big', mib, domain));
  assert.deepEqual([new Set(families.processes()).size, families.processes('other')], [3, []]);
  const process = families.processes()[0] ?? assert.fail();
  programOf(process).memoryBytes = () => 3;
  assert.equal(families.memoryOf(process), 3);
  programOf(process).memoryBytes = () => 0;
  assert.equal(families.memoryOf(process), 9 * MIB, 'the last measurement replaces a failed reading');
  for (const [domain, size] of [11, 7, 66].entries()) {
    assert.deepEqual([families.sizeOf('big'), families.isEmpty], [size * MIB, false]);
    families.remove({ taskId: 'big', domain });
  }
  assert.ok(families.isEmpty);
});

test('a loading process keeps its turn while it computes or waits for a CPU half of the time', async () => {
  const growing = (cpu: number, queued: number) => {
    let checks = 100;
    return () => ({ ...SAMPLE, cpuMs: cpu * ++checks, queuedMs: queued * checks });
  };
  for (const [sample, expected] of [
    [growing(15, 10), 2],
    [growing(15, 9), 3],
    [null, 2],
    [() => null, 3],
  ] as const) {
    const clock = new FakeClock();
    const gate = new LoadGate(clock);
    const resident = sample && programOf(await processOf('loading'));
    if (resident) resident.sample = sample;
    const processes = [resident, null, null].map((each) => ({
      workload: anInstance(),
      cpus: [],
      resident: each,
    }));
    let entered = 0;
    for (const each of processes) void gate.enter(each).then(() => entered++);
    await clock.pass(300);
    assert.equal(entered, expected);
    gate.leave(processes[2] ?? assert.fail());
    await settled();
    assert.equal(entered, 3, 'a process that is killed while it waits is released');
  }
});

test('turns to load go by the total wait of calls, last 2 s, and leave no timer', async () => {
  const clock = new FakeClock();
  const entered: number[] = [];
  const gate = new LoadGate(clock);
  const enter = (queued: number) => {
    const process = { workload: anInstance(), cpus: [0], resident: null };
    void gate.enter(process, () => queued).then(() => entered.push(queued));
    return process;
  };
  const processes = [8, 9, 0, 1, 2, 7].map(enter);
  gate.leave(processes[5] ?? assert.fail());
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
    anInstance({ ...each, taskId: `${at}` }),
  );
  const gate = new LoadGate(new FakeClock());
  const entered: string[] = [];
  for (const order of orders)
    void gate.enter({ workload: order, cpus: [0], resident: null }).then(() => entered.push(order.taskId));
  await settled();
  assert.deepEqual(entered, ['0', '1', '3']);
  const holders = orders.map((order, at) => ({
    path: pathOf(order.taskId, order.policy),
    size: 1 + at,
    idleMs: null,
    isLoading: false,
  }));
  assert.equal(new Shares(holders).takeBusy(), holders[2]);
});

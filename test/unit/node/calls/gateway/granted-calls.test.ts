/** Calls that wait in a gateway, and run on slots that a real site grants for one call each. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GRID_MS } from '../../../../../node/base/lib/grid.ts';
import { PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { LOAN_IDLE_MS } from '../../../../../node/calls/host/types.ts';
import type { CallResult } from '../../../../../protocols/schema/invocation.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, TIME_LIMIT_MS, until } from '../../../../support/lending-site.ts';

type Rig = Awaited<ReturnType<typeof lendingSite>>;
type Gateway = ReturnType<Rig['gateway']>;

const OWN = { class: 'guaranteed', ways: 5, mask: 0x1f, enforcement: 'enforced' } as const;
const BUFFERED = { stream: undefined };
const WITH_TAIL = { stream: undefined, wantsLogTail: true };

const handlerSite = (options: Parameters<typeof lendingSite>[0] = {}) =>
  lendingSite({ runtime: 'node', ...options });
const sentIds = ({ pipes }: Rig) => pipes.sent.map((frame) => frame.split(' ')[0]);
const tailOf = (result: CallResult | null) =>
  result !== null && 'logTail' in result ? Buffer.from(result.logTail ?? []).toString() : null;

function respond({ resident }: Rig, id: string, value = '1'): Promise<void> {
  resident.write(id, 'value', value);
  return settled();
}

async function assertReleased(
  { clock, site, cache, pipes, resident }: Rig,
  ...gateways: Gateway[]
): Promise<void> {
  // A process that replaces another has a span while it loads.
  await clock.pass(10);
  assert.deepEqual([site.calls, cache.spans, cache.watchers.size], [0, 0, 0]);
  assert.deepEqual([pipes.gateway, pipes.hadTwoReaders], [null, false]);
  assert.equal(resident.isLent && resident.state !== 'ended', false);
  for (const { loans, borrower } of gateways) assert.deepEqual([loans.size, borrower.hasLoans], [0, false]);
}

async function recallParked({ clock, site }: Rig): Promise<void> {
  await clock.pass(2 * LOAN_IDLE_MS.bestEffort);
  assert.deepEqual([site.calls, site.hasWork], [1, false]);
  site.recallLoans();
}

test('a granted call has its result and log tail, and the daemon gets its log but neither payload', async () => {
  using rig = await handlerSite();
  const gateway = rig.gateway();
  rig.print('loading\n');
  const call = gateway.queue('a', null, {
    ...WITH_TAIL,
    event: Buffer.from('"the event"'),
    qualifier: 'live',
  });
  await settled();
  assert.match(rig.pipes.sent.join(), /^a .*live.*\n"the event"$/);
  assert.deepEqual([rig.site.calls, rig.resident.isLent], [1, true]);
  rig.print('line\n');
  rig.clock.advance(4);
  await respond(rig, 'a', '"the result"');
  assert.partialDeepStrictEqual(call.result, { value: Buffer.from('"the result"'), durationMs: 4 });
  assert.deepEqual(
    [tailOf(call.result), rig.logOf('a'), tailOf(rig.routed[0] ?? null)],
    ['loading\nline\n', 'line\n', null],
  );
  assert.partialDeepStrictEqual(rig.routed, [{ type: 'value', durationMs: 4 }]);
  assert.doesNotMatch(gateway.toDaemon.text + gateway.toGateway.text, /the event|the result/);
  assert.deepEqual(
    rig.reported.map(({ calls, callMs }) => calls + callMs),
    [0],
    'the daemon counts the call itself',
  );
  await assertReleased(rig, gateway);
});

test('the log of a long granted call reaches the daemon while the call runs', async () => {
  using rig = await handlerSite();
  rig.gateway().queue('a');
  await settled();
  rig.print('line\n');
  await rig.clock.pass(GRID_MS);
  assert.equal(rig.logOf('a'), 'line\n');
});

test("a call keeps its output if its grant has crossed the previous call's end", async () => {
  using rig = await handlerSite();
  const gateway = rig.gateway();
  gateway.queue('a');
  await settled();
  gateway.toGateway.isHeld = true;
  const call = gateway.queue('b', null, WITH_TAIL);
  await settled();
  await respond(rig, 'a');
  gateway.toGateway.release();
  rig.print('line\n');
  await respond(rig, 'b');
  assert.deepEqual([tailOf(call.result), rig.logOf('b')], ['line\n', 'line\n']);
  await assertReleased(rig, gateway);
});

test('a client gets its result without waiting for the daemon, unless only the daemon knows its cache', async () => {
  for (const [order, early] of [
    [{}, 'value'],
    [{ guaranteedWays: 4 }, 'pending'],
  ] as const) {
    using rig = await handlerSite({ order });
    const gateway = rig.gateway();
    const call = gateway.queue('a', null, WITH_TAIL);
    await settled();
    rig.print('line');
    rig.setCache(OWN, false);
    gateway.toDaemon.isHeld = true;
    await respond(rig, 'a', '5');
    assert.equal(call.outcome, early);
    gateway.toDaemon.release();
    await settled();
    assert.partialDeepStrictEqual(call.result, { value: Buffer.from('5') });
    assert.deepEqual(
      [call.cache?.class, tailOf(call.result)],
      [early === 'value' ? 'shared' : 'guaranteed', 'line'],
    );
    await assertReleased(rig, gateway);
  }
});

test('a granted call starts only once its ways are written', async () => {
  using rig = await handlerSite({ order: { guaranteedWays: 4 } });
  const written = Promise.withResolvers<void>();
  rig.cache.written = written.promise;
  rig.gateway().queue('a');
  await settled();
  assert.deepEqual(sentIds(rig), []);
  written.resolve();
  await settled();
  assert.deepEqual(sentIds(rig), ['a']);
});

test('the daemon samples warm granted calls, with the input size of their tickets', async () => {
  using rig = await handlerSite({ concurrency: 1, order: { slowdowns: [2, 1] } });
  const { queue } = rig.gateway();
  rig.setCache(OWN);
  rig.resident.sample = () => ({ cpuMs: rig.cache.cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false });
  for (const id of ['first', 'warm']) {
    queue(id);
    await settled();
    rig.cache.cpuMs += 6;
    await respond(rig, id);
  }
  assert.deepEqual(rig.site.takeSamples(), [{ inputSize: 7, cpuMs: 6, cache: OWN, wasAlone: true }]);
});

test('the sample of a streamed response ends with its head', async () => {
  using rig = await handlerSite();
  const call = rig.gateway().queue('a');
  await settled();
  rig.clock.advance(3);
  rig.resident.write('a', 'head', 'text/plain');
  await settled();
  rig.clock.advance(40);
  rig.resident.write('a', 'data', 'the body');
  await respond(rig, 'a');
  assert.equal(call.stream.body, 'the body');
  assert.partialDeepStrictEqual(rig.routed, [{ durationMs: 43, timing: { unknownMs: 3 } }]);
});

test('a granted call fails at its time limit, which excludes pauses, and its process is replaced', async () => {
  using rig = await handlerSite();
  const priority = Object.assign(new PausedTime(rig.clock), { follow() {}, begin: () => () => {} });
  Object.assign(rig.resident, { priority });
  priority.record(true);
  const gateway = rig.gateway();
  const call = gateway.queue('a');
  await settled();
  rig.clock.advance(300);
  priority.record(false);
  await settled();
  rig.clock.advance(TIME_LIMIT_MS - 1);
  await settled();
  assert.equal(call.outcome, 'pending');
  await rig.clock.pass(1);
  assert.deepEqual([call.outcome, rig.resident.state], ['Sandbox.Timedout', 'ended']);
  await assertReleased(rig, gateway);
});

test('a granted call with a target says so if its start has paused its neighbours', async () => {
  using rig = await handlerSite({ order: { maxSlowdown: 1.1 } });
  let pauses = 0;
  const priority = Object.assign(new PausedTime(rig.clock), {
    follow() {},
    begin() {
      pauses += 1;
      return () => {};
    },
    watchTimeSharing() {
      const before = pauses;
      return () => pauses > before;
    },
  });
  Object.assign(rig.resident, { priority });
  rig.gateway().queue('a');
  await settled();
  await respond(rig, 'a');
  assert.partialDeepStrictEqual(rig.routed, [{ cache: { timeShared: true } }]);
});

test('a gateway starts no call on a process that it has given up, although the daemon has not heard that', async () => {
  for (const cause of ['timeout', 'retire']) {
    using rig = await handlerSite();
    const gateway = rig.gateway();
    gateway.queue('a');
    await settled();
    gateway.toGateway.isHeld = true;
    const call = gateway.queue('b');
    await settled();
    if (cause === 'timeout') rig.clock.advance(TIME_LIMIT_MS);
    else rig.resident.write('-', 'retire');
    await settled();
    gateway.toGateway.release();
    await settled();
    if (cause === 'retire') await respond(rig, 'a');
    assert.deepEqual(
      [sentIds(rig), call.outcome, rig.resident.state],
      [['a'], 'not-started', 'ended'],
      cause,
    );
    await assertReleased(rig, gateway);
  }
});

test('a granted call fails if its process exits, is stopped, or breaks the protocol', async () => {
  for (const outcome of ['Runtime.ExitError', 'Sandbox.Stopped', 'Runtime.ProtocolError']) {
    using rig = await handlerSite();
    const gateway = rig.gateway();
    const call = gateway.queue('a');
    await settled();
    rig.print('last words');
    if (outcome === 'Runtime.ExitError') rig.resident.exit();
    else if (outcome === 'Sandbox.Stopped') rig.site.stopProcess(rig.site.processes()[0]?.id ?? '');
    else rig.resident.write('unknown', 'value', '1');
    await settled();
    assert.deepEqual([call.outcome, rig.logOf('a')], [outcome, 'last words']);
    await assertReleased(rig, gateway);
  }
});

test('a call whose process ends before it has read the call runs on the next process', async () => {
  for (const moment of ['before the order', 'before the read']) {
    using rig = await handlerSite();
    const written = Promise.withResolvers<void>();
    if (moment === 'before the order') rig.cache.written = written.promise;
    const gateway = rig.gateway();
    const call = gateway.queue('a', null, BUFFERED);
    await settled();
    rig.resident.unread = 1;
    rig.resident.exit();
    await settled();
    written.resolve();
    rig.pipes.sent.length = 0;
    await rig.clock.until(() => rig.pipes.sent.length > 0, 2000);
    rig.resident.unread = 0;
    rig.residents[1]?.write('a', 'value', '1');
    await settled();
    assert.deepEqual([sentIds(rig), call.outcome], [['a'], 'value'], moment);
    await assertReleased(rig, gateway);
  }
});

test('a call whose pipes a gateway cannot open has not started, and the process stays', async () => {
  using rig = await handlerSite();
  const gateway = rig.gateway();
  rig.pipes.canOpen = false;
  const call = gateway.queue('a');
  await settled();
  assert.deepEqual([call.outcome, rig.resident.state], ['not-started', 'running']);
  await assertReleased(rig, gateway);
});

test('the daemon executes a call if it cannot hand the pipes over', async () => {
  for (const cause of ['closed pipe', 'partial frame']) {
    using rig = await handlerSite();
    if (cause === 'closed pipe') rig.resident.lendPipes = () => null;
    else rig.pipes.daemon?.onResponse(Buffer.from('- stdout 2\nx'));
    const gateway = rig.gateway();
    const call = gateway.queue('a');
    await settled();
    if (cause === 'partial frame') rig.pipes.daemon?.onResponse(Buffer.from('y'));
    await respond(rig, 'a');
    assert.deepEqual([call.outcome, rig.passed, rig.resident.state], ['value', ['a null'], 'running'], cause);
    await assertReleased(rig, gateway);
  }
});

test('a gateway that dies costs a process only if it had a slot on it', async () => {
  for (const [stage, outcome, state] of [
    ['queued', 'not-started', 'running'],
    ['waiting for ways', 'not-started', 'running'],
    ['ordered', 'error', 'ended'],
    ['running', 'error', 'ended'],
    ['done', 'value', 'running'],
  ] as const) {
    using rig = await handlerSite({ concurrency: 1 });
    const written = Promise.withResolvers<void>();
    const gateway = rig.gateway();
    if (stage === 'queued') rig.call('own');
    if (stage === 'waiting for ways') rig.cache.written = written.promise;
    gateway.toGateway.isHeld = stage === 'ordered';
    gateway.queue('a');
    await settled();
    if (stage === 'done') await respond(rig, 'a');
    gateway.die();
    rig.pipes.gateway = null;
    written.resolve();
    if (stage === 'queued') await respond(rig, 'own');
    await settled();
    assert.deepEqual([rig.routed.map(({ type }) => type), rig.resident.state], [[outcome], state], stage);
    await assertReleased(rig);
  }
});

test("a web server's granted requests need no pipes, and one that fails is linked to the server's output", async () => {
  using rig = await lendingSite();
  const gateways = [rig.gateway(), rig.gateway()];
  const calls = gateways.map(({ queue }, index) => queue(`r${index}`, { target: `/${200 + 300 * index}` }));
  await rig.arrived(1);
  rig.print('cause\n');
  for (const { request, response } of rig.requests)
    response.writeHead(Number(request.url?.slice(1))).end('the body');
  await until(() => rig.routed.length === 2);
  await rig.clock.pass(1000);
  assert.deepEqual(
    calls.map(({ outcome, stream }) => `${outcome} ${stream.body}`),
    ['value the body', 'Server.Status500 the body'],
  );
  assert.deepEqual([rig.passed, rig.logOf('r0'), rig.logOf('r1').endsWith('cause\n')], [[], '', true]);
  for (const { toDaemon } of gateways) assert.doesNotMatch(toDaemon.text, /the body/);
  await recallParked(rig);
  await assertReleased(rig, ...gateways);
});

test('calls go to the gateway or daemon that has the pipes, and the next caller gets them once they are free', async () => {
  using rig = await handlerSite({ concurrency: 3 });
  const gateways = [rig.gateway(), rig.gateway()];
  const callers = [rig.call, ...gateways.map(({ queue }) => queue)];
  for (const [first, address] of [null, 'g1', 'g2'].entries()) {
    const calls = [];
    for (const [index, id] of ['a', 'b', 'c'].entries()) {
      calls.push(callers[(first + index) % 3]?.(id, null, BUFFERED));
      await settled();
    }
    for (const id of ['c', 'a', 'b']) await respond(rig, id, `"${id}"`);
    assert.deepEqual(rig.passed.splice(0), [`b ${address}`, `c ${address}`]);
    assert.partialDeepStrictEqual(
      calls.map((call) => call?.result),
      ['"a"', '"b"', '"c"'].map((value) => ({ value: Buffer.from(value) })),
    );
    await assertReleased(rig, ...gateways);
  }
});

test("a gateway gets no standing loan on another's pipes, and its queued call takes back the last slot", async () => {
  using rig = await handlerSite({ concurrency: 1 });
  const first = rig.gateway();
  const second = rig.gateway();
  first.call('a');
  await settled();
  await respond(rig, 'a');
  const refused = second.call('b');
  await settled();
  const queued = second.queue('c');
  await settled();
  await respond(rig, 'c');
  assert.deepEqual([refused.outcome, queued.outcome, rig.passed], ['forward', 'value', []]);
  await assertReleased(rig, first, second);
});

test('in any order of calls, responses and delays, each call runs once, within the concurrency', async () => {
  using rig = await handlerSite({ concurrency: 3 });
  const gateways = [rig.gateway(), rig.gateway()];
  const callers = [rig.call, ...gateways.flatMap(({ call, queue }) => [call, queue])];
  const wires = gateways.flatMap(({ toDaemon, toGateway }) => [toDaemon, toGateway]);
  const calls = new Map<string, ReturnType<Rig['call']> | undefined>();
  const answered = new Set<string | undefined>();
  const running = () => sentIds(rig).filter((id) => !answered.has(id));
  let seed = 7;
  const draw = (count: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % count;
  };
  const finishOne = () => {
    const id = running()[draw(running().length || 1)];
    answered.add(id);
    if (id !== undefined) rig.resident.write(id, 'value', '1');
  };
  for (let step = 0; step < 1500; step++) {
    const action = draw(10);
    const wire = wires[draw(wires.length)] ?? assert.fail();
    if (action < 2) calls.set(`c${step}`, callers[draw(callers.length)]?.(`c${step}`, null, BUFFERED));
    else if (action === 2) wire.isHeld = true;
    else if (action < 6) wire.release();
    else finishOne();
    await rig.clock.pass(1);
    assert.ok(running().length <= 3);
  }
  for (const wire of wires) wire.release();
  for (let ms = 0; ms < 2 * LOAN_IDLE_MS.bestEffort; ms += 5) {
    finishOne();
    await rig.clock.pass(5);
  }
  const executed = [...calls].filter(([, call]) => call?.outcome !== 'forward');
  assert.deepEqual(new Set(executed.map(([, call]) => call?.outcome)), new Set(['value']));
  assert.deepEqual(sentIds(rig).sort(), executed.map(([id]) => id).sort());
  assert.deepEqual(new Set(rig.passed.map((each) => each.split(' ')[1])), new Set(['null', 'g1', 'g2']));
  await recallParked(rig);
  await assertReleased(rig, ...gateways);
});

/** Where a gateway sends a call, and how it measures the call's latency. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Account } from '../../../../../node/base/lib/turns.ts';
import { Dispatcher } from '../../../../../node/calls/gateway/child/dispatcher.ts';
import { CallTally } from '../../../../../node/calls/gateway/child/reports.ts';
import type { Call, CallResult, ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { A_CALL, aStream, returning, TIMING } from '../../../../support/builders/calls.ts';
import { aSocketExchange } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const TASK = {
  ...handlerTask('f'),
  deployment: { handler: { runtime: 'node', file: 'a.js', name: 'h' }, dependencies: null },
  settings: { sizeFrom: 'n' },
} as const;
const PLACES = ['borrowed', 'remote', 'queued'] as const;

/** Each call takes 10 ms in the first of the places that takes it. */
function setUp(...places: (typeof PLACES)[number][]) {
  const clock = new FakeClock();
  const tally = new CallTally();
  const events: string[] = [];
  const recorded: number[] = [];
  const waits: number[] = [];
  const world = {
    isSampled: false,
    refusesAfterMs: 0,
    isPlaced: false,
    leavesInCall: false,
    refusal: null as Answer<CallResult> | null,
  };
  const executeIn = (place: (typeof PLACES)[number]): ExecutedCall | null => {
    if (place === 'borrowed') clock.advance(world.refusesAfterMs);
    if (!places.includes(place)) return null;
    clock.advance(10);
    if (world.leavesInCall) exchange.close();
    return world.isSampled ? { ...returning(place), timing: TIMING } : returning(place);
  };
  const dispatcher = new Dispatcher({
    clock,
    reports: { of: () => tally, addPath: (path) => events.push(path) },
    pauses: {
      begin() {
        events.push('pause');
        return () => events.push('resume');
      },
    },
    borrower: { invoke: async () => executeIn('borrowed') },
    peers: { isPlaced: () => world.isPlaced, invoke: async () => executeIn('remote') },
    waiting: {
      queue(_task, _call, { inputSize }) {
        events.push(`size ${inputSize}`);
        return {
          answer: settled().then(() => world.refusal ?? succeed(executeIn('queued') ?? assert.fail())),
          abandon: () => events.push('abandon'),
          record: (latencyMs, waitedMs) => recorded.push(latencyMs) + waits.push(waitedMs),
        };
      },
    },
  });
  const exchange = Object.assign(aSocketExchange(clock), { task: TASK });
  return {
    clock,
    dispatcher,
    tally,
    events,
    world,
    exchange,
    waits: () => [...waits, ...tally.groups.take().map(({ timing }) => timing?.queuedMs)],
    invoke: (call: Partial<Call> = {}) => dispatcher.invoke(TASK, { ...A_CALL, ...call }, exchange),
    latencies: () => [...recorded.splice(0), ...tally.groups.take().map(({ latencyMs }) => latencyMs)],
  };
}

test('a call goes to a standing loan, else to another node, else to the daemon with its input size', async () => {
  for (const [index, event] of ['borrowed', 'sent', 'size 4'].entries()) {
    const { invoke, events } = setUp(...PLACES.slice(index));
    assert.deepEqual(
      await invoke({ event: Buffer.from('{"n":4}') }),
      succeed(returning(PLACES[index] ?? '')),
    );
    assert.deepEqual(events, [event]);
  }
});

test('a gateway does not try to borrow a process of a version that runs only on other nodes', async () => {
  const { world, invoke } = setUp(...PLACES);
  world.isPlaced = true;
  assert.deepEqual(await invoke(), succeed(returning('remote')));
});

for (const place of PLACES) {
  test(`a ${place} call's latency includes the waits for turns before it and until its response is sent`, async () => {
    const { exchange, invoke, latencies } = setUp(place);
    exchange.pace.waitedMs = 3;
    await invoke();
    assert.deepEqual(latencies(), []);
    exchange.pace.waitedMs += 4;
    exchange.close();
    assert.deepEqual(latencies(), [17]);
  });

  test(`a ${place} call's latency ends with a stream's head, and at once without a response to wait for`, async () => {
    const streamed = setUp(place);
    streamed.exchange.pace.waitedMs = 3;
    await streamed.invoke({ stream: aStream({ beganAtMs: streamed.clock.monotonicMs() + 2 }) });
    const gone = setUp(place);
    gone.world.leavesInCall = true;
    await gone.invoke();
    const authorizer = setUp(place);
    Object.assign(authorizer.exchange, { task: handlerTask('protected') });
    await authorizer.invoke();
    assert.deepEqual(
      [streamed, gone, authorizer].map(({ latencies }) => latencies()),
      [[5], [10], [10]],
    );
  });
}

test('the waits for turns count as queue, and so does a wait for a slot before a ticket', async () => {
  for (const [place, refusesAfterMs, queuedMs] of [
    ['borrowed', 0, 7],
    ['remote', 0, 7],
    ['queued', 2, 7],
    ['queued', 50, 57],
  ] as const) {
    const { world, exchange, invoke, waits } = setUp(place);
    Object.assign(world, { isSampled: true, refusesAfterMs });
    exchange.pace.waitedMs = 3;
    await invoke();
    exchange.pace.waitedMs += 4;
    exchange.close();
    assert.deepEqual(waits(), [queuedMs], place);
  }
});

test('a queued call is abandoned with its client, and a refusal has no latency', async () => {
  const { world, exchange, events, invoke, latencies } = setUp();
  world.refusal = fail({ code: 'UNAVAILABLE', message: '' });
  assert.equal(await invoke(), world.refusal);
  assert.equal(events.includes('abandon'), false);
  exchange.close();
  assert.deepEqual([events.filter((event) => event === 'abandon').length, latencies()], [1, []]);
});

test('the call of a client that has gone is neither sent nor queued', async () => {
  const { exchange, events, invoke, latencies } = setUp('remote', 'queued');
  exchange.close();
  assert.partialDeepStrictEqual(await invoke(), { ok: false, error: { code: 'UNAVAILABLE' } });
  assert.deepEqual([events, latencies()], [[], []]);
});

test("only the time outside the daemon's queues is reported as demand", async () => {
  for (const [place, demandMs] of [
    ['borrowed', 10],
    ['queued', 0],
  ] as const) {
    const { clock, dispatcher, tally, invoke } = setUp(place);
    await invoke();
    dispatcher.reject(TASK);
    clock.advance(100);
    assert.partialDeepStrictEqual(tally.take('f', clock.monotonicMs()), { demandMs, rejected: 1 });
  }
});

test('only a call with a target may pause other traffic, and only until its result', async () => {
  const { invoke, events, exchange } = setUp('borrowed');
  exchange.pace.account = new Account(null, true);
  await invoke();
  assert.deepEqual(events, ['pause', 'borrowed', 'resume']);
});

test('a call that waited for two deploys follows the volume, unless its caller chose the version', async () => {
  for (const qualifier of [null, 'live', '1']) {
    const { dispatcher, exchange, world, events } = setUp('queued');
    const refusal = fail({
      code: 'UNAVAILABLE',
      message: 'replaced',
      successor: { ...TASK, id: 'next' },
      aliases: ['live'],
    } as const);
    Object.defineProperty(world, 'refusal', { get: () => (events.length <= 2 ? refusal : null) });
    const task = qualifier ? { ...TASK, selection: { qualifier, versions: [TASK] } } : TASK;
    const followed: string[] = [];
    const { ok } = await dispatcher.invoke(task, A_CALL, exchange, ({ id }) => followed.push(id));
    assert.deepEqual([ok, followed], qualifier === '1' ? [false, []] : [true, ['next', 'next']]);
  }
});

test('the largest input size of the calls that the daemon does not see is reported once', async () => {
  const { tally, invoke } = setUp('borrowed');
  for (const n of [2, 90, 3]) await invoke({ event: Buffer.from(JSON.stringify({ n })) });
  assert.equal(tally.take('f', 30).inputSize, 90);
  assert.equal(tally.take('f', 30).inputSize, null);
});

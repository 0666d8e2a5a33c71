/** Where a gateway sends a call, and what it asks the daemon. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AnswerCache } from '../../../../../node/calls/gateway/child/answer-cache.ts';
import { createRemoteControl } from '../../../../../node/calls/gateway/child/remote-control.ts';
import { COALESCING } from '../../../../../node/calls/gateway/child/remote-retries.ts';
import type { ChannelMessage, Lease } from '../../../../../node/calls/gateway/messages.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import type { ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  A_RESPONSE,
  aClient,
  anExchange,
  returning,
  unexpected,
} from '../../../../support/builders/calls.ts';
import { answeredChannel } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

async function setUp() {
  const clock = new FakeClock();
  const answers = new AnswerCache({ clock, askLease: async () => ({ validMs: 5000, featureLevel: 5 }) });
  await answers.renew();
  const world = {
    reply: null as unknown,
    isPlaced: false,
    borrowed: null as ExecutedCall | null,
    remote: null as ExecutedCall | null,
    forwarded: succeed(returning('daemon')) as Answer<ExecutedCall>,
  };
  const asked: unknown[] = [];
  const sent: ChannelMessage[] = [];
  const channel = answeredChannel(({ type, query }) => {
    if (type === 'forward') return world.forwarded;
    asked.push(query);
    return world.reply;
  }, sent);
  const control = createRemoteControl({
    clock,
    answers,
    channel,
    connectionOf: () => 'c',
    borrower: { invoke: async () => world.borrowed },
    peers: { isPlaced: () => world.isPlaced, invoke: () => world.remote && Promise.resolve(world.remote) },
    options: restDefaults,
    responses: { watch: unexpected },
    observe: unexpected,
    random: { id: unexpected, next: unexpected },
    logger: silentLogger,
  });
  return { clock, world, asked, sent, control };
}

test('a call goes to a borrowed process, another node or the daemon, and without a lease only to the daemon', async () => {
  const { clock, world, control } = await setUp();
  const call = { requestId: 'r', event: Buffer.from('1') };
  const invoke = () => control.invoke(handlerTask('f'), call, anExchange());
  assert.deepEqual(await invoke(), succeed(returning('daemon')));
  world.remote = returning('peer');
  assert.deepEqual(await invoke(), succeed(returning('peer')));
  world.borrowed = returning('process');
  assert.deepEqual(await invoke(), succeed(returning('process')));
  clock.advance(5000);
  assert.deepEqual(await invoke(), succeed(returning('daemon')));
});

test('a successful lookup is cached, and who a local user is for one second', async () => {
  const { clock, world, asked, control } = await setUp();
  for (const reply of [fail('missing'), succeed('found'), succeed('changed')]) {
    world.reply = reply;
    await control.lookUp('host', 'h');
  }
  assert.equal(asked.splice(0).length, 2);
  for (const ms of [999, 1, 0]) {
    await control.authenticator.vouchFor(aClient());
    clock.advance(ms);
  }
  assert.deepEqual(asked, [{ connection: 'c' }, { connection: 'c' }]);
});

test('cached answers are dropped if the daemon no longer has the version, but not after another refusal', async () => {
  const { world, asked, control } = await setUp();
  world.reply = succeed('found');
  const lookups: number[] = [];
  for (const code of ['QUEUE_FULL', 'NOT_FOUND', 'QUEUE_FULL'] as const) {
    await control.lookUp('function', 'f', 'default');
    lookups.push(asked.length);
    world.forwarded = fail({ code, message: '' });
    await control.invoke(handlerTask('f'), { requestId: 'r', event: Buffer.from('1') }, anExchange());
  }
  assert.deepEqual(lookups, [1, 1, 2]);
});

test('the daemon waits for a credential only if it is undecided, and after the caller was allowed to wait', async () => {
  for (const [known, waits] of [
    [succeed({}), [false]],
    [fail('UNKNOWN'), [false]],
    [fail('UNDECIDED'), [false, 'allowed', true]],
  ] as const) {
    const { world, asked, control } = await setUp();
    world.reply = { known, validMs: 0 };
    const mayWait = async () => void asked.push({ mayWait: 'allowed' });
    assert.deepEqual(await control.authenticator.accessKey('id', mayWait), known);
    assert.deepEqual(
      asked.map((query) => Reflect.get(query as object, 'mayWait')),
      waits,
    );
  }
});

test('the daemon gets a copy of a response only if a retry may be waiting for it', async () => {
  for (const [type, ms, response] of [
    ['delivered', 19, null],
    ['delivered', 20, A_RESPONSE],
    ['abandoned', 0, A_RESPONSE],
  ] as const) {
    const { clock, sent, control } = await setUp();
    assert.equal(await control.retries.claim({ key: 'k', waiter: null }), null);
    clock.advance(ms);
    control.retries.settle('k', { type, response: A_RESPONSE });
    assert.deepEqual(sent, [{ type: 'settle', key: 'k', end: { type, response } }]);
  }
});

test('claims share a message only while many attempts are in progress, and none starts unclaimed', async () => {
  const { clock, asked, sent, control } = await setUp();
  const { attempts, delayMs } = COALESCING;
  const started: string[] = [];
  const claim = (key: string) => control.retries.claim({ key, waiter: null }).then(() => started.push(key));
  const deliver = (key: string) => control.retries.settle(key, { type: 'delivered', response: null });
  const counts = () => [asked.length, started.length, sent.length];
  for (let count = 1; count < attempts; count++) await claim(`${count}`);
  for (const round of [0, 1]) {
    void claim(`early ${round}`);
    await clock.pass(delayMs - 1);
    void claim(`late ${round}`);
    deliver(`${round + 1}`);
    const before = attempts - 1 + 2 * round;
    assert.deepEqual(counts(), [before, before, round]);
    await clock.pass(1);
    assert.deepEqual(counts(), [before + 2, before + 2, round + 1]);
  }
  started.forEach(deliver);
  void claim('alone');
  assert.deepEqual(asked.at(-1), { key: 'alone', waiter: null });
});

test('one lease is requested at a time, counts from its request, and outlasts a failed renewal', async () => {
  const clock = new FakeClock();
  const requests: PromiseWithResolvers<Lease>[] = [];
  const askLease = () => (requests[requests.push(Promise.withResolvers()) - 1] ?? assert.fail()).promise;
  const answers = new AnswerCache({ clock, askLease });
  const renewals = [answers.renew(), answers.renew()];
  assert.equal(requests.length, 1);
  clock.advance(900);
  requests[0]?.resolve({ validMs: 1000, featureLevel: 5 });
  await Promise.all(renewals);
  const failed = answers.renew();
  requests[1]?.reject(new Error());
  await failed;
  assert.deepEqual([requests.length, answers.featureLevel], [2, 5]);
  clock.advance(100);
  assert.equal(answers.featureLevel, null);
});

test('lookups that differ in any part share no answer', async () => {
  const { world, control } = await setUp();
  const lookUps = [
    () => control.lookUp('function', 'f', 'a'),
    () => control.lookUp('function', 'f', 'b'),
    () => control.lookUp('function', 'g', 'a'),
    () => control.lookUp('host', 'f'),
    () => control.lookUp('signingKeys', { issuer: 'i' }, 'k'),
    () => control.lookUp('signingKeys', { issuer: 'i', jwksUri: 'u' }, 'k'),
  ];
  for (const [index, lookUp] of lookUps.entries()) {
    world.reply = succeed(index);
    assert.deepEqual(await lookUp(), succeed(index));
  }
});

test('a gateway does not try to borrow a process of a version that runs only on other nodes', async () => {
  const { world, control } = await setUp();
  Object.assign(world, { isPlaced: true, borrowed: returning('borrowed'), remote: returning('remote') });
  const call = { requestId: 'r', event: Buffer.from('1') };
  assert.deepEqual(await control.invoke(handlerTask('f'), call, anExchange()), succeed(returning('remote')));
});

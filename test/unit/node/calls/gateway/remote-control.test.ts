/** What a gateway asks the daemon, and which calls it admits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AnswerCache, MAX_ANSWERS } from '../../../../../node/calls/gateway/child/answer-cache.ts';
import { createRemoteControl } from '../../../../../node/calls/gateway/child/remote-control.ts';
import { endpointsOf } from '../../../../../node/calls/http/client.ts';
import { ConnectionShares } from '../../../../../node/calls/http/connection-shares.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import type { ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { A_CALL, aClient, returning, unexpected } from '../../../../support/builders/calls.ts';
import {
  answeredChannel,
  aSocketExchange,
  idleAccounts,
} from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

async function setUp() {
  const clock = new FakeClock();
  const answers = new AnswerCache({ clock, askLease: async () => 5000 });
  await answers.confirm();
  const world = {
    reply: null as unknown,
    answer: succeed(returning('1')) as Answer<ExecutedCall>,
    rejected: 0,
  };
  const asked: unknown[] = [];
  const channel = answeredChannel(({ query }) => {
    asked.push(query);
    return world.reply;
  });
  const control = createRemoteControl({
    listener: 'urls',
    clock,
    answers,
    channel,
    accounts: idleAccounts(clock),
    shares: new ConnectionShares({ maxConnections: 1, maxConnectionsPerAddress: 1 }),
    dispatcher: { invoke: async () => world.answer, reject: () => void world.rejected++ },
    retries: { claim: unexpected, settle: unexpected },
    sites: { get: unexpected, copy: unexpected },
    options: restDefaults,
    responses: { watch: unexpected },
    observe: unexpected,
    logRequest: unexpected,
    random: { id: () => 'c', next: unexpected },
    logger: silentLogger,
  });
  return { clock, answers, world, asked, control };
}

test('a successful lookup is cached, and who a local user is for one second', async () => {
  const { clock, world, asked, control } = await setUp();
  for (const reply of [fail('missing'), succeed('found'), succeed('changed')]) {
    world.reply = reply;
    await control.lookUp('host', 'h');
  }
  assert.equal(asked.splice(0).length, 2);
  const client = aClient();
  for (const ms of [999, 1, 0]) {
    await control.authenticator.vouchFor(client);
    clock.advance(ms);
  }
  assert.deepEqual(asked, Array(2).fill({ connection: 'c', endpoints: endpointsOf(client.socket) }));
});

test('cached answers are dropped if the daemon no longer has the version, but not after another refusal', async () => {
  const { clock, answers, world, asked, control } = await setUp();
  world.reply = succeed('found');
  const lookups: number[] = [];
  for (const code of ['QUEUE_FULL', 'NOT_FOUND', 'QUEUE_FULL'] as const) {
    await answers.confirm();
    await control.lookUp('function', 'f', 'default');
    lookups.push(asked.length);
    world.answer = fail({ code, message: '' });
    await control.invoke(handlerTask('f'), A_CALL, aSocketExchange(clock));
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

test("a request counts once against its function's share until it closes, and a refusal is reported", async () => {
  const { clock, world, control } = await setUp();
  const task = handlerTask('f');
  const first = aSocketExchange(clock);
  control.hold(first, task);
  control.hold(first, task);
  assert.throws(() => control.hold(aSocketExchange(clock), task), { code: 'QUEUE_FULL' });
  first.close();
  control.hold(aSocketExchange(clock), task);
  assert.equal(world.rejected, 1);
});

test("one tenant's lookups and credentials do not evict another's", async () => {
  const { world, asked, control, answers } = await setUp();
  const { lookUp, authenticator } = control;
  const known = (value: object) => ({ known: succeed(value), validMs: 1000 });
  const kinds: readonly ((tenant: string, key: string) => [reply: unknown, ask: () => Promise<unknown>])[] = [
    (tenant, key) => [succeed({ tenant }), () => lookUp('function', key, tenant)],
    (tenant, key) => [succeed({ type: 'routes', tenant }), () => lookUp('host', key)],
    (tenant, key) => [succeed([]), () => lookUp('signingKeys', { tenant, issuer: 'i' }, key)],
    (tenant, key) => [known({ tenant }), () => authenticator.bearer(key, unexpected)],
    (tenant, key) => [known({ principal: { tenant } }), () => authenticator.accessKey(key, unexpected)],
  ];
  for (const kind of kinds) {
    const questionsFor = async (tenant: string, key: string) => {
      const [reply, ask] = kind(tenant, key);
      world.reply = reply;
      await ask();
      return asked.splice(0).length;
    };
    answers.invalidate();
    await answers.confirm();
    await questionsFor('quiet', 'k');
    for (let at = 0; at < MAX_ANSWERS; at++) await questionsFor('loud', `k${at}`);
    assert.deepEqual([await questionsFor('quiet', 'k'), await questionsFor('loud', 'k0')], [0, 1]);
  }
});

test("only a provider's keys are asked for again without a change of the state", async () => {
  const { clock, answers, world, asked, control } = await setUp();
  world.reply = succeed([]);
  for (const ms of [29_999, 1, 0]) {
    await answers.confirm();
    await control.lookUp('host', 'h');
    await Reflect.apply(control.lookUp, null, ['signingKeys', {}, 'k']);
    clock.advance(ms);
  }
  assert.deepEqual(
    asked.map((query) => Object(query).name),
    ['host', 'signingKeys', 'signingKeys'],
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConnectionPool, Consumer, Producer, ProtocolError } from '@platformatic/kafka';
import { clientOptions, explain } from '../../../../../node/calls/sources/kafka/client.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { asking } from './fixtures.ts';
import { setUp, TOPIC } from './kafka-rig.ts';

test('a refused dead letter blocks only its partition, and is committed once it is stored', async (t) => {
  const { broker, source, settle } = setUp(t);
  broker.refuses = true;
  assert.deepEqual(await settle('message'), ['jobs-0-0', 0]);
  assert.match(source.blocked[0]?.error ?? '', /denied; bad$/);
  assert.deepEqual(await settle(), ['jobs-1-0', 0]);
  assert.deepEqual(broker.commits, ['1:1']);
  broker.refuses = false;
  assert.deepEqual(await settle('message'), ['jobs-0-0', 1]);
  assert.deepEqual(broker.letters, ['dead v fsched-error,bad fsched-origin,jobs-0-0']);
  assert.deepEqual([broker.commits, source.blocked], [['1:1', '0:1'], []]);
});

test('a refused dead letter is sent again only if its record is to blame again', async (t) => {
  const { broker, settle } = setUp(t);
  broker.refuses = true;
  await settle('message');
  await settle();
  broker.refuses = false;
  for (const blame of ['nobody', 'call', undefined] as const)
    assert.deepEqual(await settle(blame), ['jobs-0-0', 0]);
  assert.deepEqual([broker.letters, broker.commits], [[], ['1:1', '0:1']]);
});

test('a batch waits for its window, and the wait for an idle topic ends after 20 s or an abort', async (t) => {
  const { broker, clock, source, take } = setUp(t, { batchWindowMs: 500 });
  const first = await asking(source);
  await clock.block(499);
  assert.equal(first.ids, undefined);
  await clock.block(1);
  const second = await take();
  assert.deepEqual([first.ids, first.batch?.isFull, second.isFull], ['jobs-0-0', true, false]);
  assert.partialDeepStrictEqual(JSON.parse(source.eventOf(second.messages)), {
    bootstrapServers: '127.0.0.1:1',
    records: { 'jobs-1': [{ partition: 1, value: btoa('v') }] },
  });
  const stopping = new AbortController();
  const [idle, stopped] = [await asking(source), await asking(source, stopping.signal)];
  stopping.abort();
  await clock.block(19_999);
  assert.deepEqual([idle.batch, stopped.batch, clock.pending()], [undefined, null, [1]]);
  await clock.block(1);
  assert.deepEqual([idle.batch, broker.members.map(({ topics }) => topics.current)], [null, [['jobs']]]);
});

test('each leader has one fetch at a time, for the partitions that have room', async (t) => {
  const { broker, take } = setUp(t, { batchSize: 1 });
  Object.assign(broker, { ends: [2, 0], leaders: [7, 8] });
  const batch = await take();
  assert.deepEqual(broker.fetches.splice(0), ['7 0:0 500 ms', '8 1:0 500 ms']);
  await batch.settle(null);
  await settled();
  assert.deepEqual(broker.fetches, ['7 0:2 500 ms']);
});

test('a fetch that leaves out a busy partition waits only briefly', async (t) => {
  const { broker, take } = setUp(t, { batchSize: 1 });
  broker.ends = [2, 0];
  await take();
  assert.deepEqual(broker.fetches, ['7 0:0,1:0 500 ms', '7 1:0 20 ms']);
});

test('a rebalance starts no call, and waits until the call in progress is committed', async (t) => {
  const { broker, clock, source, take } = setUp(t);
  const batch = await take();
  void broker.revoke().then(() => broker.commits.push('join'));
  await clock.block(7999);
  assert.deepEqual([await asking(source), broker.commits], [{}, []]);
  await batch.settle(null);
  await settled();
  assert.deepEqual(broker.commits, ['0:1', 'join']);
});

for (const owned of [[0], [1, 0]])
  test(`a call that outlasts ${owned.length} handovers is neither repeated nor overtaken on its node`, async (t) => {
    const { broker, clock, source, take } = setUp(t, { batchSize: 1 });
    broker.ends = [9, 9];
    const slow = await take();
    for (const partition of owned) {
      void broker.revoke().then(() => broker.assign(partition));
      await clock.block(8000);
      if (partition === 1) await (await take()).settle(null);
    }
    const next = await asking(source);
    assert.equal(next.ids, undefined);
    await slow.settle(null);
    await settled();
    assert.equal(next.ids, 'jobs-0-1');
  });

test('an assignment is dropped if another rebalance or an error comes first', async (t) => {
  const { broker, source, settle } = setUp(t, { batchSize: 1 });
  broker.ends = [9, 9];
  await settle();
  await broker.revoke();
  await Promise.all([broker.assign(0), broker.revoke()]);
  const next = await asking(source);
  broker.members[0]?.emit('consumer:heartbeat:error', { error: new Error('first') });
  broker.members[0]?.emit('error', new Error('second'));
  await broker.assign(0);
  assert.deepEqual([next, broker.fetches.length], [{ error: 'first' }, 1]);
});

test('a check names an unusable dead-letter topic, and new partitions end the membership', async (t) => {
  const { broker, source, take } = setUp(t);
  await source.check();
  broker.refuses = true;
  await assert.rejects(source.check(), /dead-letter topic dead: denied/);
  await take();
  assert.deepEqual(await source.backlog(), { messages: 2, partitions: 2 });
  broker.ends.push(0);
  await assert.rejects(source.backlog(), /number of partitions has changed/);
});

test('closing commits before it leaves the group, and closes every client even if leaving fails', async (t) => {
  const { broker, source, take } = setUp(t);
  t.mock.method(Consumer.prototype, 'leaveGroup', (force: boolean, done: (error: Error) => void) => {
    broker.commits.push(`leave ${force}`);
    done(new Error('gone'));
  });
  const closed: string[] = [];
  for (const { prototype, name } of [Consumer, Producer, ConnectionPool])
    t.mock.method(prototype, 'close', async (force = false) => void closed.push(`${name} ${force}`));
  await (await take()).settle(null);
  await source.close();
  assert.deepEqual(broker.commits, ['0:1', 'leave true']);
  assert.deepEqual(closed.sort(), ['ConnectionPool false', 'Consumer true', 'Producer false']);
  assert.deepEqual(await asking(source), { error: 'the consumer has stopped' });
});

test('the client uses TLS and a login only if the trigger asks, and never half a login', () => {
  const all = { KAFKA_USERNAME: 'u', KAFKA_PASSWORD: 'p', KAFKA_CA_CERTIFICATE: 'ca' };
  const security = (changes: object, credentials: Record<string, string>) => {
    const { tls, sasl } = clientOptions({ ...TOPIC, ...changes }, credentials);
    return [tls, sasl];
  };
  assert.deepEqual(security({}, all), [undefined, undefined]);
  assert.deepEqual(security({ tls: true }, {}), [{}, undefined]);
  assert.deepEqual(security({ tls: true, sasl: 'PLAIN' }, all), [
    { ca: 'ca' },
    { mechanism: 'PLAIN', username: 'u', password: 'p' },
  ]);
  for (const name of ['KAFKA_USERNAME', 'KAFKA_PASSWORD'])
    assert.throws(() => security({ sasl: 'PLAIN' }, { [name]: 'x' }), /neither the trigger nor its function/);
  assert.deepEqual(clientOptions(TOPIC, {}).bootstrapBrokers, [{ host: '127.0.0.1', port: 1 }]);
});

test('an error of the client is reduced to its cause', () => {
  const wrapped = (text: string) =>
    new AggregateError([new Error('fetch failed', { cause: new Error(text) })]);
  for (const [error, expected] of [
    [
      new ProtocolError('SASL_AUTHENTICATION_FAILED'),
      'the user name or password is wrong (SASL_AUTHENTICATION_FAILED)',
    ],
    [wrapped('Unknown topic jobs'), 'the topic does not exist'],
    [wrapped('Connection closed'), 'Connection closed; if this lasts, check the TLS and SASL settings'],
    [wrapped('other'), 'other'],
  ])
    assert.equal(explain(error).message, expected);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_RUN_EVENT_BYTES } from '../../../../protocols/schema/async-event.ts';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

const BROKEN = 'exports.handler = () => { throw new Error("not yet"); };';
const ECHO = 'exports.handler = (event) => event;';

const send = async (api: Caller, name: string, event: object | string = {}): Promise<string> =>
  (await api.ok('POST', `/functions/${name}/invoke`, event, { prefer: 'respond-async' })).run_id;
const successesOf = (api: Caller, name: string) =>
  api.ok('GET', `/runs?function_name=${name}&state=succeeded`);

test('a failed event is read with the right to read its result, and only within its tenant', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  for (const tenant of ['acme', 'other']) await first.api.ok('PUT', `/tenants/${tenant}`, {});
  const acme = first.as({ actsFor: 'acme' });
  await acme.deploy('broken', BROKEN, { on_failure: 'later' });
  const id = await send(acme, 'broken');
  await cluster.time.pass(1000);
  const accessOf = async (tenant: string, scope: string) => {
    const api = first.as(await first.api.ok('POST', '/tokens', { kind: 'api', tenant, scope }));
    const { total, destinations } = await api.ok('GET', '/failed-events');
    const read = (await api.request('GET', `/failed-events/${id}`)).status;
    const { json, status } = await api.request('POST', '/failed-events/replay', { run_ids: [id] });
    return { total, destinations: destinations.length, read, replay: json.refused?.[0]?.code ?? status };
  };
  assert.deepEqual(await accessOf('acme', 'read'), { total: 1, destinations: 1, read: 200, replay: 403 });
  assert.deepEqual(await accessOf('other', 'submit'), {
    total: 0,
    destinations: 0,
    read: 404,
    replay: 'NOT_FOUND',
  });
  for (const body of [{}, { run_ids: ['a'], function_name: 'broken' }, { function_name: 'broken@1' }])
    assert.equal((await acme.request('POST', '/failed-events/replay', body)).status, 400);
});

test('failed events and their deliveries survive the loss of the master, and each is replayed once', async () => {
  using cluster = await SimulatedCluster.of(3, { runsInMemory: '20' });
  const { outside, time } = cluster.world;
  const master = await cluster.master();
  const { api } = await cluster.follower();
  const settings = {
    dead_letter_queue: 'https://sqs.eu-west-1.amazonaws.com/123456789012/dead',
    on_failure: 'keep',
    environment: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'dummy' },
  };
  await api.deploy('keep', 'exports.handler = () => null;');
  await api.deploy('work', BROKEN, settings);
  outside.fault = () => 'the queue is down';
  const events = Array.from({ length: 100 }, (_, n) => JSON.stringify({ n, text: n % 50 ? 'é' : '' })).map(
    (text) => text.replace('""', `"${'x'.repeat(MAX_RUN_EVENT_BYTES - text.length)}"`),
  );
  for (const event of events) await send(api, 'work', event);
  await time.until('a warning about the queue', async () => {
    const { destinations } = await api.ok('GET', '/failed-events');
    assert.partialDeepStrictEqual(destinations, [{ pending: 100, error: 'the queue is down' }]);
    return /deliveries-failing/.test((await api.request('GET', '/cluster')).text);
  });
  master.crash();
  outside.fault = () => null;
  await time.until(
    'every delivery',
    async () => outside.queued.length >= 100 && (await successesOf(api, 'keep')).total >= 100,
  );
  assert.deepEqual(outside.queued.map(({ message }) => message.body).sort(), events.toSorted());
  assert.equal((await api.ok('GET', '/runs?function_name=keep')).total, 100);
  const { text: metrics } = await (await cluster.master()).api.request('GET', '/metrics');
  assert.match(metrics, /fsched_failed_events\{tenant="default",function="work"\} 100/);

  await master.start();
  await api.deploy('work', ECHO);
  const { failed_events: listed } = await api.ok('GET', '/failed-events?limit=100');
  assert.equal((await api.request('GET', `/failed-events/${listed.at(-1).run_id}`)).text, events[0]);
  await Promise.all([1, 2].map(() => api.ok('POST', '/failed-events/replay', { function_name: 'work' })));
  await time.until('every replay', async () => (await successesOf(api, 'work')).total >= 100);
  const replayed: string[] = [];
  for (const { run_id: id } of (await api.ok('GET', '/runs?function_name=work&state=succeeded&limit=200'))
    .runs)
    replayed.push((await api.request('GET', `/runs/${id}/value`)).text);
  assert.deepEqual(replayed.sort(), events.toSorted());
  assert.equal((await api.ok('GET', '/runs?function_name=work')).total, 200);
  assert.equal((await api.ok('GET', '/failed-events')).total, 0);
  await cluster.untilStatesAreEqual();
});

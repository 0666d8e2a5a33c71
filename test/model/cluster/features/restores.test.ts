/** Backups that fail, and what a rehearsal and a restored copy send to the original's outside world. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { runOf, untilHas, untilWarns, WAIT, warningsOf } from './steps.ts';

const HANDLER = 'exports.handler = () => 1';
const NOTES = `const fs = require('node:fs');
exports.handler = ({ note }) => {
  if (note) fs.writeFileSync('/data/note', note);
  return String(fs.readFileSync('/data/note'));
};`;
const ACCESS = { address: 's3:https://s3.test/backups', password: 'a long enough password' };
const PLAN = {
  repository: ACCESS.address,
  password: ACCESS.password,
  access_key_id: 'id',
  secret_access_key: 'key',
};
const QUEUES = 'https://sqs.eu-west-1.amazonaws.com/123456789012';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' };
/** Longer than the periods of schedules and heartbeats. */
const WHILE_MS = 70_000;

test('a failed backup is a short warning and a metric, and a restore passes over it', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { first } = cluster;
  const volumes = [1, 2, 3].map((at) => `${'v'.repeat(60)}${at}:/data${at}`);
  await first.api.deploy('deep', HANDLER, { volumes });
  const settings = { keep_seconds: 400 * 86_400, cron: '0 4 1 1 *' };
  await first.api.ok('PUT', '/backups/plan', { ...PLAN, ...settings });
  await untilHas(first, '/backups/plan', { state: 'waiting' });
  const metrics = async () => (await first.api.request('GET', '/metrics')).text;
  assert.match(await metrics(), /^fsched_backup_failing 0$/m);

  let dumps = 0;
  cluster.world.outside.repositories.fault = ([command]) =>
    command === 'dump' && dumps++ === 0 ? 'd'.repeat(5000) : null;
  await first.api.ok('POST', '/backups');
  await untilWarns(await cluster.follower(), /the last backup failed.*….*tries again/);
  assert.match(await metrics(), /^fsched_backup_failing 1$/m);
  assert.match(await metrics(), /^fsched_backup_last_success_timestamp_seconds \d{10}/m);
  await first.api.ok('DELETE', '/backups/plan');
  const { backups } = await first.api.ok('GET', '/backups');
  assert.partialDeepStrictEqual(backups, [{ complete: false }, { complete: true }]);

  const [copy, restored] = await cluster.restore(ACCESS);
  assert.deepEqual(restored.passedOverAtMs, [Date.parse(backups[0].finished_at)]);
  await untilHas(copy.first, '/backups/plan', { state: 'paused' });
  assert.partialDeepStrictEqual(await copy.first.api.ok('PUT', '/backups/plan', PLAN), settings);
});

test('a rehearsal sends nothing, a copy takes no messages and tells no monitor, and a promoted copy does', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time, world } = cluster;
  await first.api.deploy('mailer', HANDLER, { on_success: `${QUEUES}/destination`, environment: KEYS });
  const source = { function_name: 'mailer', sqs: { queue_url: `${QUEUES}/source` }, credentials: KEYS };
  await first.api.ok('PUT', '/event-sources/source', source);
  await first.api.ok('POST', '/triggers', {
    name: 'q',
    queue: 'q',
    function_name: 'mailer',
    url: 'amqp://mq.test/broker',
  });
  for (const events of ['runs', 'heartbeat', 'problems'])
    await first.api.ok('POST', '/webhooks', {
      name: events,
      events,
      url: `https://ops.test/${events}`,
      secret: 'a'.repeat(32),
    });
  await first.api.ok('POST', '/schedules', { name: 'often', function_name: 'mailer', cron: '* * * * *' });
  await first.api.ok('PUT', '/backups/plan', PLAN);
  await untilHas(first, '/backups/plan', { state: 'waiting' });
  first.crash();
  const contacts = new Set<string | undefined>();
  world.outside.fault = (receiver, address) => {
    contacts.add(receiver === 'authority' ? receiver : address.split('/').at(-1));
    return null;
  };
  const restore = async (isRehearsal: boolean) => {
    const [{ first: node }] = await cluster.restore({ ...ACCESS, isRehearsal });
    await node.stop();
    node.flags = { ...node.flags, https: 'accept-terms', apiDomain: 'api.example.org' };
    await node.start();
    assert.equal((await node.api.ok('POST', WAIT, runOf('mailer'))).state, 'succeeded');
    await node.api.ok('DELETE', '/backups/plan');
    await time.pass(WHILE_MS);
    return node;
  };

  const rehearsal = await restore(true);
  for (const [method, path, body] of [
    ['POST', '/cluster/promote'],
    ['POST', '/backups'],
    ['PUT', '/backups/plan', PLAN],
  ] as const)
    assert.match((await rehearsal.api.request(method, path, body)).json.message, /is a rehearsal/, path);
  assert.deepEqual([...contacts], []);
  assert.equal((await rehearsal.api.ok('GET', '/schedules/often')).last_run, null);
  assert.match(await warningsOf(rehearsal), /is a rehearsal/);

  const copy = await restore(false);
  assert.deepEqual([...contacts].sort(), ['authority', 'destination', 'runs']);
  assert.notEqual((await copy.api.ok('GET', '/schedules/often')).last_run, null);
  assert.match(await warningsOf(copy), /triggers take no messages.*fsched promote/);
  await copy.api.ok('POST', '/cluster/promote');
  const held = ['heartbeat', 'problems', 'broker', 'source'];
  await time.until('the monitors and queues', () => held.every((each) => contacts.has(each)), 2 * WHILE_MS);
  assert.doesNotMatch(await warningsOf(copy), /promote/);
});

test("health names the original's options that restored functions lack", async () => {
  using cluster = await SimulatedCluster.of(1);
  await cluster.first.api.deploy('mailer', HANDLER, { network: true });
  await cluster.first.api.ok('PUT', '/backups/plan', PLAN);
  await untilHas(cluster.first, '/backups/plan', { state: 'waiting' });
  const [{ first: copy }, { nodeOptions }] = await cluster.restore(ACCESS);
  assert.equal(nodeOptions.allowNetwork, 'on');
  assert.doesNotMatch(await warningsOf(copy), /lack options/);
  await copy.stop();
  copy.flags = { ...copy.flags, allowNetwork: 'off' };
  await untilWarns(await copy.start(), /--allow-network on \(for mailer\)/);
});

test('a restored cluster accepts no token of the original until an administrator confirms it', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = cluster.first;
  const create = (kind: string) => api.ok('POST', '/tokens', { kind });
  const leaked = await create('api');
  const kept = await create('api');
  const rotated = await create('api');
  const join = await create('join');
  await api.ok('PUT', '/backups/plan', PLAN);
  await untilHas(cluster.first, '/backups/plan', { state: 'waiting' });
  for (const { id } of [leaked, join]) await api.ok('DELETE', `/tokens/${id}`);

  const [{ first: copy }] = await cluster.restore(ACCESS);
  const statusOf = async (token: string) => (await copy.as({ token }).request('GET', '/whoami')).status;
  await copy.api.ok('DELETE', '/backups/plan');
  await copy.api.ok('POST', '/cluster/promote');
  for (const token of [leaked.token, kept.token, ...cluster.nodes.map(({ apiToken }) => apiToken)])
    assert.equal(await statusOf(token), 401);
  const { tokens } = await copy.api.ok('GET', '/tokens');
  const stateOf = ({ id }: { id: string }) => tokens.find((each: { id: string }) => each.id === id).state;
  assert.deepEqual({ api: stateOf(kept), join: stateOf(join) }, { api: 'unconfirmed', join: 'revoked' });

  const confirm = ({ id }: { id: string }) => copy.api.request('POST', `/tokens/${id}/confirm`);
  assert.equal((await confirm(kept)).json.state, 'active');
  assert.equal(await statusOf(kept.token), 200);
  assert.equal(await statusOf((await copy.api.ok('POST', `/tokens/${rotated.id}/rotate`)).token), 200);
  for (const revoked of [rotated, join]) assert.equal((await confirm(revoked)).status, 409);
  assert.equal(await statusOf(leaked.token), 401);
});

test('a volume that cannot be saved is its own problem, and serves its older files only once they are accepted', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  const call = ({ api }: SimulatedNode, name: string, note?: string) =>
    api.request('POST', `/functions/${name}/invoke`, { note });
  await first.api.deploy('deep', NOTES, { volumes: ['deep:/data'] });
  await call(first, 'deep', 'old');
  await first.api.ok('PUT', '/backups/plan', PLAN);
  await untilHas(first, '/backups/plan', { state: 'waiting' });
  await call(first, 'deep', 'new');
  await first.api.deploy('later', HANDLER);
  first.faults.toolError = `${'d'.repeat(5000)}: File name too long`;
  await first.api.ok('POST', '/backups');
  await untilWarns(first, /the volume deep was not saved.*4,000 bytes.*last complete backup is that of/);
  await untilHas(first, '/backups/plan', { state: 'waiting', warning: null });
  assert.match((await first.api.ok('GET', '/backups/plan')).problem, /the volume deep was not saved/);
  assert.partialDeepStrictEqual((await first.api.ok('GET', '/backups')).backups, [
    { complete: false, has_state: true },
    { complete: true, volumes: [{ name: 'deep', complete: true }] },
  ]);
  first.crash();

  const [{ first: copy }, { volumes }] = await cluster.restore(ACCESS);
  assert.partialDeepStrictEqual(volumes, [{ name: 'deep', functionName: 'deep', isOlder: true }]);
  await untilHas(copy, '/volumes', { volumes: [{ name: 'deep', status: 'went-back' }] });
  await untilWarns(copy, /deep went back in time: the cluster was restored.*volume accept deep/);
  assert.equal((await call(copy, 'later')).status, 200);
  assert.notEqual((await call(copy, 'deep', 'fork')).status, 200);
  await copy.api.ok('POST', '/volumes/deep/accept');
  assert.equal(
    await cluster.time.until('a call', () => copy.api.ok('POST', '/functions/deep/invoke', {}), 120_000),
    'old',
  );
});

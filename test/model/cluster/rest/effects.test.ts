/** Commands and indirect effects need their own scope, and are audited. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Authorize } from '../../../../node/master/access/effects.ts';
import { fail, notFound } from '../../../../protocols/schema/outcome.ts';
import type { Caller } from '../caller.ts';
import { askedOf, column, HANDLER, shareScene, watchAudit, withScope } from './scene.ts';

const TRIGGERS = Array.from({ length: 100 }, (_, at) => `delete the trigger number-${at}`);

const shared = shareScene();

/** Stands for a deletion that checks its effects twice, and then responds with 404. */
async function deleteProject(_name: object, authorize: Authorize) {
  const first = await authorize(TRIGGERS.slice(1));
  const second = first.ok ? await authorize(TRIGGERS) : first;
  return second.ok ? notFound('done') : second;
}

test('a refusal names the first effects and the scope, and is not audited', async (t) => {
  const { node, master } = await shared();
  t.mock.method(master.functions, 'deleteProject', deleteProject);
  const deployer = await withScope(node, 'deploy');
  const audited = watchAudit(node);
  const { status, json } = await deployer.request('DELETE', '/projects/shop');
  assert.equal(status, 403);
  assert.match(
    String(json.message),
    /would delete the trigger number-1,.*number-5 and make 94 more.*scope "operate"/,
  );
  assert.deepEqual(audited(), []);
});

test('every effect is audited once, however many there are, or the request fails', async (t) => {
  const { node, master } = await shared();
  t.mock.method(master.functions, 'deleteProject', deleteProject);
  const operator = await withScope(node, 'operate');
  const entries = watchAudit(node);
  const remove = async () => (await operator.request('DELETE', '/projects/shop')).status;
  assert.equal(await remove(), 404);
  const audited = entries().flatMap(({ subject }) => subject.replace('shop: ', '').split(', '));
  assert.deepEqual(audited.toSorted(), TRIGGERS.toSorted());
  assert.ok(entries().length < 10);
  t.mock.method(master, 'record', async () => fail({ code: 'UNAVAILABLE', message: 'busy' }));
  assert.equal(await remove(), 503);
});

test('deleting routes needs the scope operate only if they have a domain', async () => {
  const { node, api } = await shared();
  await api.ok('PUT', '/tenants/acme', {});
  await api.ok('PUT', '/domain-grants/*.example.com', { tenant: 'default' });
  const routes = [{ method: 'GET', path: '/', function_name: 'web' }];
  const acme = node.as({ actsFor: 'acme' });
  for (const each of [api, acme]) {
    await each.deploy('web', HANDLER);
    for (const name of ['shop', 'other']) await each.ok('PUT', `/routes/${name}`, { routes });
  }
  await api.ok('PUT', '/domains/shop.example.com', { target: 'routes:shop' });
  const deployer = await withScope(node, 'deploy');
  const operator = await withScope(node, 'operate');
  const audited = watchAudit(node);
  assert.equal((await deployer.request('DELETE', '/routes/shop')).status, 403);
  await deployer.ok('DELETE', '/routes/other');
  await deployer.ok('DELETE', '/routes/shop', undefined, { 'fsched-tenant': 'acme' });
  await operator.ok('DELETE', '/routes/shop');
  assert.deepEqual(column(audited(), 'subject'), ['shop: detach the domain shop.example.com']);
});

test('the audit trail names what is deleted with a function', async () => {
  const { node, api } = await shared();
  await api.deploy('g', HANDLER, { url: 'public' });
  await api.ok('PUT', '/domain-grants/a.example.org', { tenant: 'default' });
  await api.ok('PUT', '/domains/a.example.org', { target: 'g' });
  await api.ok('POST', '/triggers', {
    name: 'jobs',
    queue: 'jobs',
    function_name: 'g',
    url: 'amqp://mq.test',
  });
  await api.ok('POST', '/schedules', { name: 'tick', function_name: 'g', cron: '@yearly' });
  const audited = watchAudit(node);
  await api.ok('DELETE', '/functions/g');
  assert.deepEqual(column(audited(), 'subject'), [
    'g',
    'g: delete the trigger jobs, delete the domain a.example.org, delete the schedule tick',
  ]);
});

test('a one-off command is audited, and has an idempotency key even if the client sends none', async (t) => {
  const { node, api, master } = await shared();
  await api.deploy('shell', HANDLER);
  const service = t.mock.method(master.functions, 'exec');
  const audited = watchAudit(node);
  const exec = async (fields = {}, headers = {}) => {
    const reply = await api.request(
      'POST',
      '/functions/shell/exec',
      { command: ['node'], ...fields },
      headers,
    );
    return { status: reply.status, id: reply.json.run_id, ...askedOf(service).at(-1) };
  };
  const first = await exec();
  assert.partialDeepStrictEqual(first, { status: 202, argv: ['node'], timeLimitMs: null });
  assert.equal((await exec({ time_limit_seconds: 0.0015 })).timeLimitMs, 2);
  assert.notEqual((await exec()).idempotencyKey, first.idempotencyKey);
  const repeated = async () => (await exec({}, { 'idempotency-key': 'k' })).id ?? assert.fail();
  assert.equal(await repeated(), await repeated());
  assert.equal(audited()[0]?.subject, 'shell: node');
});

test('creating, pausing, resuming or deleting a schedule needs the scope operate only if it has a command', async () => {
  const { node, api } = await shared();
  await api.deploy('job', HANDLER);
  const submitter = await withScope(node, 'submit');
  const deployer = await withScope(node, 'deploy');
  const operator = await withScope(node, 'operate');
  const audited = watchAudit(node);
  const schedule = { name: 'nightly', function_name: 'job', cron: '@yearly' };
  const create = async (caller: Caller, command?: string[]) =>
    (await caller.request('POST', '/schedules', { ...schedule, command })).status;
  const change = async (caller: Caller) => [
    (await caller.request('POST', '/schedules/nightly/pause', { paused: true })).status,
    (await caller.request('POST', '/schedules/nightly/pause', { paused: false })).status,
    (await caller.request('DELETE', '/schedules/nightly')).status,
  ];
  assert.equal(await create(submitter), 201);
  assert.deepEqual(await change(submitter), [200, 200, 200]);
  for (const caller of [submitter, deployer]) assert.equal(await create(caller, ['ls']), 403);
  assert.equal(await create(operator, ['ls']), 201);
  assert.deepEqual(await change(deployer), [403, 403, 403]);
  assert.deepEqual(await change(operator), [200, 200, 200]);
  assert.deepEqual(
    column(audited(), 'subject'),
    ['add', 'pause', 'resume', 'delete'].map((verb) => `nightly: ${verb} the scheduled command ls`),
  );
});

test("an update may keep a function's secrets only from the scope deploy on", async (t) => {
  const { node, master } = await shared();
  const deploy = t.mock.method(master.functions, 'deploy');
  for (const scope of ['submit', 'deploy', 'operate'] as const)
    await (await withScope(node, scope)).request('PATCH', '/functions/none', {});
  assert.deepEqual(column(askedOf(deploy), 'mayKeepSecrets'), [false, true, true]);
});

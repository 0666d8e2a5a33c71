/** A function reads the runs that it has started, through its own endpoint. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

/** Sends the request that its event describes. Without one, it is the job. */
const RELAY = `export async function handler({ path, method, headers, body, fail }) {
  if (path === undefined) {
    console.log('private line');
    if (fail) throw new Error('no such row');
    return 'done';
  }
  const authorization = 'Bearer ' + process.env.FSCHED_API_TOKEN;
  const response = await fetch(process.env.FSCHED_API + path, {
    method, body, headers: { authorization, 'content-type': 'application/json', ...headers } });
  return { status: response.status, json: await response.json() };
}`;
const CALLS = ['--calls', 'job,beta/job'];
const options = { skip: NO_SERVER_SANDBOX };

const cluster = await TestCluster.of(3, ['--share-with', '*']);
const node = await cluster.follower();
const user = new FunctionUser(node);
const operator = new TenantCaller(node);
const acme = new TenantCaller(node, { actsFor: 'acme' });
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const deploy = (tenant: string, name: string, ...flags: string[]) =>
  user.json('deploy', 'relay.mjs', '--name', name, '--tenant', tenant, ...flags);
const send = (event: object, from = 'acme/app') => {
  const [tenant = '', name] = from.split('/');
  return operator.ok('POST', `/functions/${name}/invoke`, event, { 'fsched-tenant': tenant });
};
const submit = (callee: string, event = {}, headers = {}) =>
  send({
    path: `/functions/${encodeURIComponent(callee)}/invoke`,
    method: 'POST',
    headers: { prefer: 'respond-async, wait=0', ...headers },
    body: JSON.stringify(event),
  });
const start = async (...given: Parameters<typeof submit>): Promise<string> =>
  (await submit(...given)).json.status_url;
const finished = (path: string) =>
  eventually('the result', async () => {
    const { status, json } = await send({ path });
    return status === 200 && json.result !== null && json;
  });

before(async () => {
  if (NO_SERVER_SANDBOX) return;
  user.write({ 'relay.mjs': RELAY });
  for (const tenant of ['acme', 'beta']) await operator.ok('PUT', `/tenants/${tenant}`, {});
  await deploy('acme', 'app', ...CALLS);
  await deploy('acme', 'job', ...CALLS);
  await deploy('beta', 'job', '--callers', 'acme/app');
  await deploy('beta', 'app', ...CALLS);
});

test('it gets the outcome and the output, and nothing about the cluster', options, async () => {
  const run = await finished(await start('job'));
  assert.equal(Object.keys(run).join(), 'run_id,state,created_at,started_at,finished_at,error,result');
  assert.partialDeepStrictEqual(run.result, { state: 'succeeded', value: 'done', error: null });
  assert.match(run.result.stdout + run.result.stderr, /private line/);
  assert.match((await finished(await start('job', { fail: true }))).result.exception.stack, /relay\.mjs/);
});

test("another tenant's run has no output and no stack trace", options, async () => {
  const { result } = await finished(await start('beta/job'));
  assert.deepEqual(result, { state: 'succeeded', value: 'done', error: null });
  const failed = await finished(await start('beta/job', { fail: true }));
  assert.partialDeepStrictEqual(failed.result.exception, { message: 'no such row', stack: '' });
  assert.doesNotMatch(JSON.stringify(failed), /private line|relay\.mjs/);
});

test('no other caller reads its run, and it reads no run of another caller', options, async () => {
  const path = await start('job');
  for (const other of ['acme/job', 'beta/app'])
    assert.equal((await send({ path }, other)).status, 404, other);
  const { token } = await user.json('token', 'create', '--of', 'acme', '--calls', 'job');
  assert.equal((await new TenantCaller(node, { token }).request('GET', path)).status, 403);
  const foreign = await acme.ok('POST', '/submit', { function_name: 'job' });
  assert.equal((await send({ path: foreign.status_url })).status, 404);
});

test('its runs outlast its versions and the master, but do not pass to a namesake', options, async () => {
  const key = { 'idempotency-key': 'once' };
  const path = await start('job', {}, key);
  const { run_id: id } = await finished(path);
  await deploy('acme', 'app', '--env', 'A=1');
  const again = await deploy('acme', 'app', '--env', 'A=1');
  assert.equal(again.version, 2, 'the id does not make an unchanged deploy a change');
  await acme.cli('task', 'delete', 'app@1', '--yes');
  await cluster.untilVoters(3);
  await (await cluster.master()).kill('SIGKILL');
  assert.equal((await finished(path)).run_id, id);
  assert.equal((await submit('job', {}, key)).json, 'done');
  await acme.cli('function', 'delete', 'app', '--yes');
  await deploy('acme', 'app', ...CALLS);
  assert.equal((await send({ path })).status, 404);
  assert.equal((await submit('job', {}, key)).status, 409);
});

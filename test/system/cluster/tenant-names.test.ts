/** The CLI of an operator and of tenants that use the same names. The tests share one daemon, and run in order. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { EXIT } from '../../../cli/exit-codes.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { createTenant } from '../../support/tenant-traces.ts';

const NOT_FOUND = { code: EXIT.NOT_FOUND };
const tenantsOf = (rows: readonly { readonly tenant: string }[]): string[] =>
  [...new Set(rows.map(({ tenant }) => tenant))].sort();

const cluster = await TestCluster.of(1, ['--allow-dial', '127.0.0.0/8']);
after(() => cluster[Symbol.asyncDispose]());
const secretFile = join(cluster.first.dataDir, '../secret');
writeFileSync(secretFile, 'a'.repeat(32), { mode: 0o600 });

async function addTenant(tenant: string) {
  const api =
    tenant === 'default' ? new TenantCaller(cluster.first) : await createTenant(cluster.first, tenant);
  const v1 = await api.upload('report', 'echo identical in every tenant');
  const v2 = await api.upload('report', `echo ${tenant}`);
  await api.upload(`only-${tenant}`, 'true');
  const { run_id: run } = await api.ok('POST', '/submit?wait=300', { function_name: 'report' });
  return { tenant, api, v1, v2, run };
}
// Callers that see more tenants are created first, so the newest `report` in their listings is never their own.
const operator = await addTenant('default');
const red = await addTenant('red');
const blue = await addTenant('blue');
const web = await addTenant('red.web');

test("verbs that take a function name use the caller's own function", async () => {
  const actsForBlue = { ...blue, api: new TenantCaller(cluster.first, { actsFor: 'blue' }) };
  for (const [index, { tenant, api, v1, v2 }] of [operator, red, actsForBlue].entries()) {
    assert.equal(
      await api.cli('run', 'report', '1', '--unmeasured', '--secret', `PW=${secretFile}`),
      `${tenant}\n`,
    );
    assert.equal((await api.cliJson('task', 'show', 'report@1')).task_id, v1);
    await api.cli('task', 'limit', 'report', String(index + 5));
    assert.equal((await api.ok('GET', `/tasks/${v2}`)).max_running, index + 5);
  }
  const { api, v2 } = red;
  assert.equal(await api.cli('submit', 'report', '--wait', '60s'), 'red\n');
  const { run_ids: ids } = await api.cliJson('submit', 'report', '--array', '1-1');
  assert.equal((await api.ok('GET', `/runs/${ids[0]}`)).task_id, v2);
  assert.equal((await api.cliJson('model', 'explain', 'report', '1')).task_id, v2);
  assert.deepEqual(tenantsOf((await api.cliJson('runs', '--task', 'report')).runs), ['red']);
  const words = ['--words', '--', 'run', '--timeout', '60s', 'only'];
  assert.equal(await api.cli('completion', 'fish', ...words), 'only-red\tfunction\n');
  await api.cli('benchmark', 'report', '1', '--profiler', 'wallclock', '--executions', '2');
  assert.partialDeepStrictEqual((await api.ok('GET', `/tasks/${v2}`)).profiles, [{ profiler: 'wallclock' }]);
});

test('the CLI reaches another tenant only by a full id or --tenant', async () => {
  const { api } = operator;
  const prefix = blue.v2.slice(0, 12);
  for (const wanted of ['only-blue', prefix])
    await assert.rejects(api.cli('task', 'delete', wanted), { ...NOT_FOUND, stderr: /--tenant\s+blue/ });
  assert.equal((await api.cliJson('task', 'show', blue.v2)).tenant, 'blue');
  assert.equal((await api.cliJson('task', 'show', prefix, '--tenant', 'blue')).task_id, blue.v2);
  await assert.rejects(red.api.cli('task', 'show', 'only-blue'), { ...NOT_FOUND, stderr: /"only-blue":/ });
  await assert.rejects(red.api.cli('task', 'show', 'report', '--tenant', 'blue'), { code: EXIT.REFUSED });
  for (const verb of ['runs', 'logs', 'watch', 'cancel'])
    await assert.rejects(red.api.cli(verb, blue.run), NOT_FOUND);
});

test('a second task delete does not delete the function whose id begins with the deleted name', async () => {
  const payments = await red.api.upload('payments', 'true');
  const name = payments.slice(0, 2);
  await red.api.upload(name, 'true');
  const remove = (wanted: string) => operator.api.cli('task', 'delete', wanted, '--tenant', 'red');
  await remove(name);
  await assert.rejects(remove(name), NOT_FOUND);
  assert.match(await remove(payments.slice(0, 12)), /payments@1/);
});

test('function names that have a special meaning in a URL are resolved correctly', async () => {
  for (const name of ['..', 'a/b?c#d %41', 'é'.repeat(127)]) {
    const id = await red.api.upload(name, 'true');
    await web.api.upload(name, 'true');
    assert.equal((await red.api.cliJson('task', 'show', name)).task_id, id, name);
  }
});

test('task list, tenants, top and what-if show only visible tenants', async () => {
  assert.match(await operator.api.cli('task', 'list'), /report@2 .* blue\n/);
  for (const args of [['task', 'list'], ['tenants'], ['top', '--once'], ['what-if']]) {
    const output = await red.api.cli(...args);
    assert.match(output, /red\.web/, args[0]);
    assert.doesNotMatch(output, /blue/, args[0]);
  }
});

test("the event filter resolves a function name in the caller's tenant, and an id in any tenant", async () => {
  const firstUploadOf = async ({ environment: env }: TenantCaller, task: string) => {
    const args = ['events', '--task', task, '--type', 'task-uploaded', '--after', '0', '--json'];
    using child = spawn(process.execPath, [BUNDLE, ...args], { env });
    for await (const line of createInterface({ input: child.stdout })) return JSON.parse(line).task_id;
  };
  for (const { api } of [web, red, operator]) {
    const id = await api.upload('watched', 'true');
    assert.equal(await firstUploadOf(api, 'watched'), id);
  }
  assert.equal(await firstUploadOf(operator.api, blue.v2), blue.v2);
});

test("schedule verbs use the caller's own schedule", async () => {
  for (const { api } of [red, web, operator])
    await api.cli('schedule', 'add', 'nightly', 'report', '--cron', '@yearly');
  assert.equal((await red.api.cliJson('schedule', 'show', 'nightly')).tenant, 'red');
  assert.equal((await red.api.cliJson('schedule', 'pause', 'nightly')).tenant, 'red');
  await red.api.cli('schedule', 'delete', 'nightly');
  assert.deepEqual(tenantsOf((await operator.api.cliJson('schedule', 'list')).schedules), [
    'default',
    'red.web',
  ]);
});

test('webhooks are added, delivered to and deleted for one tenant', async (context) => {
  const received: Record<string, string> = {};
  const receiver = createServer(async (request, response) => {
    received[request.url ?? ''] = await text(request);
    response.end();
  }).listen(0, '127.0.0.1');
  context.after(() => receiver.close().closeAllConnections());
  await once(receiver, 'listening');
  const url = `http://localhost:${(receiver.address() as AddressInfo).port}`;
  const webhook = (line: string) => operator.api.cliJson('webhook', ...line.split(' '));
  await webhook(`add ci ${url}/all --events problems --format ntfy`);
  await webhook(`add ci ${url}/blue --tenant blue --function report --secret-file ${secretFile}`);
  const { run_id } = await blue.api.ok('POST', '/submit', { function_name: 'report' });
  await eventually('both deliveries', () => received['/blue'] && received['/all']);
  assert.partialDeepStrictEqual(JSON.parse(received['/blue'] ?? ''), {
    type: 'run.succeeded',
    data: { run_id },
  });
  assert.match(received['/all'] ?? '', /^fsched cluster .* will report problems here$/);
  assert.deepEqual(tenantsOf((await webhook('list --tenant blue')).webhooks), ['blue']);
  assert.equal((await webhook('delete ci')).tenant, null);
  await assert.rejects(webhook('delete ci'), NOT_FOUND);
  await webhook('delete ci --tenant blue');
  assert.equal((await operator.api.ok('GET', '/audit')).entries[0].subject, 'blue/ci');
});

test("task delete removes the caller's versions, and never another tenant's function of the same name", async () => {
  for (const { api, v1, v2 } of [operator, red]) {
    for (const id of [v2, v1])
      assert.equal((await api.cliJson('task', 'delete', 'report', '--force')).task_id, id);
    await assert.rejects(api.cli('task', 'delete', 'report'), NOT_FOUND);
  }
  for (const id of [blue.v1, blue.v2, web.v1, web.v2]) await operator.api.ok('GET', `/tasks/${id}`);
});

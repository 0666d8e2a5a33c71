import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { chmodSync, existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { MAX_RUN_EVENT_BYTES } from '../../../../protocols/schema/async-event.ts';
import { formOf, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { runOf, SLEEPER, untilHas, untilWarns, WAIT } from './steps.ts';

test('bad input is refused with a code, and changes nothing', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, parts } = cluster.first;
  const valid = { command: 'node', task_id: await api.upload('sleeper', SLEEPER), input_size: 1 };
  const run = (change: object) => api.request('POST', '/controller/task/run', { ...valid, ...change });
  const upload = (name: string) =>
    api.request('POST', '/controller/task/new', ...formOf({}, { name, content: 'x' }));
  await cluster.time.pass(1000);
  const before = parts.stateStore.fingerprint();
  assert.partialDeepStrictEqual(await upload('../../etc/passwd'), {
    status: 400,
    json: { code: 'BAD_REQUEST' },
  });
  assert.partialDeepStrictEqual(await run({ task_id: 'nope' }), { status: 404, json: { code: 'NOT_FOUND' } });
  for (const change of [{ input_size: -1 }, { input_size: 1e300 }, { command: 'sh\u0000 -c' }])
    assert.equal((await run(change)).status, 400, JSON.stringify(change));
  assert.equal((await api.request('GET', '/runs/nope')).status, 404);
  assert.equal(parts.stateStore.fingerprint(), before);
});

test('concurrent requests with one Idempotency-Key get one run, and a full queue responds with 429', async () => {
  using cluster = await SimulatedCluster.of(1, { queueLimit: '2' });
  const { api } = cluster.first;
  await api.upload('sleeper', SLEEPER);
  const once = (size: number) =>
    api.request('POST', '/submit', runOf('sleeper', size), { 'idempotency-key': 'once' });
  const [one, two] = await Promise.all([once(3), once(3)]);
  assert.partialDeepStrictEqual(two, { status: 202, json: { run_id: one.json.run_id } });
  assert.equal((await once(4)).status, 409);

  const submit = () => api.request('POST', '/submit', runOf('sleeper', 600_000));
  for (let count = 0; count < 12; count++) await submit();
  const { status, headers } = await submit();
  assert.equal(status, 429);
  assert.ok(Number(headers['retry-after']) > 0);
});

test('a run can be followed and cancelled, which keeps its output and frees its ways', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const [{ free_ways }] = (await node.api.ok('GET', '/cluster')).members;
  await node.api.upload('sleeper', `console.log('started'); ${SLEEPER}`);
  const { run_id: id } = await node.api.ok('POST', '/submit', runOf('sleeper', 3_600_000));
  const output = text(await node.api.open('GET', `/runs/${id}/output?follow=true`));
  await cluster.time.pass(1000);
  assert.equal((await node.api.ok('DELETE', `/runs/${id}`)).state, 'cancelled');
  assert.equal(await cluster.time.during('the output', output), 'started\n');
  await untilHas(node, `/runs/${id}`, { result: { stdout: 'started\n' } });
  await untilHas(node, '/cluster', { members: [{ free_ways }] });
});

test('a slow run gets a speculative attempt on another node, which ends the first', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = cluster.first;
  await api.upload('sleeper', SLEEPER);
  const run = () => api.ok('POST', WAIT, { ...runOf('sleeper', 1000), race: true });
  for (let usual = 0; usual < 3; usual++) assert.equal((await run()).race, null);
  const hung: string[] = [];
  for (const node of cluster.nodes) node.faults.intercept = () => hung.length === 0 && hung.push(node.id) > 0;
  assert.partialDeepStrictEqual(await run(), {
    state: 'succeeded',
    attempts: 2,
    node: cluster.nodes.find(({ id }) => id !== hung[0])?.id,
    race: { state: 'succeeded', beaten_node: hung[0] },
  });
  await cluster.time.until(
    'no process',
    () => cluster.nodes.every((node) => node.processes.size === 0),
    5000,
  );
  assert.equal((await api.ok('GET', '/runs')).runs.length, 4, 'the attempt is not listed as a run');
});

test('a run fails after two nodes died while executing it, and its error names both', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first } = cluster;
  await first.api.upload('sleeper', SLEEPER);
  const path = `/runs/${(await first.api.ok('POST', '/submit', runOf('sleeper', 600_000))).run_id}`;
  const names: string[] = [];
  for (const attempts of [1, 2]) {
    const run = await untilHas(first, path, { state: 'running', attempts });
    const node = cluster.nodes.find(({ id }) => id === run.node) ?? assert.fail();
    names.push(node.name);
    node.crash();
    await node.start();
  }
  const { error } = await untilHas(first, path, { state: 'failed' });
  assert.ok(error.startsWith(`${names.join(' and ')} died soon after`), error);
});

test('an upload is acknowledged only once a majority has the file', async () => {
  using cluster = await SimulatedCluster.of(3);
  await (await cluster.follower()).api.ok('POST', '/files', 'content', RAW);
  const copies = globSync(
    cluster.nodes.map(({ dataDir }) => join(dataDir, 'blobs', hash('sha256', 'content'))),
  );
  assert.ok(copies.length >= 2, `${copies.length} of 3 nodes have the file`);
});

test('a task file that is corrupted on all nodes but one is never run, and is repaired', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first } = cluster;
  await first.api.upload('right', 'console.log("right")');
  await cluster.time.pass(5000);
  const files = globSync(cluster.nodes.slice(1).map(({ dataDir }) => join(dataDir, 'blobs', '?'.repeat(64))));
  assert.equal(files.length, 2);
  for (const file of files) {
    chmodSync(file, 0o600);
    writeFileSync(file, 'console.log("wrong")');
  }
  const runs = Array.from({ length: 12 }, () => first.api.ok('POST', WAIT, runOf('right')));
  for (const { result } of await Promise.all(runs)) assert.equal(result.stdout, 'right\n');
  for (const file of files)
    await cluster.time.until('the repair', () => existsSync(file) && readFileSync(file).includes('right'));
  await untilWarns(first, /node-3.*a stored file was damaged and dropped/);
});

test('a deleted task leaves the version before it, and can be uploaded again', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const old = await api.upload('sleeper', `${SLEEPER}\n`);
  const task = await api.upload('sleeper', SLEEPER);
  const { run_id } = await api.ok('POST', '/submit', runOf('sleeper', 600_000));
  assert.equal((await api.request('DELETE', `/tasks/${task}`)).status, 409);
  assert.deepEqual((await api.ok('DELETE', `/tasks/${task}?force=true`)).cancelled_runs, [run_id]);
  assert.equal((await api.ok('POST', WAIT, runOf('sleeper'))).task_id, old);
  const again = await api.upload('sleeper', SLEEPER);
  assert.notEqual(again, task);
  assert.partialDeepStrictEqual(await api.ok('POST', WAIT, runOf('sleeper@2')), {
    task_id: again,
    state: 'succeeded',
  });
  for (const id of [old, again]) await api.ok('DELETE', `/tasks/${id}`);
  assert.equal((await api.request('POST', '/submit', runOf('sleeper'))).status, 404);
});

test('an archived run is served by later members after a failover, until it expires', async () => {
  using cluster = await SimulatedCluster.of(1, { runsInMemory: '1', compactAfter: '100' });
  const { first, time } = cluster;
  const program = `console.log(process.env.FSCHED_ATTEMPT.repeat(20000)); process.exit(2 - process.env.FSCHED_ATTEMPT)`;
  await first.api.upload('flaky', program);
  const once = [WAIT, { function_name: 'flaky', retries: 1 }, { 'idempotency-key': 'once' }] as const;
  const { run_id: id } = await first.api.ok('POST', ...once);
  const { run_id: failed } = await first.api.ok('POST', WAIT, runOf('flaky'));
  // These runs are cancelled at once. Their log entries push the archived runs out of the log.
  const filler = { runs: Array(100).fill({ function_name: 'flaky', after: failed }) };
  await first.api.ok('POST', '/runs/batch', filler);
  await time.until('the archive', () => first.parts.stateStore.run(failed) === undefined);
  await first.api.ok('POST', '/runs/batch', filler);
  await cluster.grow(3);
  await time.pass(10_000);
  first.crash();
  const next = await cluster.master();
  const { api } = next;
  assert.partialDeepStrictEqual(await api.ok('POST', ...once), {
    run_id: id,
    result: { stdout: `${'2'.repeat(20_000)}\n` },
    earlier_attempts: [{ exit_status: 1 }],
  });
  assert.equal((await api.request('GET', `/runs/${id}/attempts/1/output`)).text, `${'1'.repeat(20_000)}\n`);
  const { text: backup } = await api.request('POST', '/cluster/backup');
  assert.ok(backup.includes('1'.repeat(20_000)), 'a backup has the output');
  assert.equal((await api.ok('GET', '/runs?state=failed')).runs[0].run_id, failed);
  assert.equal((await api.ok('GET', '/runs')).total, 202);
  assert.equal((await api.request('DELETE', `/runs/${id}`)).status, 409);
  assert.match(
    (await api.ok('POST', WAIT, { function_name: 'flaky', after: failed })).result.error,
    /did not succeed/,
  );

  await api.ok('PUT', '/tenants/default', { retention: { runs: 5 } });
  assert.deepEqual((await api.ok('PUT', '/tenants/default', { weight: 2 })).retention, { runs: 5 });
  await untilHas(next, '/runs?limit=1', { total: 5 });
  for (const path of ['output', 'value', 'files/out', 'attempts/1/output'])
    assert.equal((await api.request('GET', `/runs/${id}/${path}`)).json.code, 'EXPIRED');
  assert.equal((await api.request('POST', '/submit', { function_name: 'flaky', after: id })).status, 404);
  assert.equal((await next.as({ actsFor: 'other' }).request('GET', `/runs/${id}`)).json.code, 'NOT_FOUND');
});

test("every node takes a handler's largest event in a submission, and names the limit of a larger one", async () => {
  using cluster = await SimulatedCluster.of(2);
  await cluster.first.api.deploy('echo', 'exports.handler = (event) => event.length;');
  for (const { api } of cluster.nodes) {
    const submit = (bytes: number) =>
      api.request('POST', '/submit', { function_name: 'echo', parameters: 'x'.repeat(bytes - 2) });
    assert.equal((await submit(MAX_RUN_EVENT_BYTES)).status, 202);
    const refused = await submit(MAX_RUN_EVENT_BYTES + 1);
    assert.equal(refused.status, 413);
    assert.match(refused.json.message, /at most 1024 KiB/);
  }
});

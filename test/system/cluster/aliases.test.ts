/** Tests aliases on three real daemons, including changes to a function under load. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { EXIT } from '../../../cli/exit-codes.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const handler = (code: number): string => `import os, time
def handler(event, context):
    print("code ${code}")
    time.sleep(0.01)
    if event.get("fail") == ${code}: raise ValueError("bad canary")
    return {"version": int(context.function_version), "code": ${code}, "a": os.environ.get("A"),
            "arn": context.invoked_function_arn.split(":function:")[1]}
`;

const cluster = await TestCluster.of(3, ['--function-urls', '127.0.0.1:0']);
const node = await cluster.follower();
const user = new FunctionUser(node);
const api = new TenantCaller(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
for (const code of [1, 2]) {
  user.write({ 'web.py': handler(code) });
  await user.ok('deploy', 'web.py', '--max-instances', '3');
}

const LIVE = '/functions/web/aliases/live';
const invoke = (name: string, event = {}, via = node, headers = {}) =>
  via.post(`/functions/${name}/invoke`, event, headers);

test('a canary gets its share of calls, has its own statistics and logs, and can be promoted', async () => {
  await user.ok('alias', 'set', 'web@live', '1', '--canary', '2=50%');
  const served = { 1: 0, 2: 0 };
  while (served[1] < 3 || served[2] < 3) {
    const { status, headers } = await invoke('web@live', { fail: 2 });
    const version = headers.get('fsched-version') as '1' | '2';
    assert.equal(status, version === '1' ? 200 : 422);
    served[version] += 1;
  }
  const { versions } = await user.json('stats', 'web@live');
  assert.deepEqual(
    versions.map(({ version, calls, errors }: Record<string, number>) => [version, calls, errors]),
    [
      [2, served[2], served[2]],
      [1, served[1], 0],
    ],
  );
  const { entries } = await api.ok('GET', '/functions/web@1/logs');
  // A line and its line feed can be read from the pipe separately.
  const lines = entries.flatMap(({ text }: { text: string }) => text.match(/.+/g) ?? []);
  assert.deepEqual(new Set(lines), new Set(['code 1']));
  await user.fails(EXIT.REFUSED, 'task', 'delete', 'web@2', '--force');
  const promoted = await user.json('alias', 'promote', 'web@live');
  assert.deepEqual([promoted.version, promoted.canary], [2, null]);
  assert.deepEqual((await invoke('web@live')).json, { version: 2, code: 2, a: null, arn: 'web:live' });
  assert.equal((await invoke('web')).json.arn, 'web');
});

test('runs and arrays resolve an alias, and a repeated request keeps its run after the alias moves', async () => {
  const durable = async (key: string) =>
    (await invoke('web@live', {}, node, { 'idempotency-key': key })).json;
  await api.ok('PUT', LIVE, { version: 1 });
  const first = { version: 1, code: 1, a: null, arn: 'web:live' };
  assert.deepEqual(await durable('a'), first);
  const { array_id: id } = await api.ok('POST', '/arrays', { function_name: 'web@live', items: [{}] });
  await api.ok('PUT', LIVE, { version: 2 });
  assert.deepEqual([await durable('a'), (await durable('b')).version], [first, 2]);
  const result = await eventually('the result of the array', async () => {
    const [item] = (await api.ok('GET', `/arrays/${id}/results`)).results;
    return item?.state === 'succeeded' && item;
  });
  assert.deepEqual(result.value, first);
});

test('a batch of runs can be routed to the canary, and an array warns that it ignores the canary', async () => {
  await user.ok('alias', 'set', 'web@live', '1', '--canary', '2=100%');
  const { runs } = await api.ok('POST', '/runs/batch', { runs: [{ function_name: 'web@live' }] });
  const { task_id: canary } = await api.ok('GET', '/functions/web@2');
  assert.equal((await api.ok('GET', `/runs/${runs[0].run_id}`)).task_id, canary);
  const { stderr } = await user.run('submit', 'web@live', '--array', '1-1', '--detach');
  assert.match(stderr, /web@1.*web@2/);
  await api.ok('PUT', LIVE, { version: 2 });
});

test('an alias is private to its tenant, needs the operate scope, and cannot be shadowed by a deploy', async () => {
  await api.ok('PUT', '/tenants/other', {});
  const callerWith = async (fields: object) =>
    new TenantCaller(node, await api.ok('POST', '/tokens', { kind: 'api', ...fields }));
  const stranger = await callerWith({ name: 'other', scope: 'operate', tenant: 'other' });
  assert.deepEqual((await stranger.ok('GET', '/aliases')).aliases, []);
  assert.equal((await stranger.request('DELETE', LIVE)).status, 404);
  const developer = await callerWith({ name: 'dev', scope: 'submit' });
  assert.equal((await developer.request('PUT', LIVE, { version: 1 })).status, 403);
  assert.equal((await api.request('PUT', LIVE, { version: 1, if_revision: 'old' })).status, 409);
  assert.notEqual((await user.run('deploy', 'web.py', '--name', 'web@live')).exitCode, 0);
  await user.fails(EXIT.REFUSED, 'deploy', 'web.py', '--name', 'web--live', '--url', 'public');
  const { entries } = await api.ok('GET', '/audit');
  assert.ok(entries.some(({ subject }: { subject: string }) => subject === 'web@live'));
});

test('a function update warns about the aliases that still point to an older version', async () => {
  await user.ok('deploy', 'web.py', '--name', 'pinned');
  await api.ok('PUT', '/functions/pinned/aliases/live', { version: 1 });
  await api.ok('PUT', '/functions/pinned/aliases/dev', { version: 'latest' });
  const { warnings } = await api.ok('PATCH', '/functions/pinned', { cpus: 1, verify: false });
  assert.deepEqual([/pinned@live 2/.test(warnings), /pinned@dev/.test(warnings)], [true, false]);
});

test('an alias has its own URL with its own access setting', async () => {
  const { address } = await api.ok('PUT', '/functions/web/aliases/Beta', { version: 1, url: 'public' });
  assert.match(address, /^http:\/\/web--beta\./);
  assert.equal((await requestUrl(address)).json().arn, 'web:Beta');
  assert.equal((await requestUrl(address.replace('--beta', ''))).status, 404);
  for (const [url, status] of [
    ['token', 401],
    [null, 404],
  ] as const) {
    await api.ok('PUT', '/functions/web/aliases/Beta', { url });
    assert.equal((await requestUrl(address)).status, status);
  }
});

test('no call fails while an alias is moved and its function is updated and rolled back', async () => {
  const { address } = await api.ok('PUT', LIVE, { version: 1, url: 'public' });
  const callers = [
    ...cluster.nodes.flatMap((via: DaemonProcess) =>
      ['web', 'web@live'].map((name) => ({ name, call: () => invoke(name, {}, via) })),
    ),
    {
      name: 'web@live',
      call: () => requestUrl(address).then(({ status = 0, json }) => ({ status, json: json() })),
    },
  ];
  const failures: unknown[] = [];
  /** The latest response that each caller got, and the step in which that call began. */
  const latest = callers.map(() => ({ step: -1, answer: '' }));
  let step = 0;
  let isOver = false;
  const clients = callers.map(async ({ call }, index) => {
    while (!isOver) {
      const began = step;
      const { status, json } = await call().catch((error) => ({ status: 0, json: String(error) }));
      if (status !== 200) failures.push({ step: began, status, json });
      latest[index] = { step: began, answer: `v${json.version} code ${json.code} A=${json.a}` };
      await delay(10);
    }
  });
  const move = (body: object) => () => api.ok('PUT', LIVE, body);
  const v1 = 'v1 code 1 A=null';
  const v2 = 'v2 code 2 A=null';
  const v3 = 'v3 code 2 A=9';
  const v4 = 'v4 code 1 A=null';
  const deleteVersion = async (version: number) =>
    api.ok('DELETE', `/tasks/${(await api.ok('GET', `/functions/web@${version}`)).task_id}`);
  const steps: [change: () => Promise<unknown>, newest: string, live: string][] = [
    [async () => {}, v2, v1],
    [move({ version: 2 }), v2, v2],
    [() => api.ok('PATCH', '/functions/web', { environment: { A: '9' } }), v3, v2],
    [move({ canary: { version: 3, weight: 1 } }), v3, v3],
    [() => api.ok('POST', '/functions/web/rollback', { version: 1 }), v4, v3],
    [() => move({ version: 'latest' })().then(() => deleteVersion(3)), v4, v4],
    [() => deleteVersion(4), v2, v2],
  ];
  try {
    for (const [change, newest, live] of steps) {
      await change();
      step += 1;
      await eventually('a call by every client', () => latest.every((each) => each.step === step));
      assert.deepEqual(failures, []);
      assert.deepEqual(
        latest.map(({ answer }) => answer),
        callers.map(({ name }) => (name === 'web' ? newest : live)),
      );
    }
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
  assert.deepEqual(failures, []);
  await cluster.untilStatesAreEqual();
});

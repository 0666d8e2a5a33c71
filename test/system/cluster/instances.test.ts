/** Direct invocations on three real daemons. The last tests stop nodes, so the order matters. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const cluster = await TestCluster.of(3, ['--drain-timeout', '1m']);
await cluster.untilVoters(3);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const source = (tag: string) => `import os, time
PROCESS = os.urandom(8).hex()
print("loaded", flush=True)
def handler(event):
    if "say" in event: print(event["say"], flush=True)
    if "exit" in event: os._exit(3)
    time.sleep(event.get("sleep", 0))
    return {"process": PROCESS, "tag": "${tag}", "echo": event.get("echo"), "inverse": 1 / event.get("n", 1)}
`;

function deploy(name: string, tag: string, ...flags: string[]) {
  user.write({ [`${name}.py`]: source(tag) });
  return user.json('deploy', `${name}.py`, ...flags);
}

const invoke = (name: string, event = {}, via = node, headers = {}) =>
  via.post(`/functions/${name}/invoke`, event, headers);
const instancesOf = async (name: string) => (await node.get(`/functions/${name}/stats`)).json.instances;
const logged = (name: string, text: string) =>
  eventually(`the log line ${text}`, async () =>
    JSON.stringify((await node.get(`/functions/${name}/logs`)).json.entries).includes(text),
  );

/** Calls the function continuously during `action`, and fails if any call fails. */
async function underLoad(name: string, nodes: DaemonProcess[], action: () => Promise<unknown>) {
  let isOver = false;
  const client = async (via: DaemonProcess) => {
    for (let echo = 0, isLast = false; !isLast; echo++) {
      isLast = isOver;
      const { status, json } = await invoke(name, { echo, sleep: 0.02 }, via);
      assert.deepEqual([status, json.echo], [200, echo], JSON.stringify(json));
    }
  };
  const acting = action().finally(() => {
    isOver = true;
  });
  for (const result of await Promise.allSettled([acting, ...nodes.map(client)]))
    if (result.status === 'rejected') throw result.reason;
}

test('direct calls through every node reach the same process, and create no runs', async () => {
  await deploy('one', 'a', '--max-instances', '1', '--time-limit', '4s');
  const echo = 'x'.repeat(2 * 1024 ** 2);
  const replies = await Promise.all(cluster.nodes.map((via) => invoke('one', { echo }, via)));
  assert.ok(replies.every(({ json }) => json.echo === echo));
  assert.equal(new Set(replies.map(({ json }) => json.process)).size, 1);
  assert.equal((await node.get('/runs')).json.total, 0);
  const { total } = await user.json('stats', 'one');
  assert.deepEqual([total.calls, total.errors, total.cold_starts], [3, 0, 0]);
  assert.match(
    await (await node.fetch('/metrics')).text(),
    /invocation_duration_seconds_count\{[^}]*"one",outcome="success"\} 1/,
  );
});

test('a failing call is found in the logs by its id, and the next call works', async () => {
  const { json } = await invoke('one', { say: 'dividing', n: 0 });
  await invoke('one', { say: 'unrelated' });
  const logs = await user.ok('logs', '--function', 'one', '--request', json.request_id);
  assert.match(logs, /dividing[\s\S]*ZeroDivisionError/);
  assert.doesNotMatch(logs, /unrelated/);
  const { cursor } = (await node.get('/functions/one/logs')).json;
  assert.deepEqual((await node.get(`/functions/one/logs?cursor=${cursor}`)).json.entries, []);
  assert.equal((await node.get('/functions/one/logs?cursor=a%20b')).status, 400);
  for (const [event, failure] of [
    [{ exit: 1 }, 'crash'],
    [{ sleep: 600 }, 'timeout'],
  ] as const) {
    assert.equal((await invoke('one', event)).json.failure, failure);
    assert.equal((await invoke('one')).status, 200);
  }
});

test('a function whose calls keep failing moves to another node, and no node is blamed', async () => {
  await deploy('moves', 'v1');
  const hosts = async () =>
    (await node.get('/instances')).json.instances.flatMap((each: Record<string, string>) =>
      each.function_name === 'moves' ? each.node : [],
    );
  const [first] = await hosts();
  await eventually('an instance on another node only', async () => {
    assert.equal((await invoke('moves', { n: 0 })).status, 422);
    const now = await hosts();
    return now.length > 0 && !now.includes(first);
  });
  assert.equal((await invoke('moves')).status, 200);
  await logged('moves', 'calls in a row failed');
  assert.doesNotMatch(JSON.stringify((await node.get('/cluster')).json.health), /fail to load/);
});

test('--min-instances loads instances before any call, and a superseded version scales to zero', async () => {
  await deploy('ready', 'a', '--min-instances', '1', '--idle-timeout', '0', '--no-verify');
  await logged('ready', 'loaded');
  assert.equal((await instancesOf('ready'))[0].ways, 0);
  await deploy('ready', 'b', '--no-verify');
  await eventually('no instance', async () => (await instancesOf('ready')).length === 0);
  assert.match(
    await user.fails(5, 'deploy', 'ready.py', '--min-instances', '3', '--max-instances', '2'),
    /min_instances/,
  );
});

test('calls to a sleeping handler each get a process, even if they outnumber the CPUs of the cluster', async () => {
  await deploy('waits', 'a');
  const count = Math.min(40, 3 * availableParallelism() + 4);
  const stuck = Promise.all(Array.from({ length: count }, () => invoke('waits', { sleep: 600 })));
  await eventually('every call in a process of its own', async () => {
    const { instances } = (await node.get('/instances')).json;
    return instances.filter((each: { calls: number }) => each.calls === 1).length === count;
  });
  await user.ok('task', 'delete', 'waits', '--force');
  assert.deepEqual(
    new Set((await stuck).map(({ json }) => json.exception.type)),
    new Set(['Sandbox.Stopped']),
  );
});

test('direct calls keep tenants separate, have bounded queues, and commit their usage', async () => {
  const limits = { runs: 1, queued: 1 };
  await node.request('/tenants/red', {
    method: 'PUT',
    body: JSON.stringify({ limits }),
    headers: { 'content-type': 'application/json' },
  });
  await deploy('own', 'red', '--tenant', 'red');
  const { token } = (await node.post('/tokens', { name: 'red', kind: 'api', scope: 'submit', tenant: 'red' }))
    .json;
  const headers = { authorization: `Bearer ${token}` };
  assert.equal((await invoke('one', {}, node, headers)).status, 404);
  assert.equal((await node.request('/functions/one/logs', { headers })).status, 404);
  assert.doesNotMatch(await (await node.fetch('/metrics', { headers })).text(), /function="one"/);
  const replies = await Promise.all(
    Array.from({ length: 8 }, () => invoke('own', { sleep: 1 }, node, headers)),
  );
  assert.deepEqual(
    new Set(replies.map(({ status, headers }) => `${status} ${headers.get('retry-after')}`)),
    new Set(['200 null', '429 1']),
  );
  const served = replies.filter(({ status }) => status === 200).length;
  await eventually('the usage', async () => {
    const [red] = (await node.request('/tenants', { headers })).json.tenants;
    return red.calls === served && red.way_seconds > 0;
  });
});

test('a new version and a rollback take effect at once on every node, and fail no call', async () => {
  await deploy('live', 'old');
  const tags = async () =>
    (await Promise.all(cluster.nodes.map((via) => invoke('live', {}, via)))).map(({ json }) => json.tag);
  await underLoad('live', cluster.nodes, async () => {
    const { task_id } = await deploy('live', 'new');
    assert.deepEqual(await tags(), ['new', 'new', 'new']);
    await node.request(`/tasks/${task_id}`, { method: 'DELETE' });
    assert.deepEqual(await tags(), ['old', 'old', 'old']);
  });
});

test('a node that stops gracefully finishes the calls of its instances', async () => {
  await deploy('stop', 'a', '--max-instances', '1');
  await invoke('stop');
  const [{ node: name }] = await instancesOf('stop');
  const host = cluster.nodes.find((each) => each.name === name) ?? assert.fail();
  await underLoad(
    'stop',
    cluster.nodes.filter((each) => each !== host),
    () => host.kill('SIGTERM'),
  );
  await host.start();
  await cluster.master();
});

test('no direct call fails while a node is drained', async () => {
  const [{ node: name }] = await instancesOf('stop');
  await underLoad('stop', cluster.nodes, () => user.ok('drain', name));
  assert.notEqual((await instancesOf('stop')).at(-1).node, name);
  await user.ok('undrain', name);
});

test('calls between the surviving nodes continue when the master is killed', async () => {
  // If the only instance is on the master, a drain moves it away. The drain also transfers leadership.
  const master = await eventually('an instance on a follower', async () => {
    await invoke('stop');
    const leader = await cluster.master();
    if ((await instancesOf('stop')).at(-1).node !== leader.name) return leader;
    await user.ok('drain', leader.name);
    await user.ok('undrain', leader.name);
    return null;
  });
  const survivors = cluster.nodes.filter((each) => each !== master);
  await underLoad('stop', survivors, async () => {
    await master.kill('SIGKILL');
    await cluster.master(survivors);
  });
});

test('without a quorum, a public URL is served and tokens are refused, and logs and usage catch up', async () => {
  const dead = cluster.up;
  const last = cluster.nodes.find(({ isUp }) => !isUp) ?? assert.fail();
  using owner = new FunctionUser(dead[0] ?? assert.fail());
  owner.write({
    password: 'hidden',
    'web.py': `import os
def handler(event, context):
    print("visited", event["rawPath"], flush=True)
    if event["rawPath"] == "/exit": os._exit(3)
    return os.environ["PASSWORD"]
`,
  });
  // The function's only block is on a node that will die.
  await owner.ok(
    'deploy',
    'web.py',
    '--url',
    'public',
    '--max-instances',
    '1',
    '--secret-env',
    'PASSWORD=./password',
  );
  await last.start(['--function-urls', '127.0.0.1:0', '--trust-tokens-for', '3s']);
  const urlOf = (name: string) => String(last.functionUrls).replace(/\*[^:]+/, name);
  const visit = async (path: string) => {
    const { status, bytes } = await requestUrl(urlOf('web.localhost') + path);
    return [status, String(bytes)];
  };
  await eventually('contact with the master', async () => (await invoke('missing', {}, last)).status === 404);
  await eventually('the key on the restarted node', () => last.logs.includes('cluster key received'));
  const sha256 = (await last.get('/functions/web')).json.sha256;
  await eventually('the code on the restarted node', () => existsSync(join(last.dataDir, 'blobs', sha256)));
  const usage = async () =>
    (await last.get('/tenants')).json.tenants.find(({ name }: { name: string }) => name === 'default').calls;
  const before = await usage();

  await Promise.all(dead.map((each) => each.kill('SIGKILL')));
  await eventually('the refusal of tokens', async () => (await invoke('missing', {}, last)).status === 503);
  assert.deepEqual(await visit('/first'), [200, 'hidden']);
  assert.equal((await visit('/exit'))[0], 502);
  for (let count = 0; count < 50; count++) assert.deepEqual(await visit('/alone'), [200, 'hidden']);
  const probes = [`${last.rest}/readyz/calls`, `${urlOf('127.0.0.1')}/readyz/calls`];
  for (const probe of probes) assert.equal((await fetch(probe)).status, 200);

  let isBack = false;
  const restoreQuorum = async () => {
    await dead[0]?.start();
    await eventually('the usage of the outage', async () => (await usage()) >= before + 52);
    isBack = true;
  };
  const keepVisiting = async () => {
    while (!isBack) {
      assert.deepEqual(await visit('/handover'), [200, 'hidden']);
      await setTimeout(50);
    }
  };
  await Promise.all([restoreQuorum(), keepVisiting()]);
  await eventually('the log of the outage', async () =>
    JSON.stringify((await last.get('/functions/web/logs?search=first')).json).includes('visited /first'),
  );
});

/** Calls with a slowdown target on three real daemons with emulated resctrl. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { missingTools } from '../../support/c-programs.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

/** Another `python3` on PATH may be a shim that starts hundreds of processes, each of which valgrind would follow. */
process.env.PATH = `/usr/bin:${process.env.PATH}`;
/** Two of the sixteen ways are reserved for the rest of the system. */
const WAYS = 14;
const HANDLER = `import threading, time
holding, released = threading.Event(), threading.Event()
def handler(event):
    if "hold" in event:
        holding.set()
        released.wait()
        holding.clear()
        released.clear()
    if "await_hold" in event: holding.wait()
    if "release" in event: released.set()
    time.sleep(event.get("sleep", 0))
    # A handler that computes after it waits keeps its ways.
    until = time.thread_time() + 0.003
    while time.thread_time() < until: pass
`;

const cluster = await TestCluster.of(3, ['--llc', 'emulated']);
const user = new FunctionUser(cluster.first);
const operator = new TenantCaller(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
user.write({ 'handler.py': HANDLER });

/** Returns the warnings. All calls of the function share one process, so that one call can release another. */
async function deploy(name: string, ...flags: string[]): Promise<string> {
  const common = ['--no-verify', '--max-instances', '1', '--concurrency', '8', '--time-limit', '5m'];
  const { exitCode, stderr } = await user.run('deploy', 'handler.py', '--name', name, ...common, ...flags);
  assert.equal(exitCode, 0, stderr);
  return stderr;
}

/** Returns the `fsched-cache` header of a call that must succeed. */
async function call(name: string, event = {}, via = cluster.first, tenant = 'default') {
  const { status, json, headers } = await via.post(`/functions/${name}/invoke`, event, {
    'fsched-tenant': tenant,
  });
  assert.equal(status, 200, JSON.stringify(json));
  const header = headers.get('fsched-cache') ?? '';
  const [, kind, ways, mask] =
    /^class=(\w+), ways=(\d+), mask="(\w+)", enforcement=emulated\b/.exec(header) ?? assert.fail(header);
  return { class: kind, ways: Number(ways), mask: Number(`0x${mask}`) };
}

/** Keeps a call of `urgent` in progress throughout `action`. This makes three calls of `urgent`. */
async function besideUrgent<T>(action: () => Promise<T>) {
  const acting = call('urgent', { await_hold: true })
    .then(action)
    .finally(() => call('urgent', { release: true }));
  const [held, result] = await Promise.all([call('urgent', { hold: true }), acting]);
  return { held, result };
}

/** Calls a function through each node from before `action` until after it, and returns the classes of the calls. */
async function underLoad(name: string, nodes: readonly DaemonProcess[], action: () => Promise<unknown>) {
  const classes = new Set<string | undefined>();
  const once = async (via: DaemonProcess) => classes.add((await call(name, { sleep: 0.05 }, via)).class);
  await Promise.all(nodes.map(once));
  let isOver = false;
  const client = async (via: DaemonProcess) => {
    while (!isOver) await once(via);
    await once(via);
  };
  const acting = action().finally(() => {
    isOver = true;
  });
  for (const result of await Promise.allSettled([acting, ...nodes.map(client)]))
    if (result.status === 'rejected') throw result.reason;
  return [...classes];
}

async function hostOf(name: string): Promise<DaemonProcess> {
  const [{ node }] = (await operator.ok('GET', `/functions/${name}/stats`)).instances;
  return cluster.nodes.find((each) => each.name === node) ?? assert.fail(node);
}

/** Drains or undrains the nodes that do not host `urgent`. While they are drained, all work shares its cache. */
async function drainOthers(drained: boolean): Promise<void> {
  const host = await hostOf('urgent');
  if ((await cluster.master()) !== host) await lead(host);
  for (const { peer } of cluster.nodes.filter((each) => each !== host))
    await operator.ok('POST', `/cluster/workers/${peer}/drain`, { drained });
}

async function lead(node: DaemonProcess): Promise<void> {
  await operator.ok('POST', '/cluster/master/transfer', { to: node.peer });
  await eventually(`${node.name} to lead`, async () => (await cluster.master()) === node);
}

test('a deploy warns of emulation and of a way limit that is too low, but asks for no benchmark', async () => {
  const output = await deploy('urgent', '--max-slowdown', '1.05');
  assert.doesNotMatch(output, /fsched benchmark/);
  assert.match(output, /partitions are only emulated/);
  assert.doesNotMatch(output, /cannot be met/);
  await operator.ok('PUT', '/tenants/small', { limits: { ways: 4 } });
  assert.match(
    await deploy('cramped', '--max-slowdown', '1.05', '--tenant', 'small'),
    new RegExp(`cannot be met.* needs ${WAYS} cache ways.* may have 4`),
  );
  assert.doesNotMatch(await deploy('neighbour'), /max_slowdown/);
});

test('without a benchmark, calls through every node are guaranteed, from the first one', async () => {
  for (const via of cluster.nodes) {
    const cache = await call('urgent', {}, via);
    assert.deepEqual([cache.class, cache.ways], ['guaranteed', WAYS], via.name);
  }
});

test('a neighbour stays out of the ways of a guaranteed call, and gets them back afterwards', async () => {
  await drainOthers(true);
  const { held, result: neighbour } = await besideUrgent(() => call('neighbour'));
  assert.equal(await hostOf('neighbour'), await hostOf('urgent'));
  assert.deepEqual([held.class, neighbour.class], ['guaranteed', 'shared']);
  assert.deepEqual([held.mask & neighbour.mask, held.mask | neighbour.mask], [0, 0xffff]);
  await eventually('the whole cache', async () => (await call('neighbour')).mask === 0xffff);
});

test("a call whose need does not fit is counted as missed, and leaves another tenant's guarantee intact", async () => {
  await operator.ok('PUT', '/tenants/other', {});
  await deploy('rival', '--max-slowdown', '1.05', '--tenant', 'other');
  const rival = (via: DaemonProcess) => call('rival', {}, via, 'other');
  const { held, result: missed } = await besideUrgent(() => Promise.all(cluster.nodes.map(rival)));
  assert.equal(held.class, 'guaranteed');
  for (const cache of missed) assert.deepEqual([cache.class, cache.mask & held.mask], ['shared', 0]);
  assert.equal((await rival(cluster.first)).class, 'guaranteed');

  const { guarantee } = await user.json('stats', 'rival', '--tenant', 'other');
  assert.deepEqual(guarantee, { enforced: 0, emulated: 1, missed: 3 });
  assert.deepEqual((await user.json('stats', 'urgent')).guarantee, { enforced: 0, emulated: 9, missed: 0 });
});

test('a guaranteed run starts while guaranteed calls want every way', { skip: missingTools() }, async () => {
  await deploy('sized', '--max-slowdown', '1.2');
  await user.ok('benchmark', 'sized', '--event', '{}', '--profiler', 'cachegrind', '--executions', '2');
  const { held } = await besideUrgent(() =>
    underLoad('sized', cluster.nodes, async () => {
      const { result } = await user.json('submit', 'sized', '{}', '--wait', '5m');
      assert.deepEqual([result.state, result.choice.max_slowdown], ['succeeded', 1.2]);
      assert.match(result.enforcement_reason, /would be enforced$/);
    }),
  );
  assert.equal(held.class, 'shared', 'the call reports that it lost ways');
});

test('calls stay guaranteed while the master is killed and replaced', async () => {
  await drainOthers(false);
  const host = await hostOf('urgent');
  const master = cluster.nodes.findLast((each) => each !== host) ?? assert.fail();
  await lead(master);
  const survivors = cluster.nodes.filter((each) => each !== master);
  await eventually('a guarantee', async () => (await call('urgent')).class === 'guaranteed');
  const classes = await underLoad('urgent', survivors, async () => {
    await master.kill('SIGKILL');
    await cluster.master(survivors);
    // A commit shows that the new master is at work.
    await eventually('a commit', () => new TenantCaller(host).ok('PUT', '/tenants/later', {}));
  });
  assert.deepEqual(classes, ['guaranteed']);
});

/** Calls with a slowdown target on a real daemon with emulated resctrl. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { missingTools } from '../../support/c-programs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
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

const cluster = await TestCluster.of(1, ['--llc', 'emulated']);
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
async function call(name: string, event = {}, tenant = 'default') {
  const { status, json, headers } = await cluster.first.post(`/functions/${name}/invoke`, event, {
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

test('a neighbour stays out of the ways of a guaranteed call, and gets them back afterwards', async () => {
  const { held, result: neighbour } = await besideUrgent(() => call('neighbour'));
  assert.equal(held.ways, WAYS);
  assert.deepEqual([held.class, neighbour.class], ['guaranteed', 'shared']);
  assert.deepEqual([held.mask & neighbour.mask, held.mask | neighbour.mask], [0, 0xffff]);
  await eventually('the whole cache', async () => (await call('neighbour')).mask === 0xffff);
});

test("a call whose need does not fit is counted as missed, and leaves another tenant's guarantee intact", async () => {
  await operator.ok('PUT', '/tenants/other', {});
  await deploy('rival', '--max-slowdown', '1.05', '--tenant', 'other');
  const rival = () => call('rival', {}, 'other');
  const { held, result: missed } = await besideUrgent(() => Promise.all([1, 2, 3].map(rival)));
  assert.equal(held.class, 'guaranteed');
  for (const cache of missed) assert.deepEqual([cache.class, cache.mask & held.mask], ['shared', 0]);
  assert.equal((await rival()).class, 'guaranteed');

  const { guarantee } = await user.json('stats', 'rival', '--tenant', 'other');
  assert.deepEqual(guarantee, { enforced: 0, emulated: 1, missed: 3 });
  assert.deepEqual((await user.json('stats', 'urgent')).guarantee, { enforced: 0, emulated: 6, missed: 0 });
});

test('a guaranteed run starts while guaranteed calls want every way', { skip: missingTools() }, async () => {
  await deploy('sized', '--max-slowdown', '1.2');
  await user.ok('benchmark', 'sized', '--event', '{}', '--profiler', 'cachegrind', '--executions', '2');
  const { held } = await besideUrgent(async () => {
    await call('sized');
    let isOver = false;
    const submitted = user.json('submit', 'sized', '{}', '--wait', '5m').finally(() => {
      isOver = true;
    });
    while (!isOver) await call('sized', { sleep: 0.05 });
    const { result } = await submitted;
    assert.deepEqual([result.state, result.choice.max_slowdown], ['succeeded', 1.2]);
    assert.match(result.enforcement_reason, /would be enforced$/);
  });
  assert.equal(held.class, 'shared', 'the call reports that it lost ways');
});

/**
 * A real daemon with `--llc resctrl` on the emulator, beside a program that takes its CLOSIDs. The kernel's `schemata`
 * has resources that are no masks. The tests build on each other.
 */
import assert from 'node:assert/strict';
import { getPriority } from 'node:os';
import { after, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { listGroups } from '../../../node/llc/groups/survey.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { withOtherResources } from '../../support/resctrl/other-resources.ts';
import { takeClosids } from '../../support/resctrl/pqos.ts';
import { ServedResctrl } from '../../support/resctrl/served-resctrl.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const resctrl = await ServedResctrl.start(withOtherResources);
const { kernel } = resctrl;
await takeClosids(kernel);
const cluster = await TestCluster.create(ServedResctrl.FLAGS);
after(async () => {
  await cluster[Symbol.asyncDispose]();
  await resctrl[Symbol.asyncDispose]();
});
const node = await cluster.add([], undefined, resctrl.command());
await cluster.master();
const user = new FunctionUser(node);
after(() => user[Symbol.dispose]());
user.write({ 'urgent/app.py': resctrl.handler('30', 12), 'heavy/app.py': resctrl.handler('300', 64) });
await user.ok('deploy', 'urgent', '--max-slowdown', '1.05', '--max-instances', '1');
await user.ok('deploy', 'heavy', '--max-instances', '1');

async function call(name: string, tenant = 'default') {
  const { status, json, headers } = await node.post(
    `/functions/${name}/invoke`,
    {},
    { 'fsched-tenant': tenant },
  );
  assert.equal(status, 200, JSON.stringify(json));
  const header = headers.get('fsched-cache') ?? '';
  return {
    ways: json.ways as number,
    nice: json.nice as number,
    reportedWays: Number(/\bways=(\d+)/.exec(header)?.[1]),
    enforcement: /\benforcement=(\w+)/.exec(header)?.[1],
    isTimeShared: header.includes('time-shared'),
  };
}

/** Repeats `work` until `action` has finished. */
async function during<T>(work: () => Promise<unknown>, action: () => Promise<T>): Promise<T> {
  let isOver = false;
  const repeat = async () => {
    while (!isOver) await work();
  };
  const acting = action().finally(() => {
    isOver = true;
  });
  const [result] = await Promise.all([acting, repeat()]);
  return result;
}

/** Returns the first call of `urgent` that has paused a heavy neighbour. */
const untilTimeShared = (tenant = 'default') =>
  during(
    () => call('heavy'),
    () =>
      eventually('a time-shared call', async () => {
        const made = await call('urgent', tenant);
        return made.isTimeShared && made;
      }),
  );

const untilEnforced = (tenant = 'default') =>
  eventually('an enforced call', async () => {
    const made = await call('urgent', tenant);
    return made.enforcement === 'enforced' && made;
  });

async function standing() {
  const { enforcement, limits } = (await node.get('/healthz')).json;
  const { members, health } = (await node.get('/cluster')).json;
  return {
    own: enforcement,
    gossiped: members[0].enforcement,
    timeSharing: limits.cache_time_sharing,
    hasProfiler: members[0].profilers.includes('resctrl'),
    hasProblem: health.problems.some(({ code }: { code: string }) => code === 'resctrl-crowded'),
  };
}
type Standing = Awaited<ReturnType<typeof standing>>;

const CROWDED_OUT: Standing = {
  own: 'unenforced',
  gossiped: 'unenforced',
  timeSharing: true,
  hasProfiler: false,
  hasProblem: true,
};
const HEALTHY: Standing = {
  own: 'enforced',
  gossiped: 'enforced',
  timeSharing: false,
  hasProfiler: true,
  hasProblem: false,
};

const untilStanding = (wanted: Standing) =>
  eventually('the standing of the node', async () => {
    assert.deepEqual(await standing(), wanted);
    return true;
  });

test('a node that starts without a free CLOSID says so, and names the groups and the remedy', async () => {
  await untilStanding(CROWDED_OUT);
  const { stdout } = await user.run('status');
  assert.doesNotMatch(stdout, /\benforced/);
  assert.match(stdout, /COS1\b.*rmdir/s);
});

test('its calls with a target get cache time sharing and CPU priority', async () => {
  await call('urgent');
  const { enforcement, ways } = await untilTimeShared();
  assert.equal(enforcement, 'unenforced');
  assert.equal(ways, 16);
  // Handlers can read only a priority that is a nice value.
  if ((await node.get('/healthz')).json.limits.shares === 'nice')
    await eventually('a raised call', async () => (await call('urgent')).nice < getPriority());
});

test('its runs with a target do not wait for a CLOSID', async () => {
  const { result } = await user.json('submit', 'urgent', '{}', '--wait', '5m');
  assert.equal(result.state, 'succeeded');
  assert.equal(result.enforcement, 'unenforced');
  assert.match(result.enforcement_reason, /COS1\b/);
});

test('one free CLOSID gives the calls a partition', async () => {
  await kernel.rmdir('COS1');
  const { ways, reportedWays } = await untilEnforced();
  assert.ok(ways <= 14 && ways >= reportedWays, `it had ${ways} ways, and reported ${reportedWays}`);
  await untilStanding(HEALTHY);
});

test("a second tenant's calls get time sharing until there is a CLOSID for them too", async () => {
  await new TenantCaller(node).ok('PUT', '/tenants/second', {});
  await user.ok('deploy', 'urgent', '--max-slowdown', '1.05', '--max-instances', '1', '--tenant', 'second');
  await untilEnforced();
  // The first tenant keeps its CLOSID only while it is being called.
  await during(
    () => call('urgent').then(() => setTimeout(500)),
    async () => {
      assert.equal((await untilTimeShared('second')).enforcement, 'shared');
      await untilStanding({ ...HEALTHY, timeSharing: true, hasProblem: true });
      for (const group of ['COS2', 'COS3']) await kernel.rmdir(group);
      await untilStanding(HEALTHY);
    },
  );
  await untilEnforced('second');
});

test("groups that replace the running node's own bring time sharing back", async () => {
  await resctrl.locked(async () => {
    for (const group of await listGroups(kernel)) await kernel.rmdir(group);
    await takeClosids(kernel);
  });
  await untilStanding(CROWDED_OUT);
  assert.equal((await untilTimeShared()).ways, 16);
  await kernel.rmdir('COS1');
  await untilEnforced();
});

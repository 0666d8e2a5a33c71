/** Tenants' weights and slowdown targets reach the processes of a real daemon. No speed is measured. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

/** Computes in several processes, and returns its nice value. */
const HANDLER = `import os, time
def handler(event):
    end = time.time() + 1.5
    for _ in range(event):
        if os.fork() == 0:
            while time.time() < end: pass
            os._exit(0)
    for _ in range(event): os.wait()
    return os.nice(0)
`;

const cluster = await TestCluster.of(1, ['--llc', 'unenforced']);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
user.write({ 'handler.py': HANDLER });
const { limits } = (await cluster.first.get('/healthz')).json;
const skip = limits.shares !== 'nice' && 'handlers can read only a priority that is a nice value';

async function run(...words: string[]) {
  const { exitCode, stderr } = await user.run(...words);
  assert.equal(exitCode, 0, stderr);
}

async function niceOf(name: string, processes: number, tenant = 'default'): Promise<number> {
  const { status, json } = await cluster.first.post(`/functions/${name}/invoke`, processes, {
    'fsched-tenant': tenant,
  });
  assert.equal(status, 200, JSON.stringify(json));
  return json;
}

test('a node without resctrl shares its cache in time by default', () => {
  assert.equal(limits.cache_time_sharing, true);
});

test('of two busy tenants, the one with less weight is lowered, also after a change of weights', {
  skip: skip || (availableParallelism() > 8 && 'the tenants might use different LLC domains'),
}, async () => {
  for (const tenant of ['a', 'b']) {
    await run('tenants', 'set', tenant);
    await run('deploy', 'handler.py', '--name', 'busy', '--tenant', tenant);
  }
  for (const [heavy, light] of [
    ['a', 'b'],
    ['b', 'a'],
  ] as const) {
    await run('tenants', 'set', heavy, '--weight', '20');
    await run('tenants', 'set', light, '--weight', '1');
    await eventually(`${light} is lowered`, async () => {
      const [high, low] = await Promise.all([niceOf('busy', 8, heavy), niceOf('busy', 8, light)]);
      return low >= high + 5;
    });
  }
});

test('a function has priority for as long as it has a target', { skip }, async () => {
  await run('deploy', 'handler.py', '--name', 'urgent', '--max-slowdown', '1.1');
  await eventually('it is raised', async () => (await niceOf('urgent', 0)) < 0);
  await run('update', 'urgent', '--unset', 'max-slowdown');
  assert.ok((await niceOf('urgent', 0)) >= 0);
});

import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { MAX_LOADS_PER_TENANT } from '../../../node/calls/routing/load-turns.ts';
import { readAllowedCpus } from '../../../node/llc/cpu-list.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const HANDLER = `import time
loaded, calls = time.time() * 1000, []
def handler(event):
    calls.append(1)
    return [loaded, len(calls)]
`;

test('after a restart, a used function is loaded before its next call, and an unused one is not', async () => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  using user = new FunctionUser(node);
  const file = join(node.dataDir, 'recent-functions.json');
  const call = async (name: string) => (await node.post(`/functions/${name}/invoke`, {})).json;
  for (const name of ['used', 'unused']) {
    user.write({ [`${name}/app.py`]: HANDLER });
    await user.ok('deploy', name);
  }
  await call('used');
  await eventually('the list', () => existsSync(file));
  const instances = async (name: string) => (await user.json('stats', name)).instances;
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    await node.kill(signal);
    await node.start();
    await eventually('an instance', async () => (await instances('used'))[0]?.state === 'idle');
    const calledAtMs = Date.now();
    const [loadedAtMs, calls] = await call('used');
    assert.deepEqual([loadedAtMs < calledAtMs, calls, await instances('unused')], [true, 1, []]);
  }
});

const cpus = ((await readAllowedCpus()) ?? []).slice(0, 2);

test('a function is not loaded again until a worker stops computing on its reserved CPU', {
  skip: cpus.length < 2 && 'needs two CPUs',
}, async () => {
  await using cluster = await TestCluster.create();
  const node = await cluster.add([], undefined, ['taskset', '--cpu-list', cpus.join()]);
  await cluster.untilVoters(1);
  using user = new FunctionUser(node);
  user.write({
    'used/app.py': HANDLER,
    'hung/app.py': `${HANDLER}time.sleep(600)`,
    'busy/Procfile': 'worker: python3 spin.py',
    'busy/spin.py': 'print("spinning", flush=True)\nwhile True: pass',
  });
  // These take three rounds of the tenant's turns, and so hold up the last function until the worker has started.
  const hung = Array.from({ length: 3 * MAX_LOADS_PER_TENANT }, (_, index) => `hung-${index}`);
  const recent = [];
  for (const name of hung) recent.push(await user.json('deploy', 'hung', '--name', name, '--no-verify'));
  recent.push(await user.json('deploy', 'used', '--no-verify'));
  await node.kill('SIGTERM');
  const atMs = Date.now();
  const list = recent.map(({ task_id }) => ({ id: task_id, atMs }));
  writeFileSync(join(node.dataDir, 'recent-functions.json'), JSON.stringify(list));
  await node.start();
  await user.ok('deploy', 'busy', '--scale', 'worker=1', '--cpus', '1', '--no-verify');
  await eventually('the worker', async () =>
    (await user.ok('logs', '--function', 'busy')).includes('spinning'),
  );
  for (const name of hung) await user.ok('task', 'delete', name, '--force');
  await sleep(3000);
  const instances = async () => (await node.get('/functions/used/stats')).json.instances;
  assert.deepEqual(await instances(), []);
  await user.ok('task', 'delete', 'busy', '--force');
  await eventually('an instance', async () => (await instances()).length > 0);
});

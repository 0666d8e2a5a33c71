import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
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

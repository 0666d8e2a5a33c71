import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SANDBOX } from '../../unit/node/worker/isolation/machine.ts';

const HANDLER = `import { createRequire } from 'node:module';
@((value: unknown) => value) class Row {}
export async function handler(event: { exit?: true }) {
  if (event.exit) process.exit();
  const frame = new Error().stack.split('\\n')[1];
  const { value } = await import('./late.mts');
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  return { frame, value, hasCompiler: loaded.some((path) => path.includes('tsc-program')) };
}`;

test('later instances start from compiled code, even after a crash of the node', {
  skip: NO_SANDBOX,
}, async () => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'app/index.mts': HANDLER, 'app/late.mts': 'export const value: number = 1' });
  await user.ok('deploy', 'app', '--no-verify');
  const call = async (event = {}) => (await node.post('/functions/app/invoke', event)).json;
  const first = await call();
  assert.equal(first.hasCompiler, true);
  assert.match(first.frame, /index\.mts:5:17/);
  await eventually('an instance without the compiler', async () => {
    await call({ exit: true });
    return (await call()).hasCompiler === false;
  });
  await node.kill('SIGKILL');
  await node.start();
  assert.deepEqual(JSON.parse(await user.ok('invoke', 'app')), { ...first, hasCompiler: false });
});

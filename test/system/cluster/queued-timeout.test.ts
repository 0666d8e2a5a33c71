import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

test('--timeout ends the wait for a queued run, and the run continues', { timeout: 120_000 }, async () => {
  await using cluster = await TestCluster.create();
  const node = await cluster.add();
  using user = new FunctionUser(node);
  user.write({ 'f.py': 'def handler(event): return 1' });
  await user.ok('deploy', 'f.py', '--no-verify');
  await user.ok('drain', node.name);
  const timeout = ['--timeout', '5s'];
  const asJson = user.run('invoke', 'f', '--durable', '--json', ...timeout);
  const errors = await Promise.all([
    user.fails(7, 'invoke', 'f', '--durable', ...timeout),
    user.fails(7, 'exec', 'f', 'true', ...timeout),
  ]);
  await user.ok('undrain', node.name);
  for (const error of errors) {
    assert.match(error, /waits: .*within --timeout/s);
    await user.ok('watch', /fsched watch (\w+)/.exec(error)?.[1] ?? '');
  }
  const { exitCode, stderr } = await asJson;
  assert.equal(exitCode, 0);
  assert.match(stderr, /--timeout/);
});

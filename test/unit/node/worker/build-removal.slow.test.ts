import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Allocation } from '../../../../node/worker/allocation.ts';
import { CleanupRetry } from '../../../../node/worker/workspace/cleanup-retry.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { eventually } from '../../../support/eventually.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NEEDS_ROOT, NO_SANDBOX } from './isolation/machine.ts';

const skip = NEEDS_ROOT || NO_SANDBOX;

test('a build is reported before its files are removed, and retains its user until then', {
  skip,
}, async (t) => {
  const routes = { registries: [], upstream: { http: '', https: '', noProxy: '' } };
  await using node = await functionBench(
    { isolation: sandboxed(), base: '/tmp' },
    {
      runtimes: () => [{ runtime: 'python', version: '3.12.1', platform: 'p', executable: '/bin/sh' }],
      builder: async () => ({
        command: () => succeed({ words: ['/bin/touch', 'out'], variables: {}, readOnly: [], routes }),
      }),
    },
  );
  const code = await node.deploy({ 'app.py': '' });
  const disk = Promise.withResolvers<void>();
  using _unblock = { [Symbol.dispose]: disk.resolve };
  const { remove } = CleanupRetry.prototype;
  let directory = '';
  t.mock.method(CleanupRetry.prototype, 'remove', function (this: CleanupRetry, path: string) {
    directory = path;
    return disk.promise.then(() => remove.call(this, path));
  });
  const released = t.mock.method(Allocation.prototype, 'release').mock;
  const build = { stage: 'install', runtime: 'python', platform: 'p' } as const;
  const reported = node.bench.reported(await node.bench.start('', { ...code, build, outputs: ['out'] }));
  const report = await Promise.race([reported, delay(30_000, null, { ref: false })]);
  assert.equal(report?.state, 'succeeded');
  await delay(100);
  assert.deepEqual([existsSync(directory), released.callCount()], [true, 0]);
  disk.resolve();
  await eventually('the release', () => released.callCount() === 1);
  assert.ok(!existsSync(directory));
});

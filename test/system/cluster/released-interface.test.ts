/**
 * Checks this build against the routes, fields, flags, config keys, metrics and client exports of each release, as
 * recorded by compat/record.ts.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { deployBackground } from '../../release/compat/background.ts';
import { ROOT } from '../../release/compat/checkout.ts';
import { listInterface } from '../../release/compat/interface.ts';
import { RELEASES } from '../../release/compat/releases.ts';
import { serviceFlags, untilInBucket } from '../../release/compat/services.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { useDummyKeys } from '../../support/dummy-aws-keys.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { MockS3 } from '../../support/mock-s3.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

/** What the changelog has removed from the interface, or only from the help. */
const REMOVED = [
  /domain-plan|DomainPlan|lost_domains/,
  /deployments\/plan query\.alias/,
  /^fsched (members|workers)\b/,
  /--runtime-revision|(body|settings)\S*\.runtime_revision/,
  /^metric fsched_info\b/,
  /\.state=releasing$|\.reason=not_stored$|^inspect\..*capacity\.keeps[A-Z]\w+$/,
  /^fsched (alias|routes|project) \w+ --yes$/,
];

test('every route, field, flag, config key, metric and client export of earlier releases still exists', async (t) => {
  useDummyKeys(t);
  using bucket = await MockS3.start();
  await using cluster = await TestCluster.of(1, serviceFlags(bucket));
  const node = cluster.first;
  // Some metrics have labels only with an S3 store, a volume, a benchmark, a run, a direct call and a failed event.
  await untilInBucket(node);
  const task_id = await node.upload('sample.sh', 'true', { command: 'sh' });
  await node.post('/controller/task/benchmark', {
    task_id,
    command: 'sh',
    input_size: 1,
    profiler: 'wallclock',
  });
  await node.post('/submit?wait=120', { function_name: 'sample', parameters: { input_size: 1 } });
  using user = new FunctionUser(node);
  user.write({ 'echo.py': 'def handler(event):\n    return event\n' });
  await user.ok('deploy', 'echo.py', ...(NO_SERVER_SANDBOX ? [] : ['--volume', 'data:/data:16M']));
  await node.post('/functions/echo/invoke', {});
  await deployBackground(node);
  const current = new Set(await listInterface(ROOT, node));
  const missing = RELEASES.flatMap(({ commit: release }) =>
    readFileSync(join(ROOT, `test/release/compat/fixtures/${release}.txt`), 'utf8')
      .trimEnd()
      .split('\n')
      .filter((item) => !current.has(item) && !REMOVED.some((pattern) => pattern.test(item)))
      .filter((item) => !(NO_SERVER_SANDBOX && /^metric fsched_volume_\w+\{/.test(item)))
      .map((item) => `${release}: ${item}`),
  );
  assert.ok(missing.length === 0, `missing:\n${missing.join('\n')}`);
});

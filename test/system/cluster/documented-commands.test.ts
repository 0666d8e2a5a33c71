/** Runs the shell blocks of the README and the tutorial. This installs packages from the Python registry. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { missingTools } from '../../support/c-programs.ts';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { runPage } from '../../support/documented-commands.ts';
import { EXAMPLES, FunctionUser } from '../../support/function-user.ts';

const skip = RUN_AS.length > 0 && 'builds do not run as root';

test('the documented commands give the documented output', { skip }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.master();

  await t.test('docs/start/tutorial.md', ({ name, signal }) => runPage(name, node, signal));

  await t.test(
    "the cache guides' example is sensitive to cache size, and a benchmark confirms that",
    async (example) => {
      using user = new FunctionUser(node);
      await user.ok('deploy', join(EXAMPLES, 'recommend'), '--max-slowdown', '1.05');
      assert.equal(await user.ok('invoke', 'recommend', '{"item": 7}'), '{"similar":[10395,17914,9705]}');
      await user.ok('benchmark', 'recommend', '--event', '{"item": 7}');
      const { json } = await node.get('/predictor/explain?function=recommend&input_size=0');
      if (missingTools() || json.cache.way_bytes > 2 * 1024 ** 2)
        return example.skip('needs valgrind, and a cache way that is much smaller than the index');
      assert.deepEqual([json.recommendation.verdict, json.recommendation.command], ['cache-matters', null]);
      assert.equal(json.cache_need.source, 'benchmark');
    },
  );

  // The README comes last, because its second node stays a member after it has stopped.
  await t.test('README.md', { timeout: 600_000 }, async ({ name, signal }) => {
    await runPage(name, node, signal, cluster.flags);
    using user = new FunctionUser(node);
    assert.equal(
      await user.ok('invoke', 'hello', '{"name": "Ada"}', '--tenant', 'acme'),
      '{"message":"Hello, Ada!"}',
    );
  });
});

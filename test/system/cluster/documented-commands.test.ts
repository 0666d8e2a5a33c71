/** Runs the shell blocks of the README and the tutorial. This installs packages from the Python registry. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingTools } from '../../support/c-programs.ts';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { runPage } from '../../support/documented-commands.ts';
import { FunctionUser } from '../../support/function-user.ts';

const skip = RUN_AS.length > 0 && 'builds do not run as root';

test('the documented commands give the documented output', { skip }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.master();

  for (const page of ['README.md', 'docs/start/tutorial.md'])
    await t.test(page, ({ signal }) => runPage(page, node, signal));

  await t.test(
    "the README's example is sensitive to cache size, and a benchmark confirms that",
    async (example) => {
      using user = new FunctionUser(node);
      await user.ok('benchmark', 'recommend', '--event', '{"item": 7}');
      const { json } = await node.get('/predictor/explain?function=recommend&input_size=0');
      if (missingTools() || json.cache.way_bytes > 2 * 1024 ** 2)
        return example.skip('needs valgrind, and a cache way that is much smaller than the index');
      assert.deepEqual([json.recommendation.verdict, json.recommendation.command], ['cache-matters', null]);
      assert.equal(json.cache_need.source, 'benchmark');
    },
  );
});

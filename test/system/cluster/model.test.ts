/** Training on real cache curves, and the distribution of its weights. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { scratch } from '../../support/builders/directories.ts';
import { compile, missingTools, PROGRAMS } from '../../support/c-programs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

test('a better model reaches every node, outlasts a crash, and can be rolled back', {
  skip: missingTools(),
}, async () => {
  using folder = scratch();
  await using cluster = await TestCluster.of(1, ['--llc-geometry', '16x128KiB']);
  const { first } = cluster;
  const api = new TenantCaller(first);
  const model = () => api.ok('GET', '/predictor/model');
  assert.match((await model()).sha256, /^[0-9a-f]{64}$/);
  for (const [index, name] of (['sweep', 'matrix', 'random', 'arithmetic'] as const).entries()) {
    const command = `./${name}`;
    const task_id = await first.upload(name, readFileSync(compile(PROGRAMS[name], folder.at())), { command });
    await api.ok('POST', '/controller/task/benchmark', {
      command,
      task_id,
      input_size: 60 + index,
      profiler: 'cachegrind',
    });
  }
  const begun = await api.request('POST', '/predictor/model/train');
  // Training may have started automatically after the fourth task.
  assert.ok([202, 409].includes(begun.status), JSON.stringify(begun.json));
  const trained = await eventually('an outcome', async () => {
    const view = await model();
    return view.training.running === null && view.training.last !== null && view;
  });
  const [candidate = assert.fail(trained.training.last)] = [...trained.versions, ...trained.dropped];
  assert.equal(candidate.after.loss < candidate.before.loss, trained.versions.length > 0);
  if (trained.versions.length === 0) return;
  const untilHeld = (version: number) =>
    eventually(`version ${version} on both nodes`, async () => {
      assert.partialDeepStrictEqual((await model()).nodes, Array(2).fill({ alive: true, version }));
      return true;
    });
  await cluster.join();
  await untilHeld(trained.current);
  await first.kill('SIGKILL');
  await first.start();
  await untilHeld(trained.current);
  assert.deepEqual((await model()).versions, trained.versions);
  await api.ok('POST', '/predictor/model/select', { version: 0 });
  await untilHeld(0);
});

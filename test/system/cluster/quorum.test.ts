import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SQUARES } from './programs.ts';

test('a three-node cluster acknowledges only what a majority has, and restarted nodes catch up', async (t) => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  const follower = await cluster.follower();

  await t.test(
    'a file that spans many flow-control windows goes through a follower to the disks of a majority',
    async () => {
      const content = Buffer.alloc(
        48 * 1024 * 1024,
        Uint8Array.from({ length: 251 }, (_, i) => i),
      );
      const sha256 = hash('sha256', content);
      await follower.upload('large.bin', content, { command: 'true' });
      // Check the copies without waiting, because they must be complete when the upload is acknowledged.
      const copies = cluster.nodes.map(({ dataDir }) => join(dataDir, 'blobs', sha256)).filter(existsSync);
      assert.ok(copies.length >= 2, `${copies.length} of 3 nodes have the file`);
      for (const path of copies) assert.equal(hash('sha256', readFileSync(path)), sha256, path);
      await cluster.untilStatesAreEqual();
    },
  );

  await t.test('the old master comes back as a follower and catches up', async () => {
    const request = {
      command: NODE,
      task_id: await follower.upload('squares.mjs', SQUARES),
      input_size: 100,
    };
    assert.equal((await follower.post('/controller/task/benchmark', request)).status, 200);
    const run = async () =>
      assert.equal((await (await cluster.master()).post('/controller/task/run', request)).status, 200);
    await run();
    await run();
    await master.kill('SIGKILL');
    await run();
    await master.start();
    const now = await cluster.master();
    assert.notEqual(now, master);
    await cluster.untilStatesAreEqual();
    const runs = await master.get('/runs?limit=1000');
    assert.ok(runs.json.runs.length >= 3);
  });

  await t.test(
    'without a majority there is no master: 503 with Retry-After, and nothing is accepted',
    async () => {
      const [last, ...others] = cluster.nodes;
      assert.ok(last);
      for (const node of others) await node.kill('SIGKILL');
      const refused = await eventually('503', async () => {
        const reply = await last.get('/tasks');
        return reply.status === 503 && reply;
      });
      assert.ok(Number(refused.headers.get('retry-after')) >= 1);
      assert.equal(refused.json.code, 'NO_MASTER');
      assert.equal((await last.get('/healthz')).json.master, null);
      await Promise.all(others.map((node) => node.start()));
      await cluster.master();
      await cluster.untilStatesAreEqual();
    },
  );
});

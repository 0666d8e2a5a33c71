import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { runOf, WAIT } from './steps.ts';

const TELLER = `console.log(require('node:fs').readFileSync(process.env.FSCHED_SECRETS_DIR + '/WORD'))`;

function keysOf({ dataDir }: SimulatedNode): string {
  const file = join(dataDir, 'cluster-key');
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).keys.join() : '';
}

test('secrets outlast a failover and a rotation, and neither a removed nor a worker-only member has the key', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, time } = cluster;
  await first.api.upload('teller', TELLER, { secrets: JSON.stringify({ WORD: btoa('hidden') }) });
  first.crash();
  const { api } = await cluster.master();
  const tell = async (more = {}) =>
    (await api.ok('POST', WAIT, { ...runOf('teller'), ...more })).result.stdout;
  assert.equal(await tell(), 'hidden\n');

  await first.start();
  const old = keysOf(await cluster.master());
  const joiner = await cluster.join();
  await time.until('the key on all members', () => cluster.nodes.every((node) => keysOf(node) === old));
  await api.ok('DELETE', `/cluster/workers/${joiner.id}`);
  await time.until('a new key', () => !keysOf(first).includes(old) && keysOf(joiner) === '');

  const tokenFile = join(cluster.world.root, 'worker-token');
  writeFileSync(tokenFile, (await api.ok('POST', '/tokens', { kind: 'join', role: 'worker' })).token);
  const worker = await cluster.join({ tokenFile, join: [first.meshTarget], label: ['guest'] });
  assert.equal(await tell({ requires: ['guest'] }), 'hidden\n');
  assert.equal(keysOf(worker), '');
});

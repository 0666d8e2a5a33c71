/** The volumes of one function come back from one backup, at one moment, and old files serve only on request. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { API_PORT } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { untilHas } from './steps.ts';

const ACCESS = { address: 's3:https://s3.test/backups', password: 'a long enough password' };
const PLAN = {
  repository: ACCESS.address,
  password: ACCESS.password,
  access_key_id: 'id',
  secret_access_key: 'key',
};
/** Writes the event's note to both volumes, and returns what they have. */
const SHOP = `const fs = require('node:fs');
const paths = ['/db/note', '/uploads/note'];
exports.handler = ({ note }) => {
  if (note) for (const path of paths) fs.writeFileSync(path, note);
  return paths.map((path) => String(fs.readFileSync(path))).join();
};`;
const RESTORE = '/volumes/db/restore';

const call = ({ api }: SimulatedNode, note?: string): Promise<string> =>
  api.ok('POST', '/functions/shop/invoke', { note });

/** Leaves "old" in the backup, and "new" in the volumes. */
async function setUp({ first }: SimulatedCluster): Promise<void> {
  await first.api.deploy('shop', SHOP, { volumes: ['db:/db', 'uploads:/uploads'] });
  await call(first, 'old');
  await first.api.ok('PUT', '/backups/plan', PLAN);
  await untilHas(first, '/backups/plan', { state: 'waiting' });
  await call(first, 'new');
}

test("a restore replaces all of a function's volumes, and no call sees a mix", async () => {
  using cluster = await SimulatedCluster.of(2);
  const { first } = cluster;
  await setUp(cluster);
  assert.match((await first.api.request('POST', RESTORE, {})).json.message, /db.*uploads/);
  const seen = new Set<string>();
  const restoring = first.api.ok('POST', RESTORE, { force: true });
  let isDone = false;
  void restoring.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    seen.add(await call(first));
    await cluster.time.pass(5);
  }
  assert.deepEqual([...seen.add(await call(first))], ['new,new', 'old,old']);
  assert.deepEqual((await restoring).restored_with, ['uploads']);
});

test('a restore that names its target replaces only that volume', async () => {
  using cluster = await SimulatedCluster.of(1);
  await setUp(cluster);
  await cluster.first.api.ok('POST', RESTORE, { force: true, as: 'db' });
  assert.equal(await call(cluster.first), 'old,new');
});

for (const fault of ['the loss of the master', 'the loss of the client'])
  test(`${fault} while the second volume is being restored changes neither`, async () => {
    using cluster = await SimulatedCluster.of(3);
    await setUp(cluster);
    const master = await cluster.master();
    const follower = await cluster.follower();
    const { stateStore } = master.parts;
    const socket = master.connect(API_PORT).on('error', () => undefined);
    const staged = () => stateStore.volumes.all().filter(({ state }) => state === 'creating');
    let hasFailed = false;
    const stop = stateStore.onApplied(() => {
      if (hasFailed || staged().length < 2) return;
      hasFailed = true;
      cluster.time.after(0, () => (fault.endsWith('master') ? master.crash() : socket.resetAndDestroy()));
    });
    const head = `host: ${master.address}:${API_PORT}\r\nauthorization: Bearer ${master.apiToken}`;
    socket.write(
      `POST ${RESTORE} HTTP/1.1\r\n${head}\r\ncontent-type: application/json\r\ncontent-length: 14\r\n\r\n{"force":true}`,
    );
    await cluster.time.until('the fault', () => hasFailed);
    stop();
    await cluster.time.pass(10_000);
    if (fault.endsWith('master')) await master.start();
    await cluster.time.until(
      'the clean-up',
      () => follower.parts.stateStore.volumes.all().length === 2,
      120_000,
    );
    assert.equal(await cluster.time.until('a call', () => call(follower), 120_000), 'new,new');
  });

test('a volume that went back in time is neither read nor written until that is accepted', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  await setUp(cluster);
  const volume = () => first.parts.stateStore.volumes.named({ tenant: 'default', name: 'db' });
  await time.until('a mark', () => volume()?.mark);
  const path = `${first.dataDir}/volumes/${volume()?.id}/mark`;
  await first.stop();
  writeFileSync(path, '1');
  await first.start();
  await untilHas(first, '/volumes', { volumes: [{ name: 'db', status: 'went-back' }] });
  assert.notEqual((await first.api.request('POST', '/functions/shop/invoke', { note: 'fork' })).status, 200);
  await untilHas(first, '/functions', { functions: [{ health: 'failing' }] });
  await first.api.ok('POST', '/volumes/db/accept');
  assert.equal(await time.until('a call', () => call(first), 120_000), 'new,new');
});

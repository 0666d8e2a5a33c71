/** Tests that this build serves the data that real daemons of earlier commits wrote (see compat/record.ts). */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { OWN_ARCHITECTURE } from '../../../node/code/images/start.ts';
import { startAny } from '../../release/compat/any-daemon.ts';
import { assertBackground } from '../../release/compat/background.ts';
import { type Fixture, unpack } from '../../release/compat/fixture.ts';
import { callImage, callServices, readServices, serviceFlags } from '../../release/compat/services.ts';
import { assertVolumes } from '../../release/compat/volumes.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { useDummyKeys } from '../../support/dummy-aws-keys.ts';
import { MockS3 } from '../../support/mock-s3.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const FORMATS = {
  '83533c5': 'first release: log store 1, JSON commands and identity',
  '793ead0': 'log commands 1',
  deaa806: 'cluster identity 1',
  '5f27f5b': 'log store 2',
  abb8b58: 'log commands 2',
  ebdd503: 'cluster identity 2',
  df8b843: 'cluster key 1',
  '22e38c2': 'log store 3, snapshot 1',
  '6155459': 'second release',
  b2ef38a6: 'third release, with a resident instance',
};
/** Text fields that are generated on each read instead of being stored. */
const RENDERED = ['basis', 'ways_reason'];
const WITH_SECRET = ['df8b843', '6155459', 'b2ef38a6'];
const WITH_HANDLER = ['b2ef38a6'];

async function submit(node: DaemonProcess, size: number) {
  const body = { function_name: 'sample', parameters: { input_size: size } };
  return (await node.post('/submit?wait=120', body, { 'idempotency-key': `size-${size}` })).json;
}

async function assertServes(node: DaemonProcess, { responses }: Fixture): Promise<void> {
  const stored = JSON.parse(JSON.stringify(responses), (key, value) =>
    RENDERED.includes(key) ? undefined : value,
  );
  for (const [path, response] of Object.entries(stored))
    assert.partialDeepStrictEqual((await node.get(path)).json, response);
  assert.ok(`/runs/${(await submit(node, 7)).run_id}` in responses, 'the idempotency key is remembered');
  const { mode, result } = await submit(node, 8);
  assert.deepEqual([mode, result.stdout], ['ASSISTED', 'größe 8\n']);
}

for (const [commit, formats] of Object.entries(FORMATS)) {
  test(`this build serves a data directory of ${commit} (${formats})`, async () => {
    using fixture = unpack(commit);
    await using node = await startAny(BUNDLE, fixture.dataDir, ['--listen', fixture.listen]);
    assert.equal(node.peer, fixture.peer);
    assert.equal((await node.get('/cluster')).json.cluster_id, fixture.clusterId);
    await assertServes(node, fixture);
    if (WITH_SECRET.includes(commit)) assert.equal((await submit(node, 3)).result.stdout, 'sealed');
    if (!WITH_HANDLER.includes(commit)) return;
    assert.equal((await node.post('/functions/double/invoke', { n: 21 })).json, 42);
    assert.equal((await node.get('/functions/double')).json.deployment.runtime_revision, 1);
  });
}

for (const commit of [
  '52570b05',
  '617ceed5',
  '4082e716',
  '98d3eb2c',
  '580e13bd',
  '92d7a418',
  'b9bed238',
  '529fe7c9',
  '9f609e71',
])
  test(`the functions that ${commit} has stored in an S3 store return what they returned in that version`, async (t) => {
    using fixture = unpack(commit);
    const recorded = fixture.services ?? assert.fail();
    useDummyKeys(t);
    using bucket = await MockS3.start();
    for (const [key, content] of Object.entries(recorded.objects))
      bucket.objects.set(key, Buffer.from(content, 'base64'));
    await using node = await startAny(BUNDLE, fixture.dataDir, [
      '--listen',
      fixture.listen,
      ...serviceFlags(bucket),
    ]);
    await assertServes(node, fixture);
    assert.equal((await submit(node, 3)).result.stdout, 'sealed');
    assert.partialDeepStrictEqual(await readServices(node), recorded.state);
    assert.deepEqual(await callServices(node), recorded.results);
    if (fixture.background) await assertBackground(node, fixture.background);
    if (fixture.hasVolumes) await assertVolumes(t, node);
    const skip =
      NO_SERVER_SANDBOX || (OWN_ARCHITECTURE !== recorded.architecture && 'the image is for another CPU');
    await t.test('and so does its image', { skip }, async () =>
      assert.equal(await callImage(node), recorded.imageOutput),
    );
  });

for (const name of ['108c8d9', '529fe7c9-backup'])
  test(`this build restores and serves a format 1 backup of ${name}`, async () => {
    using fixture = unpack(name);
    const restored = `${fixture.dataDir}-restored`;
    const backup = join(fixture.dataDir, 'backup');
    execFileSync(process.execPath, [BUNDLE, 'restore', backup, '--data-dir', restored]);
    const key = join(fixture.dataDir, 'cluster-key');
    if (existsSync(key)) copyFileSync(key, join(restored, 'cluster-key.saved'));
    await using node = await startAny(BUNDLE, restored, ['--listen', fixture.listen]);
    await assertServes(node, fixture);
  });

test('the node that created a cluster does not create a second cluster after its log is removed', async () => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  const { peer } = node;
  const remove = (name: string) => rm(join(node.dataDir, name), { recursive: true });
  await node.kill('SIGTERM');
  await remove('log');
  await assert.rejects(node.start(), /damaged/);
  // The failed startup left an empty log behind.
  await remove('log.mark');
  await assert.rejects(node.start(), /second cluster/);
  for (const name of ['log', 'log.mark', 'missing-log']) await remove(name);
  await assert.rejects(node.start(), /second cluster.*second cluster/s);
  await remove('peer-key');
  assert.notEqual((await node.start()).peer, peer);
});

import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { createRun } from '../../../../node/cluster/state/run-lifecycle.ts';
import { StateStore } from '../../../../node/cluster/state/state-store.ts';
import { FileService } from '../../../../node/master/files/file-service.ts';
import { OutputIntake } from '../../../../node/master/files/output-intake.ts';
import { beginMigration, DEFAULT_STORAGE } from '../../../../protocols/schema/blob-storage.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { UPLOAD_RETENTION_MS } from '../../../../protocols/schema/files.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../protocols/schema/tenant.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { memoryArchive } from '../../../support/memory-archive.ts';
import { assignment, finish, spec, stateAtLevel } from '../cluster/state/fixtures.ts';

const blob = (digit: number) => ({ sha256: String(digit).repeat(64), size: 60 });

function setUp(level = 2) {
  const { stateStore, apply } = stateAtLevel(level);
  apply({
    type: 'tenant-put',
    tenant: { name: 'small', weight: 1, createdAtMs: 0, limits: { ...NO_LIMITS, storedBytes: 100 } },
  });
  const cluster = { hasQuorum: true, uploads: 0 };
  const dependencies = {
    ...memoryArchive(stateStore),
    stateStore,
    clock: new FakeClock(),
    statusCache: { get: () => undefined },
    ensureBlob: async () => false,
    mesh: { fetchBlob: () => assert.fail() },
    blobStore: {
      ingest: async () => succeed(blob(++cluster.uploads)),
      open: async () => ({ size: 60, content: Readable.from([]) }),
    },
    replicate: async () =>
      cluster.hasQuorum ? succeed(undefined) : fail({ code: 'UNAVAILABLE', message: 'no quorum' } as const),
    propose: async (command: Command) => succeed(apply(command)),
  };
  const files = new FileService({ maxFileBytes: 1000 }, dependencies);
  const intake = new OutputIntake({ maxFileBytes: 1000 }, { ...dependencies, files });
  const upload = async (tenant: string) => {
    const answer = await files.upload(tenant, Readable.from([]));
    return answer.ok ? 'ok' : answer.error.code;
  };
  return { ...dependencies, apply, cluster, files, intake, upload };
}

test('an upload needs a quorum, and concurrent uploads share the quota', async () => {
  const { upload, cluster, stateStore } = setUp();
  cluster.hasQuorum = false;
  assert.deepEqual([await upload('small'), stateStore.files.all()], ['UNAVAILABLE', []]);
  cluster.hasQuorum = true;
  assert.deepEqual(await Promise.all([upload('small'), upload('small')]), ['ok', 'TOO_LARGE']);
});

test('an expired upload is retained for the run that uses it, and run outputs survive a snapshot', async () => {
  const { upload, files, stateStore, apply, clock } = setUp();
  const retained = (from: StateStore) =>
    [...from.blobs()]
      .map(({ sha256 }) => sha256[0])
      .sort()
      .join('');
  files.start();
  await upload('default');
  apply({
    type: 'run-create',
    spec: spec('r', { inputs: [{ name: 'in', ...blob(1) }], outputs: ['out'] }),
    assignment: assignment(),
  });
  clock.advance(UPLOAD_RETENTION_MS);
  assert.equal(stateStore.files.all().length, 1);
  clock.advance(600_000);
  assert.deepEqual([stateStore.files.all(), retained(stateStore)], [[], '1a']);

  await upload('default');
  apply(finish('r', 1, 1, { files: [{ name: 'out', ...blob(3) }], value: blob(4) }));
  const copy = new StateStore();
  const restoring = copy.restore();
  for (const chunk of stateStore.snapshot()) restoring.take(chunk);
  restoring.finish();
  assert.deepEqual([retained(copy), copy.fingerprint()], ['234a', stateStore.fingerprint()]);
});

test("a run's outputs must be declared and stored at a quorum, and a lasting failure ends the run", async () => {
  const { intake, cluster, clock } = setUp();
  const run = createRun(spec('r', { outputs: ['out'] }), assignment());
  const take = async (changes = {}) => {
    const taken = await intake.take(run, 'a', { files: [{ name: 'out/a', ...blob(1), ...changes }] });
    if (taken.ok) return 'ok';
    return taken.error.isFinal ? 'fail' : 'retry';
  };
  assert.deepEqual(
    [await take(), await take({ name: 'outside' }), await take({ size: 1001 }), await take({ size: 1 })],
    ['ok', 'fail', 'fail', 'retry'],
  );
  cluster.hasQuorum = false;
  assert.equal(await take(), 'retry');
  clock.advance(120_000);
  assert.equal(await take(), 'fail');
});

test("the transfer of a run's outputs is retried for as long as the bucket is down", async () => {
  const { intake, cluster, clock, apply } = setUp(4);
  const bucket = { url: 's3://files', endpoint: null, region: null, namespace: 'a' };
  assert.ok(apply({ type: 'blob-storage-set', storage: beginMigration(DEFAULT_STORAGE, bucket) }).ok);
  const run = createRun(spec('r', { outputs: ['out'] }), assignment());
  cluster.hasQuorum = false;
  for (let day = 0; day < 2; day++, clock.advance(86_400_000)) {
    const taken = await intake.take(run, 'a', { files: [{ name: 'out', ...blob(1) }] });
    assert.equal(taken.ok || taken.error.isFinal, false);
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listRuns } from '../../../../../../node/api/service/run-list.ts';
import type { RunFilter } from '../../../../../../node/api/service/run-page.ts';
import { resultBlobs } from '../../../../../../node/cluster/state/blobs.ts';
import { hashOf } from '../../../../../../node/cluster/state/hash-list.ts';
import { UNREFERENCED_MS } from '../../../../../../node/cluster/store/blobs/backend.ts';
import { PushIntake } from '../../../../../../node/cluster/store/blobs/push-intake.ts';
import { storedBytes } from '../../../../../../node/master/access/storage-quota.ts';
import { resolveKey } from '../../../../../../node/master/runs/idempotency-keys.ts';
import { ArchiveUnavailableError } from '../../../../../../protocols/schema/archive.ts';
import { fail, succeed } from '../../../../../../protocols/schema/outcome.ts';
import { resultOf } from '../../../../../support/builders/entities.ts';
import { memoryArchive } from '../../../../../support/memory-archive.ts';
import { quorumSync } from '../../../../../support/quorum-sync.ts';
import { silentLogger } from '../../../../../support/silent-logger.ts';
import { TASK } from '../../state/fixtures.ts';
import { blobOutput, setUp, throughSnapshot } from './rig.ts';

const FILE = { name: 'out', sha256: 'f'.repeat(64), size: 700 };

test('run records, pages, filters and totals are unchanged by archiving and by a snapshot', async () => {
  const rig = setUp({ runsInMemory: 100 });
  const ids = Array.from({ length: 1200 }, (_, index) => `r${index}`);
  for (const [index, id] of ids.entries()) rig.start(id, { tenant: index % 9 ? 'acme.web' : 'other' });
  // Runs finish in another order than they were created in, and some never do.
  for (let step = 0; step < 1150; step += 1) rig.end(`r${(step * 7) % 1200}`, {}, { exitStatus: step % 3 });
  const read = async (source: Parameters<typeof listRuns>[1]) => {
    const pages = [];
    for (const own of [
      {},
      { state: 'failed' },
      { within: 'acme' },
      { within: 'other' },
      { taskId: 'none' },
    ] as const) {
      let after: RunFilter['after'] = null;
      do {
        const page = await listRuns(
          { state: null, taskId: null, within: null, limit: 100, ...own, after },
          source,
        );
        pages.push({ ...page, runs: page.runs.map(({ spec }) => spec.id).join() });
        after = page.next;
      } while (after !== null);
    }
    return [pages, await source.history.findMany([...ids, 'never'])];
  };
  const before = await read(rig);
  await rig.tick();
  assert.ok(rig.stateStore.finishedSize.count <= 100);
  assert.equal(rig.stateStore.archive.runCount + rig.stateStore.finishedSize.count, 1150);
  const stateStore = throughSnapshot(rig.stateStore);
  assert.deepEqual(await read({ stateStore, ...memoryArchive(stateStore, rig.blobs) }), before);
});

test('the archive distinguishes run ids that have the same hash', async () => {
  const { end, tick, history } = setUp();
  const first = 'r50007';
  const second = 'r102831';
  assert.equal(hashOf(first), hashOf(second));
  end(first);
  await tick();
  assert.deepEqual(await history.find(second), { status: 'unknown' });
});

test('an unreadable archive segment is an error, and never frees an idempotency key', async () => {
  const { end, tick, history, blobs } = setUp();
  end('a', { idempotencyKey: 'k' });
  await tick();
  const saved = new Map(blobs);
  blobs.clear();
  const holder = async (key: string) => {
    const answer = await resolveKey(history, key, { namespace: null, owns: () => true });
    return answer.ok ? answer.value.run?.spec.id : answer.error.code;
  };
  await assert.rejects(history.find('a'), ArchiveUnavailableError);
  assert.deepEqual([await holder('k'), await holder('new')], ['UNAVAILABLE', undefined]);
  for (const entry of saved) blobs.set(...entry);
  assert.equal(await holder('k'), 'a');
});

test('if a segment cannot be replicated, its runs stay in memory and the archiver applies backpressure', async () => {
  const { end, tick, hooks, archiver, stateStore } = setUp({ runsInMemory: 1 });
  hooks.replicate = async () => fail({ code: 'UNAVAILABLE', message: 'disk full' });
  for (const id of 'abcdefghij') end(id);
  await tick();
  assert.deepEqual([stateStore.finishedSize.count, archiver.backpressure], [10, null]);
  end('k');
  assert.match(archiver.backpressure ?? '', /cannot be archived: disk full/);
  hooks.replicate = async () => succeed(undefined);
  await tick();
  assert.deepEqual([stateStore.archive.runCount, archiver.healthWarning], [11, null]);
});

test('a late result that arrives while its run is being archived is kept', async () => {
  const { start, apply, tick, hooks, history, stateStore } = setUp();
  start('a');
  apply({ type: 'run-cancel', runId: 'a', atMs: 0 });
  hooks.beforeApply = () =>
    apply({ type: 'run-result', runId: 'a', term: 1, attempt: 1, result: resultOf({ exitStatus: 143 }) });
  await tick(60_000);
  await tick();
  assert.equal(stateStore.run('a'), undefined);
  assert.equal((await history.run('a'))?.result?.exitStatus, 143);
});

test('the output files of archived runs count towards the storage quota until they are deleted', async () => {
  const { end, tick, writer, history, stateStore } = setUp();
  end('a', { outputs: ['out'] }, { files: [FILE] });
  end('b');
  await tick();
  assert.equal(storedBytes(stateStore, 'default'), TASK.size + FILE.size);
  assert.ok((await writer.deleteOutputs('a')).ok);
  assert.equal(storedBytes(stateStore, 'default'), TASK.size);
  assert.deepEqual([(await history.run('a'))?.filesDeleted, stateStore.archive.runCount], [true, 2]);
});

test('garbage collection keeps the blobs of archived runs until they expire', async () => {
  const { end, tick, stateStore, blobs, blobStore, clock, options } = setUp();
  const stdout = blobOutput('1', 20_000);
  const garbage = '2'.repeat(64);
  for (const sha256 of [stdout.sha256, FILE.sha256, garbage]) blobs.set(sha256, new Uint8Array());
  end('a', { outputs: ['out'] }, { stdout, files: [FILE] });
  await tick(2 * UNREFERENCED_MS);
  let isReadable = false;
  const has = async (sha256: string) => isReadable && blobs.has(sha256);
  const list = async () => Array.from(blobs.keys(), (sha256) => ({ sha256, size: 0, usedAtMs: 0 }));
  const blobSync = quorumSync(
    { maxBytes: 1 },
    {
      self: 'self',
      stateStore,
      clock,
      logger: silentLogger,
      caughtUp: () => true,
      blobStore: { ...blobStore, has, looksWhole: has, list, remove: async (sha256) => blobs.delete(sha256) },
      mesh: { peers: () => [], fetchBlob: () => assert.fail('there are no peers') },
      configuration: () => ({ voters: ['self'], learners: [] }),
    },
  );
  await assert.rejects(blobSync.collect(), ArchiveUnavailableError);
  isReadable = true;
  await blobSync.collect();
  assert.deepEqual([blobs.size, blobs.has(garbage)], [3, false]);
  options.keepRunsFor = 60_000;
  await tick();
  await blobSync.collect();
  assert.equal(blobs.size, 0);
});

test('outputs of archived runs do not count against the limit on uncommitted blobs', async () => {
  const { end, stateStore, clock } = setUp();
  const gate = new PushIntake(
    { maxBytes: 100 },
    { blobSync: { named: () => new Set() }, isMaster: async () => true, clock },
  );
  stateStore.onApplied((command) => gate.committed(resultBlobs(command)));
  for (const digit of '123456') {
    const stdout = blobOutput(digit, 100);
    assert.equal(await gate.refuse('master', stdout.sha256, 100), null);
    gate.settle(stdout.sha256, true);
    end(digit, {}, { stdout });
  }
});

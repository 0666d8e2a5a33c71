/** One node's blob storage on a real directory, a bucket in memory and a fake clock. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type { TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { BlobCache } from '../../../../../node/cluster/store/blobs/blob-cache.ts';
import { BlobStore } from '../../../../../node/cluster/store/blobs/blob-store.ts';
import { BlobSync } from '../../../../../node/cluster/store/blobs/blob-sync.ts';
import { Buckets } from '../../../../../node/cluster/store/blobs/buckets.ts';
import { PendingOutputs } from '../../../../../node/cluster/store/blobs/pending-outputs.ts';
import { QuorumBackend } from '../../../../../node/cluster/store/blobs/quorum-backend.ts';
import { S3Backend } from '../../../../../node/cluster/store/blobs/s3-backend.ts';
import { BlobService } from '../../../../../node/master/files/blob-service.ts';
import { QUORUM, settingOf } from '../../../../../protocols/schema/blob-storage.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { MemoryBucket } from '../../../../support/memory-bucket.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask, TASK } from '../state/fixtures.ts';

export const URL = 's3://bucket/prefix';

export async function bucketNode(t: TestContext, { level = 4, remote = new MemoryBucket() } = {}) {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'task-delete', taskId: TASK.id });
  apply({ type: 'feature-level', level, members: [] });
  const clock = new FakeClock();
  const ports = { clock, random: systemRandom, logger: silentLogger };
  const directory = await mkdtemp(join(tmpdir(), 'fsched-blobs-'));
  const blobStore = new BlobStore({ directory }, ports);
  const options = {
    blobStore: null as string | null,
    blobStoreEndpoint: null as string | null,
    blobStoreRegion: null,
    blobCacheBytes: 100,
  };
  /** The other voters and their `--blob-store` settings. These voters are never connected. */
  const others = new Map<string, string | undefined>();
  const flags = { caughtUp: true, isDiskShort: false };
  const base = {
    ...ports,
    stateStore,
    blobStore,
    self: 'node-a',
    caughtUp: () => flags.caughtUp,
    isDiskShort: () => flags.isDiskShort,
    configuration: () => ({ voters: ['node-a', ...others.keys()], learners: [] }),
  };
  const unreachable = async () => fail({ code: 'UNREACHABLE', message: 'down' } as const);
  const mesh = { peers: () => [], pushBlob: unreachable, fetchBlob: unreachable };
  const quorum = new QuorumBackend({ maxBytes: 1000 }, { ...base, mesh });
  const connect = async ({ endpoint }: { endpoint: string | null }) =>
    endpoint === 'http://wrong' ? new MemoryBucket() : remote;
  const buckets = new Buckets(options, { ...base, connect });
  const pending = new PendingOutputs(base);
  const parts = { ...base, quorum, buckets, held: () => pending.held() };
  const blobSync = new BlobSync(parts);
  const bucket = () => buckets.current() ?? assert.fail('the cluster uses no bucket');
  const services: BlobService[] = [];
  t.after(async () => {
    for (const service of services) service.stop();
    await rm(directory, { recursive: true, force: true });
  });

  const node = {
    stateStore,
    apply,
    clock,
    remote,
    blobStore,
    options,
    others,
    flags,
    buckets,
    bucket,
    pending,
    blobSync,
    cache: new BlobCache(options, parts),
    backend: (term: number) => new S3Backend({ term }, { ...base, bucket, counters: buckets.counters }),
    /** Starts the master of a term. */
    master(term: number): BlobService {
      const service = new BlobService(options, {
        ...parts,
        blobSync,
        term,
        statusCache: {
          get: (id) => ({
            notice: { blobStore: others.get(id) } as CapacityNotice,
            heardAtMs: 0,
            receivedAtMs: 0,
            aheadMs: 0,
          }),
        },
        propose: async (command: Command) => succeed(apply(command)),
      });
      services.push(service);
      service.start();
      return service;
    },
    /** Makes a new namespace the cluster's store, without a migration. */
    async useBucket(): Promise<void> {
      const created = await buckets.create(URL);
      assert.ok(created.ok);
      const storage = { revision: 1, current: created.value, sources: [], retired: [] };
      assert.ok(apply({ type: 'blob-storage-set', storage }).ok);
    },
    async store(content: string): Promise<string> {
      const stored = await blobStore.ingest(Readable.from([Buffer.from(content)]), 1000);
      assert.ok(stored.ok);
      const now = new Date(clock.nowMs());
      await utimes(join(directory, stored.value.sha256), now, now);
      return stored.value.sha256;
    },
    /** Commits a reference to a blob. */
    refer(sha256: string, size: number): void {
      assert.ok(apply({ type: 'file-put', file: { tenant: 'default', sha256, size, uploadedAtMs: 1 } }).ok);
    },
    isSettledOn(setting = QUORUM): boolean {
      const { current, sources } = stateStore.blobStorage;
      return settingOf(current) === setting && sources.length === 0;
    },
    /** Advances the clock slowly, so that real disk operations finish in between. */
    async until(isDone: () => unknown): Promise<void> {
      for (const untilMs = Date.now() + 60_000; !isDone(); await nextTurn()) {
        assert.ok(Date.now() < untilMs, `timed out: ${isDone}`);
        clock.advance(5);
      }
    },
  };
  return node;
}

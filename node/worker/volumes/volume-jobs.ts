/** Carries out the master's requests for this node's volumes. See `VolumeRequest`. */
import { constants, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import {
  ARCHIVE_CHUNK_BYTES,
  type Volume,
  type VolumeRequest,
  type VolumeResult,
  type VolumeUsage,
} from '../../../protocols/schema/volume.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { collectBuffers } from '../../base/os/collect-buffers.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import type { NodeVolumes } from './node-volumes.ts';
import { hasSeedMarker } from './seed-marker.ts';
import { type SnapshotPart, snapshotBytes, takeSnapshot } from './snapshot.ts';
import { fileOwner } from './storage.ts';
import { ARCHIVE, FLUSHED_BYTES } from './tool-scripts.ts';
import { maxArchiveBytes, type RunTool } from './tools.ts';
import type { VolumeStore } from './volume-store.ts';

const ANSWER_WITHIN_MS = 2000;
/** A job ends this long after its last request: while a step may be holding the volume, and between steps. */
const ABANDONED_MS = { working: 15_000, idle: 300_000 };
const { O_WRONLY, O_RDONLY, O_CREAT, O_NOFOLLOW } = constants;

export interface VolumeJobsDependencies {
  readonly store: Omit<
    VolumeStore,
    'directory' | 'ids' | 'start' | 'stop' | 'close' | 'survey' | `${string}Mark`
  >;
  readonly volumes: Pick<NodeVolumes, 'exclusively' | 'whileFrozen'>;
  readonly runTool: RunTool;
  /** The free space above the node's reserve. */
  readonly spareBytes: () => Promise<number>;
  /** The volumes on this node's disk. */
  readonly stored: () => readonly Volume[];
  /** Whether this node's copy of the state no longer gives the volume to processes. */
  readonly isDeleted: (volume: Volume) => boolean;
  readonly clock: Clock;
}

interface Job {
  readonly id: string;
  /** The ids of the volumes that it has worked on. */
  readonly volumeIds: Set<string>;
  readonly stop: AbortController;
  step?: { readonly key: string; readonly answer: Promise<ControlResponse> };
  /** Where its archives are, by volume id. */
  readonly directories: Map<string, string>;
  expiry?: Cancel;
}

export class VolumeJobs {
  readonly #deps: VolumeJobsDependencies;
  readonly #jobs = new Map<string, Job>();
  readonly #allocating = new TenantMutex();
  /** By volume id. Growing gives up the loop device that a snapshot reads, and another volume could get it. */
  readonly #copying = new KeyedMutex<string>();
  /** The space that steps in progress may still take. */
  #reservedBytes = 0;

  constructor(dependencies: VolumeJobsDependencies) {
    this.#deps = dependencies;
  }

  async answer(request: VolumeRequest): Promise<ControlResponse> {
    const { clock } = this.#deps;
    const { job: id, volume, step } = request;
    if (step.type === 'close') return this.#end(id).then(() => ({ type: 'volume' }));
    collectBuffers();
    const job: Job = this.#jobs.get(id) ?? {
      id,
      volumeIds: new Set(),
      stop: new AbortController(),
      directories: new Map(),
    };
    this.#jobs.set(id, job);
    job.expiry?.();
    const key = `${step.type} ${volume.id} ${'offset' in step && step.offset}`;
    if (job.step?.key !== key) {
      const answer = this.#carryOut(job, request).then(
        (result): ControlResponse => ({ type: 'volume', ...result }),
        (error: unknown): ControlResponse => ({ type: 'refused', code: 'VOLUME', message: messageOf(error) }),
      );
      job.step = { key, answer };
    }
    const answered = new AbortController();
    const answer = await Promise.race([job.step.answer, pause(clock, ANSWER_WITHIN_MS, answered.signal)]);
    answered.abort();
    job.expiry?.();
    if (this.#jobs.has(id))
      job.expiry = clock.after(ABANDONED_MS[answer ? 'idle' : 'working'], () => void this.#end(id));
    return answer ?? { type: 'volume-busy' };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#jobs.keys()].map((id) => this.#end(id)));
  }

  async #end(id: string): Promise<void> {
    const job = this.#jobs.get(id);
    this.#jobs.delete(id);
    job?.expiry?.();
    job?.stop.abort();
    await job?.step?.answer;
    for (const directory of job?.directories.values() ?? [])
      await removeTree(directory).catch(() => undefined);
  }

  async #carryOut(job: Job, { volume, step }: VolumeRequest): Promise<VolumeResult> {
    const { store, volumes, runTool } = this.#deps;
    const kill = job.stop.signal;
    const group = [volume, ...((step.type === 'snapshot' && step.others) || [])];
    for (const { id } of group) job.volumeIds.add(id);
    if (step.type === 'pack' || step.type === 'snapshot' || (step.type === 'write' && step.offset === 0))
      for (const [at, { id }] of group.entries())
        job.directories.set(id, await store.makeTemporary(at === 0 ? job.id : `${job.id}-${at}`));
    switch (step.type) {
      case 'create':
        await this.#allocating.take(volume.tenant, async () => {
          using _space = await this.#reserve(volume.sizeBytes, await this.#promisedBesides(volume));
          await store.create(volume);
        });
        return {};
      case 'grow':
        await this.#copying.take(volume.id, () =>
          volumes.exclusively(volume, kill, async () => {
            using _space = await this.#reserve(volume.sizeBytes, await this.#promisedBesides(volume));
            await store.grow(volume, (from, to) => runTool('copy', { volume, from, to, kill }));
          }),
        );
        return {};
      case 'remove':
        return this.#remove(job, volume);
      case 'pack':
        return this.#pack(job, volume);
      case 'snapshot':
        return this.#whileCopying(
          group.map(({ id }) => id),
          () => this.#snapshot(job, group),
        );
      case 'read': {
        await using file = await open(archiveOf(job, volume), O_RDONLY | O_NOFOLLOW);
        const { buffer, bytesRead } = await file.read(Buffer.alloc(ARCHIVE_CHUNK_BYTES), {
          position: step.offset,
        });
        return { chunk: buffer.subarray(0, bytesRead) };
      }
      case 'write':
        return this.#write(job, volume, step.offset, step.chunk);
      case 'unpack':
        return this.#unpack(job, volume);
      default:
        return { usage: await this.#usage(volume) };
    }
  }

  /** Takes the locks in the order of the ids, so that two jobs never wait for each other. */
  #whileCopying<T>(ids: readonly string[], work: () => Promise<T>): Promise<T> {
    const [first, ...rest] = ids.toSorted();
    return first === undefined ? work() : this.#copying.take(first, () => this.#whileCopying(rest, work));
  }

  /** A directory takes its space only as it fills, so the rest of its size still looks free. */
  async #promisedBesides({ id, sizeBytes }: Volume): Promise<number> {
    const { store, stored, spareBytes } = this.#deps;
    const others = stored().filter((each) => each.id !== id && !store.isImage(each));
    // Their usage takes a walk of all their files, and matters only if the disk lacks room for their whole sizes.
    const mostBytes = others.reduce((sum, each) => sum + each.sizeBytes, 0);
    if (sizeBytes + mostBytes <= (await spareBytes()) - this.#reservedBytes) return mostBytes;
    let bytes = 0;
    for (const other of others) {
      const usage = await this.#usage(other).catch(() => null);
      bytes += Math.max(0, other.sizeBytes - (usage?.usedBytes ?? 0));
    }
    return bytes;
  }

  async #usage(volume: Volume): Promise<VolumeUsage> {
    return (await this.#deps.store.open(volume)).usage(volume.sizeBytes);
  }

  async #reserve(bytes: number, promisedBytes = 0): Promise<Disposable> {
    const spare = (await this.#deps.spareBytes()) - promisedBytes - this.#reservedBytes;
    if (bytes > spare)
      throw new Error(
        `that needs ${formatBytes(bytes)}, but the disk has ${formatBytes(Math.max(0, spare))} to spare`,
      );
    this.#reservedBytes += bytes;
    return {
      [Symbol.dispose]: () => {
        this.#reservedBytes -= bytes;
      },
    };
  }

  async #remove({ stop }: Job, volume: Volume): Promise<VolumeResult> {
    const { store, volumes, isDeleted, clock } = this.#deps;
    while (!isDeleted(volume)) {
      stop.signal.throwIfAborted();
      await pause(clock, 50, stop.signal);
    }
    for (const [id, other] of this.#jobs)
      if (other.volumeIds.has(volume.id) && other.stop !== stop) await this.#end(id);
    // A failed import had no users, so those of its namesake continue.
    if (store.wasUsed(volume)) await volumes.exclusively(volume, stop.signal, async () => undefined);
    await store.remove(volume);
    return {};
  }

  /** The archive is completed on disk first, so that a slow download does not keep the function stopped. */
  async #pack(job: Job, wanted: Volume): Promise<VolumeResult> {
    const { store, volumes, runTool } = this.#deps;
    const { volume, directory: to, usedBytes } = await this.#measure(job, wanted);
    const kill = job.stop.signal;
    using _space = await this.#reserve(usedBytes);
    await volumes.exclusively(volume, kill, async () => {
      const tool = (await store.awaitsSeed(volume)) ? 'packUnseeded' : 'pack';
      await runTool(tool, { volume, from: (await store.open(volume)).source, to, kill });
    });
    return { archiveBytes: (await stat(archiveOf(job, volume))).size };
  }

  /** Makes the same archives as `#pack`. */
  async #snapshot(job: Job, group: readonly Volume[]): Promise<VolumeResult> {
    const parts = await Promise.all(group.map((volume) => this.#measure(job, volume)));
    using _space = await this.#reserve(snapshotBytes(parts.map(({ usedBytes }) => usedBytes)));
    const frozenMs = await takeSnapshot(parts, job.stop.signal, this.#deps);
    const [archiveBytes = 0, ...otherArchiveBytes] = await Promise.all(
      group.map(async (volume) => (await stat(archiveOf(job, volume))).size),
    );
    return { archiveBytes, otherArchiveBytes, frozenMs: Math.round(frozenMs) };
  }

  /** A directory can exceed its size, from which the limit of its archive follows. */
  async #measure(job: Job, volume: Volume): Promise<SnapshotPart & { readonly usedBytes: number }> {
    const { usedBytes } = await this.#usage(volume);
    const sizeBytes = Math.max(usedBytes, volume.sizeBytes);
    return { volume: { ...volume, sizeBytes }, directory: directoryOf(job, volume), usedBytes };
  }

  async #write(job: Job, volume: Volume, offset: number, chunk: Uint8Array): Promise<VolumeResult> {
    if (offset + chunk.length > maxArchiveBytes(volume)) throw tooLarge(volume);
    using _space = await this.#reserve(chunk.length);
    await using file = await open(archiveOf(job, volume), O_WRONLY | O_CREAT, 0o600);
    const owner = fileOwner();
    if (owner !== null) await file.chown(owner.uid, owner.gid);
    const { bytesWritten } = await file.write(chunk, 0, chunk.length, offset);
    if (bytesWritten < chunk.length) throw new Error('the disk is full');
    if (offset % FLUSHED_BYTES === 0) await file.datasync();
    return {};
  }

  async #unpack(job: Job, volume: Volume): Promise<VolumeResult> {
    const { store, runTool } = this.#deps;
    const seed = (await hasSeedMarker(archiveOf(job, volume))) ? null : undefined;
    const storage = await store.open(volume);
    const { overflow, release } = await storage.watch(volume.sizeBytes, false);
    const kill = AbortSignal.any([job.stop.signal, overflow]);
    const fill = async (): Promise<void> => {
      const [unpacked] = await Promise.allSettled([
        runTool('unpack', { volume, from: directoryOf(job, volume), to: storage.source, kill }),
      ]);
      release();
      const { isFull, isExact } = await storage.usage(volume.sizeBytes);
      if (isFull && (!isExact || unpacked.status === 'rejected')) throw tooLarge(volume);
      if (unpacked.status === 'rejected')
        throw new Error(`the archive cannot be unpacked: ${messageOf(unpacked.reason)}`);
    };
    await store.initialize(volume, fill, seed);
    return {};
  }
}

const tooLarge = ({ sizeBytes }: Volume): Error =>
  new Error(`the archive does not fit into ${formatBytes(sizeBytes)}; give a larger --size`);

function directoryOf({ directories }: Job, { id }: Volume): string {
  const directory = directories.get(id);
  if (directory === undefined) throw new Error('the transfer was interrupted; try again');
  return directory;
}

const archiveOf = (job: Job, volume: Volume): string => join(directoryOf(job, volume), ARCHIVE);

/**
 * Snapshots ("images") and log compaction. Once the log has grown enough, a snapshot is written in chunks while
 * entries continue to be applied. It then replaces the log's prefix, except for a tail retained for followers that lag
 * slightly. A follower that lags further fetches another member's snapshot.
 */

import { pause } from '../../base/lib/pause.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { RaftCore } from './core.ts';
import { entryBytes } from './log.ts';
import { type LogStore, LogStoreError } from './log-store.ts';
import type { Behind } from './messages.ts';
import type { Checkpoint, Entry, NodeId, Snapshot, SnapshotChunk, StateMachine } from './types.ts';

/** Resolves to null if the member does not have that chunk. A null `index` selects its newest snapshot. */
export type FetchChunk = (
  from: NodeId,
  index: number | null,
  number: number,
) => Promise<SnapshotChunk | null>;

export interface SnapshotOptions {
  /** Take a snapshot once this many entries have been applied since the last one. */
  readonly snapshotEntries: number;
  /**
   * Also take a snapshot once this many bytes have been applied. Neither this limit nor `snapshotEntries` triggers a
   * snapshot until the applied entries total at least half of the last snapshot's size.
   */
  readonly snapshotBytes: number;
  /** How many entries before the snapshot's index stay in the log. */
  readonly trailingEntries: number;
}

export interface SnapshotterDependencies {
  readonly store: Pick<LogStore, 'writeChunk' | 'readChunk' | 'begin'>;
  readonly machine: Pick<StateMachine<unknown>, 'snapshot' | 'restore'>;
  readonly fetchChunk: FetchChunk;
  readonly clock: Clock;
  readonly logger: Logger;
}

const DISK_MS = 20;
/** Delay before restarting a download whose chunk was unavailable. */
const RETRY_DELAY_MS = 500;
const MAX_ATTEMPTS = 10;
const FAILED_MS = 2_000;

export class Snapshotter {
  readonly #options: SnapshotOptions;
  readonly #deps: SnapshotterDependencies;
  #newest: Snapshot | null = null;
  #entries = 0;
  #bytes = 0;
  #installedChunks = 0;
  #work: Promise<unknown> | null = null;
  #abort = new AbortController();

  constructor(options: SnapshotOptions, dependencies: SnapshotterDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** The number of chunks that have been downloaded or loaded. It shows that a long installation is progressing. */
  get installedChunks(): number {
    return this.#installedChunks;
  }

  /** Loads the stored snapshot into the state machine. @throws LogStoreError DAMAGED */
  async restore(snapshot: Snapshot | null): Promise<void> {
    this.#newest = snapshot;
    this.#entries = this.#bytes = 0;
    if (snapshot === null) return;
    const restoration = this.#deps.machine.restore(snapshot.at.index);
    const fault = (what: string, cause?: unknown): LogStoreError =>
      new LogStoreError('DAMAGED', `the log's snapshot ${what}`, { cause });
    for (let number = 0; number < snapshot.chunks; number += 1) {
      const chunk = await this.#deps.store.readChunk(snapshot.at.index, number);
      if (chunk === null) throw fault('is incomplete');
      try {
        restoration.take(chunk);
        this.#installedChunks += 1;
      } catch (cause) {
        throw fault(`can't be read: ${cause instanceof Error ? cause.message : cause}`, cause);
      }
    }
    restoration.finish();
  }

  applied(entry: Entry): void {
    this.#entries += 1;
    this.#bytes += entryBytes(entry);
  }

  /** Whether it is time to take a snapshot. */
  get isDue(): boolean {
    const { snapshotEntries, snapshotBytes } = this.#options;
    const isLogLong = this.#entries >= snapshotEntries || this.#bytes >= snapshotBytes;
    return isLogLong && this.#work === null && 2 * this.#bytes >= (this.#newest?.bytes ?? 0);
  }

  /** Snapshots the current state and compacts the log on disk. Resolves to the log's new base; null if aborted. */
  create(core: RaftCore): Promise<Checkpoint | null> {
    this.#entries = this.#bytes = 0;
    const at = core.checkpointAt(core.status().appliedIndex);
    return this.#track(this.#create(core, at, this.#deps.machine.snapshot(), this.#abort.signal));
  }

  /**
   * Downloads a snapshot that covers `behind.index` into the store, without activating it. Returns null if no snapshot
   * can be downloaded right now.
   */
  async download({ leader, index }: Behind): Promise<Snapshot | null> {
    if (this.#work !== null) return null;
    const { clock, logger } = this.#deps;
    const { signal } = this.#abort;
    const downloading = this.#download(leader, index, signal).catch(async (err: unknown) => {
      logger.warn({ err, peer: leader }, 'the snapshot of another member could not be installed');
      // Back off, because every heartbeat triggers another attempt.
      await pause(clock, FAILED_MS, signal);
      return null;
    });
    return this.#track(downloading);
  }

  /** Reads one chunk for another member. */
  async part(index: number | null, number: number): Promise<SnapshotChunk | null> {
    const snapshot = this.#newest;
    if (snapshot === null || (index !== null && index !== snapshot.at.index)) return null;
    const chunk = await this.#deps.store.readChunk(snapshot.at.index, number);
    return chunk && { ...snapshot, chunk };
  }

  /** Aborts the work in progress and waits for it to end. */
  async rest(): Promise<void> {
    this.#abort.abort();
    await this.#work?.catch(() => undefined);
    this.#abort = new AbortController();
  }

  async #track<T>(work: Promise<T>): Promise<T> {
    this.#work = work;
    try {
      return await work;
    } finally {
      this.#work = null;
    }
  }

  async #create(
    core: RaftCore,
    at: Checkpoint,
    state: Iterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<Checkpoint | null> {
    const { store, clock, logger } = this.#deps;
    const started = clock.monotonicMs();
    let chunks = 0;
    let bytes = 0;
    for (const chunk of state) {
      if (signal.aborted) return null;
      await store.writeChunk(at.index, chunks, chunk);
      chunks += 1;
      bytes += chunk.length;
    }
    // A leader applies entries once a majority has them, possibly before they are on its own disk.
    while (core.durableIndex < at.index && !signal.aborted) await pause(clock, DISK_MS, signal);
    if (signal.aborted) return null;
    const base = core.checkpointAt(Math.max(core.log.baseIndex, at.index - this.#options.trailingEntries));
    const snapshot: Snapshot = { at, chunks, bytes };
    await store.begin({ image: snapshot, base, hardState: null });
    this.#newest = snapshot;
    const ms = Math.round(clock.monotonicMs() - started);
    logger.info({ index: at.index, begins: base.index, bytes, ms }, 'log compacted');
    return base;
  }

  async #download(leader: NodeId, after: number, signal: AbortSignal): Promise<Snapshot | null> {
    const { store, machine, fetchChunk, clock, logger } = this.#deps;
    // Parse each chunk in a trial restore, so that invalid data never reaches the store.
    let trial = machine.restore(after);
    let snapshot: SnapshotChunk | null = null;
    let tries = 0;
    for (let number = 0; snapshot === null || number < snapshot.chunks;) {
      const part = await fetchChunk(leader, snapshot?.at.index ?? null, number);
      if (signal.aborted) return null;
      if (part === null || part.at.index < after) {
        // The leader may have replaced this snapshot with a newer one, so start over.
        [snapshot, number, trial] = [null, 0, machine.restore(after)];
        if (++tries > MAX_ATTEMPTS) return null;
        await pause(clock, RETRY_DELAY_MS, signal);
        continue;
      }
      trial.take(part.chunk);
      await store.writeChunk(part.at.index, number, part.chunk);
      this.#installedChunks += 1;
      snapshot = part;
      number += 1;
    }
    if (snapshot === null) return null;
    const { at, chunks, bytes } = snapshot;
    logger.info({ peer: leader, index: at.index, bytes }, 'snapshot installed from another member');
    return { at, chunks, bytes };
  }
}

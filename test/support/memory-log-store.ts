/** A `LogStore` in memory for tests and the simulator. It can lose what isn't synced, as a crash would. */

import { ORIGIN } from '../../node/cluster/consensus/configuration.ts';
import type { LostLog } from '../../node/cluster/consensus/core-state.ts';
import {
  INITIAL_HARD_STATE,
  type LogStart,
  type LogStore,
  LogStoreError,
  type LogWrite,
  type StoredLog,
} from '../../node/cluster/consensus/log-store.ts';
import type { Entry, HardState, Snapshot } from '../../node/cluster/consensus/types.ts';

/** The durable state, which survives a crash. */
export class MemoryDisk {
  hardState: HardState = INITIAL_HARD_STATE;
  entries: Entry[] = [];
  base = ORIGIN;
  image: Snapshot | null = null;
  /** The record of a lost log tail, for callers that store the record in this field instead of in `values`. */
  lost: LostLog | null = null;
  readonly chunks = new Map<string, Uint8Array>();
  readonly values = new Map<string, Uint8Array>();

  write({ hardState, entries }: LogWrite): void {
    this.hardState = hardState;
    const first = entries[0];
    if (first === undefined) return;
    this.entries.length = Math.min(this.entries.length, first.index - 1 - this.base.index);
    this.entries.push(...entries);
  }

  entryAt(index: number): Entry | undefined {
    return this.entries[index - this.base.index - 1];
  }

  begin({ image, base, hardState }: LogStart): void {
    const held = base.index === this.base.index ? this.base : this.entryAt(base.index);
    this.entries = held?.term === base.term ? this.entries.slice(base.index - this.base.index) : [];
    this.base = base;
    this.image = image;
    this.hardState = hardState ?? this.hardState;
    for (const key of this.chunks.keys())
      if (Number(key.split('/')[0]) < image.at.index) this.chunks.delete(key);
  }

  /** Drops the last `count` entries as disk damage would, and records the loss in `lost`. */
  loseEnd(count: number): void {
    const { term, commitIndex } = this.hardState;
    const had = this.base.index + this.entries.length;
    const newest =
      this.entries.findLast((entry) => entry.kind === 'configuration') ?? this.base.configuration;
    const kept = Math.max(this.image?.at.index ?? 0, had - count);
    this.entries.length = kept - this.base.index;
    this.hardState = { ...this.hardState, commitIndex: Math.min(commitIndex, kept) };
    const before = this.lost?.term === term ? this.lost.index : 0;
    this.lost = { term, index: Math.max(had, before), voters: newest.configuration.voters };
  }

  clear(): void {
    this.hardState = INITIAL_HARD_STATE;
    this.entries = [];
    this.base = ORIGIN;
    this.image = null;
    this.chunks.clear();
  }
}

interface Pending {
  readonly apply: () => void;
  readonly done: () => void;
  readonly failed: (error: Error) => void;
}

export class MemoryLogStore implements LogStore {
  readonly disk: MemoryDisk;
  /** If true, writes complete immediately. Otherwise they wait for `sync`. */
  autoSync = true;
  /** Called for each write that waits. */
  onPending = (): void => {};
  /** If this error is set, every further write fails with it. */
  failure: LogStoreError | null = null;
  #pending: Pending[] = [];
  #closed = false;

  constructor(disk = new MemoryDisk()) {
    this.disk = disk;
  }

  /** How many writes wait to be synced. */
  get unsynced(): number {
    return this.#pending.length;
  }

  async load(): Promise<StoredLog> {
    this.#assertOpen();
    const { hardState, entries, base, image } = this.disk;
    return { hardState, base, entries: [...entries], image };
  }

  writeChunk(index: number, number: number, chunk: Uint8Array): Promise<void> {
    return this.#enqueue(() => void this.disk.chunks.set(`${index}/${number}`, chunk.slice()));
  }

  async readChunk(index: number, number: number): Promise<Uint8Array | null> {
    this.#assertOpen();
    return this.disk.chunks.get(`${index}/${number}`) ?? null;
  }

  begin(beginning: LogStart): Promise<void> {
    return this.#enqueue(() => this.disk.begin(beginning));
  }

  write(write: LogWrite): Promise<void> {
    return this.#enqueue(() => this.disk.write(write));
  }

  clear(): Promise<void> {
    return this.#enqueue(() => this.disk.clear());
  }

  /** Does nothing, because no other fsched version can open an in-memory store. */
  async requireFeatureLevel(): Promise<void> {}

  async get(name: string): Promise<Uint8Array | null> {
    this.#assertOpen();
    return this.disk.values.get(name)?.slice() ?? null;
  }

  put(name: string, value: Uint8Array | null): Promise<void> {
    return this.#enqueue(() => {
      if (value === null) this.disk.values.delete(name);
      else this.disk.values.set(name, value.slice());
    });
  }

  /** Completes the pending writes. */
  sync(): void {
    for (const { apply, done } of this.#pending.splice(0)) {
      apply();
      done();
    }
  }

  /** Drops the unsynced writes without settling their promises. Open the returned disk with a new store. */
  crash(): MemoryDisk {
    this.#pending = [];
    this.#closed = true;
    return this.disk;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.sync();
    this.#closed = true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #enqueue(apply: () => void): Promise<void> {
    this.#assertOpen();
    if (this.failure !== null) throw this.failure;
    await new Promise<void>((done, failed) => {
      this.#pending.push({ apply, done, failed });
      if (this.autoSync) this.sync();
      else this.onPending();
    });
  }

  #assertOpen(): void {
    if (this.#closed) throw new LogStoreError('CLOSED', 'the log store is closed');
  }
}

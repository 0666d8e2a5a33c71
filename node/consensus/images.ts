/**
 * Keeps the log short. Once it has grown enough an image of the state is written, chunk by chunk, while entries go on being
 * applied; then it stands for the beginning of the log, of which only a tail stays for those that lag a little. Who lags
 * more brings the image of another member.
 */
import { pause } from '../lib/pause.ts';
import type { Clock, Logger } from '../lib/ports.ts';
import type { RaftCore } from './core.ts';
import { entryBytes } from './log.ts';
import { type Image, type LogStore, LogStoreError } from './log-store.ts';
import type { Behind } from './messages.ts';
import type { Checkpoint, Entry, NodeId, StateMachine } from './types.ts';

/** One chunk of an image, as it crosses the wire. */
export interface ImagePart extends Image {
  readonly chunk: Uint8Array;
}

/** Null when that member has no such chunk (any more). `index` null: of its newest image. */
export type FetchPart = (from: NodeId, index: number | null, number: number) => Promise<ImagePart | null>;

export interface ImageOptions {
  /** An image is made when so many entries were applied since the last one … */
  readonly imageEntries: number;
  /** … or so many bytes; in any case not before they weigh half of what the last one does. */
  readonly imageBytes: number;
  /** Entries that stay in the log before an image. */
  readonly keptEntries: number;
}

export interface ImageDependencies {
  readonly store: Pick<LogStore, 'writeChunk' | 'readChunk' | 'begin'>;
  readonly machine: Pick<StateMachine<unknown>, 'snapshot' | 'restore'>;
  readonly fetchPart: FetchPart;
  readonly clock: Clock;
  readonly logger: Logger;
}

const DISK_MS = 20;
/** What another member's chunk is waited for again. */
const AGAIN_MS = 500;
const TRIES = 10;
const FAILED_MS = 2_000;

export class Images {
  readonly #options: ImageOptions;
  readonly #deps: ImageDependencies;
  #newest: Image | null = null;
  #entries = 0;
  #bytes = 0;
  #work: Promise<unknown> | null = null;
  #life = new AbortController();

  constructor(options: ImageOptions, dependencies: ImageDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** The machine gets the state that the log begins with. @throws LogStoreError DAMAGED */
  async restore(image: Image | null): Promise<void> {
    this.#newest = image;
    this.#entries = this.#bytes = 0;
    if (image === null) return;
    const restoration = this.#deps.machine.restore(image.at.index);
    const fault = (what: string, cause?: unknown): LogStoreError =>
      new LogStoreError('DAMAGED', `the log's snapshot ${what}`, { cause });
    for (let number = 0; number < image.chunks; number += 1) {
      const chunk = await this.#deps.store.readChunk(image.at.index, number);
      if (chunk === null) throw fault('is incomplete');
      try {
        restoration.take(chunk);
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

  /** Whether it is time to make one. */
  get isDue(): boolean {
    const { imageEntries, imageBytes } = this.#options;
    const isLong = this.#entries >= imageEntries || this.#bytes >= imageBytes;
    return isLong && this.#work === null && 2 * this.#bytes >= (this.#newest?.bytes ?? 0);
  }

  /** Makes one of the state as it is now. Resolves to the entry that the log on disk begins after; null: stopped. */
  make(core: RaftCore): Promise<Checkpoint | null> {
    this.#entries = this.#bytes = 0;
    const at = core.checkpointAt(core.status().appliedIndex);
    return this.#working(this.#make(core, at, this.#deps.machine.snapshot(), this.#life.signal));
  }

  /** Brings one that is later than `behind.index` into the store, where it stands for nothing yet; null: not now. */
  async bring({ leader, index }: Behind): Promise<Image | null> {
    if (this.#work !== null) return null;
    const { clock, logger } = this.#deps;
    const { signal } = this.#life;
    const bringing = this.#bring(leader, index, signal).catch(async (err: unknown) => {
      logger.warn({ err, peer: leader }, 'the snapshot of another member could not be installed');
      // It is asked for with each heartbeat.
      await pause(clock, FAILED_MS, signal);
      return null;
    });
    return this.#working(bringing);
  }

  /** For another member. */
  async part(index: number | null, number: number): Promise<ImagePart | null> {
    const image = this.#newest;
    if (image === null || (index !== null && index !== image.at.index)) return null;
    const chunk = await this.#deps.store.readChunk(image.at.index, number);
    return chunk && { ...image, chunk };
  }

  /** Gives up what is under way, and resolves when nothing more comes of it. */
  async rest(): Promise<void> {
    this.#life.abort();
    await this.#work?.catch(() => undefined);
    this.#life = new AbortController();
  }

  async #working<T>(work: Promise<T>): Promise<T> {
    this.#work = work;
    try {
      return await work;
    } finally {
      this.#work = null;
    }
  }

  async #make(
    core: RaftCore,
    at: Checkpoint,
    state: Iterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<Checkpoint | null> {
    const { store, clock, logger } = this.#deps;
    const started = clock.monotonicMs();
    let [chunks, bytes] = [0, 0];
    for (const chunk of state) {
      if (signal.aborted) return null;
      await store.writeChunk(at.index, chunks, chunk);
      chunks += 1;
      bytes += chunk.length;
    }
    // A leader applies what a majority has, perhaps before its own disk.
    while (core.durableIndex < at.index && !signal.aborted) await pause(clock, DISK_MS, signal);
    if (signal.aborted) return null;
    const base = core.checkpointAt(Math.max(core.log.baseIndex, at.index - this.#options.keptEntries));
    const image: Image = { at, chunks, bytes };
    await store.begin({ image, base, hardState: null });
    this.#newest = image;
    const ms = Math.round(clock.monotonicMs() - started);
    logger.info({ index: at.index, begins: base.index, bytes, ms }, 'log compacted');
    return base;
  }

  async #bring(leader: NodeId, after: number, signal: AbortSignal): Promise<Image | null> {
    const { store, machine, fetchPart, clock, logger } = this.#deps;
    // What is no image shall not get into the store.
    let trial = machine.restore(after);
    let image: ImagePart | null = null;
    let tries = 0;
    for (let number = 0; image === null || number < image.chunks; ) {
      const part = await fetchPart(leader, image?.at.index ?? null, number);
      if (signal.aborted) return null;
      if (part === null || part.at.index < after) {
        // It may have made another one since, and this one isn't there any more.
        [image, number, trial] = [null, 0, machine.restore(after)];
        if (++tries > TRIES) return null;
        await pause(clock, AGAIN_MS, signal);
        continue;
      }
      trial.take(part.chunk);
      await store.writeChunk(part.at.index, number, part.chunk);
      image = part;
      number += 1;
    }
    if (image === null) return null;
    const { at, chunks, bytes } = image;
    logger.info({ peer: leader, index: at.index, bytes }, 'snapshot installed from another member');
    return { at, chunks, bytes };
  }
}

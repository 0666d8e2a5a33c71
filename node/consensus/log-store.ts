/**
 * Where the log, the hard state and a few values of the node (such as the identity of its cluster) are kept.
 * `level-log-store.ts` keeps them on disk, `test/support/memory-log-store.ts` in memory with a crash to order.
 */
import type { Checkpoint, Entry, HardState } from './types.ts';

export interface StoredLog {
  readonly hardState: HardState;
  /** What the entries follow; `ORIGIN` where nothing was forgotten yet. */
  readonly base: Checkpoint;
  /** Ascending, without gaps. */
  readonly entries: readonly Entry[];
  /** At `base` or later; null: nothing was forgotten yet. */
  readonly image: Image | null;
}

/** The state after entry `at`, as bytes in the store. */
export interface Image {
  readonly at: Checkpoint;
  readonly chunks: number;
  readonly bytes: number;
}

export interface LogWrite {
  readonly hardState: HardState;
  /** Replaces everything from the first one's index on; empty: the log stays as it is. */
  readonly entries: readonly Entry[];
}

/** The log from now on; see `LogStore.begin`. */
export interface Beginning {
  /** Whose image was written, and stands for everything up to there. */
  readonly image: Image;
  /** Entries up to here are forgotten. */
  readonly base: Checkpoint;
  /** Written in the same step; null: it stays as it is. */
  readonly hardState: HardState | null;
}

/** What is kept before anything was ever written. */
export const INITIAL_HARD_STATE: HardState = { term: 0, votedFor: null, commitIndex: 0 };

/**
 * Every write is atomic, and on disk (synced) when its promise resolves. Writes are carried out in the order
 * of the calls. All methods throw `LogStoreError`.
 */
export interface LogStore extends AsyncDisposable {
  load(): Promise<StoredLog>;
  write(write: LogWrite): Promise<void>;
  /**
   * Stores a chunk of an image of the state after entry `index`; they are numbered from 0, with which the image begins
   * anew. It stands for nothing before `begin`.
   */
  writeChunk(index: number, number: number, chunk: Uint8Array): Promise<void>;
  /**
   * Has the image stand for the beginning of the log, in one write. Entries behind `base` stay, unless the log doesn't
   * hold `base` itself: then it is another log, or ended before, and all of it is forgotten.
   */
  begin(beginning: Beginning): Promise<void>;
  /** Null when it isn't there (any more). */
  readChunk(index: number, number: number): Promise<Uint8Array | null>;
  /** Forgets log, image and hard state in one write; the node's values stay. */
  clear(): Promise<void>;
  /** Makes builds below this feature level refuse to open the store, until `clear`. It never lowers the level. */
  requireFeatureLevel(level: number): Promise<void>;
  /** A value of the node; null when it was never put. */
  get(name: string): Promise<Uint8Array | null>;
  /** Null deletes. */
  put(name: string, value: Uint8Array | null): Promise<void>;
  close(): Promise<void>;
}

export type LogStoreErrorCode =
  /** Another process has the directory open. */
  | 'LOCKED'
  /** The directory holds something that isn't a log of this program (or of a later version of it). */
  | 'FOREIGN'
  /** What it holds can't be read or contradicts itself. */
  | 'DAMAGED'
  /** The disk has no room, now: what was to be written isn't, and the store must be opened again. */
  | 'FULL'
  /** The disk refuses: read-only, no permission, broken. */
  | 'DISK'
  /** Used after `close`. */
  | 'CLOSED';

export class LogStoreError extends Error {
  readonly code: LogStoreErrorCode;

  constructor(code: LogStoreErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'LogStoreError';
    this.code = code;
  }
}

/**
 * A high-water mark of the log, written to a separate file after each write. LevelDB skips unreadable records, and a
 * directory can be emptied or rolled back, so the log alone cannot show that its tail is missing. A log that ends
 * before the mark is damaged.
 * The file has two slots that are written alternately, so a torn write leaves the other slot intact. A change of term
 * or vote is synced before any peer learns of it. Appends do not wait for the mark: after a crash it may lag behind
 * the latest writes, but it is never ahead of the log on disk.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { writeDurably } from '../../base/os/durable-file.ts';
import { decodeHardState, encodeHardState } from '../consensus/codec.ts';
import type { HardState } from '../consensus/types.ts';
import { isErrno } from './blobs/blob-file.ts';

export interface Progress {
  /** Increases with each write. */
  readonly sequence: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
}

const FORMAT = 1;
const PLACE_BYTES = 512;
/**
 * The size of a slot's header: format, hard state length, sequence and last index. The hard state and a checksum
 * follow.
 */
const HEAD_BYTES = 24;

export class LogMark {
  readonly #file: FileHandle;
  #known: Progress;
  /** The last write that was started but not awaited. If that write failed, the next `advance` throws its error. */
  #written: Promise<unknown> = Promise.resolve();

  private constructor(file: FileHandle, known: Progress) {
    this.#file = file;
    this.#known = known;
  }

  /**
   * Returns the recorded progress, or null if the file does not exist.
   * @throws if both slots are unreadable
   */
  static async read(path: string): Promise<Progress | null> {
    let bytes: Buffer;
    try {
      await using file = await open(path, 'r');
      bytes = (await file.read(Buffer.alloc(2 * PLACE_BYTES), 0, 2 * PLACE_BYTES, 0)).buffer;
    } catch (error) {
      if (isErrno(error, 'ENOENT')) return null;
      throw error;
    }
    const places = [bytes.subarray(0, PLACE_BYTES), bytes.subarray(PLACE_BYTES)].map(decodePlace);
    const [newest] = places
      .filter((place) => place !== null)
      .sort((left, right) => right.sequence - left.sequence);
    if (newest === undefined) throw new Error(`${path} can't be read: both of its checksums are wrong`);
    return newest;
  }

  /** Opens the file, creating it if necessary. */
  static async open(path: string, known: Progress): Promise<LogMark> {
    if ((await LogMark.read(path)) === null)
      await writeDurably(path, Buffer.concat([encodePlace(known), Buffer.alloc(PLACE_BYTES)]));
    return new LogMark(await open(path, 'r+'), known);
  }

  /**
   * Records `progress`, which must already be on disk. Calls must not overlap.
   * @throws the error of this write or of the previous one
   */
  async advance(progress: Progress): Promise<void> {
    await this.#written;
    const { term, votedFor } = this.#known.hardState;
    const isPromise = progress.hardState.term !== term || progress.hardState.votedFor !== votedFor;
    this.#known = progress;
    const place = encodePlace(progress);
    const written = this.#file.write(place, 0, PLACE_BYTES, (progress.sequence % 2) * PLACE_BYTES);
    if (isPromise) {
      await written;
      await this.#file.datasync();
    } else {
      this.#written = written;
      written.catch(() => undefined);
    }
  }

  async close(): Promise<void> {
    await this.#written.catch(() => undefined);
    await this.#file.datasync().catch(() => undefined);
    await this.#file.close();
  }
}

function encodePlace({ sequence, lastIndex, hardState }: Progress): Buffer {
  const state = encodeHardState(hardState);
  const place = Buffer.alloc(PLACE_BYTES);
  place.writeUInt32BE(FORMAT, 0);
  place.writeUInt32BE(state.length, 4);
  place.writeBigUInt64BE(BigInt(sequence), 8);
  place.writeBigUInt64BE(BigInt(lastIndex), 16);
  place.set(state, HEAD_BYTES);
  const end = HEAD_BYTES + state.length;
  place.writeUInt32BE(crc32(place.subarray(0, end)), end);
  return place;
}

/** Returns null for a slot that was never written or is torn. */
function decodePlace(place: Buffer): Progress | null {
  if (place.readUInt32BE(0) !== FORMAT) return null;
  const end = HEAD_BYTES + place.readUInt32BE(4);
  if (end + 4 > PLACE_BYTES || crc32(place.subarray(0, end)) !== place.readUInt32BE(end)) return null;
  const hardState = decodeHardState(place.subarray(HEAD_BYTES, end));
  if (!hardState.ok) return null;
  const [sequence, lastIndex] = [place.readBigUInt64BE(8), place.readBigUInt64BE(16)].map(Number);
  return { sequence: sequence ?? 0, lastIndex: lastIndex ?? 0, hardState: hardState.value };
}

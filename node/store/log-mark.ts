/**
 * How far the log on disk has come, written down outside of it after each write. A database skips what it can't read,
 * and a directory can be emptied or put back: the log alone doesn't show that its end is missing. What it may not fall
 * short of stands here.
 *
 * The file has two places, written in turn, so that one that is cut off in the middle leaves the other. A term or a vote
 * is synced before anybody hears of it. For what merely grows the log nobody waits: after a crash the mark may lag by
 * what was written last, and it never says more than is on disk.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { decodeHardState, encodeHardState } from '../consensus/codec.ts';
import type { HardState } from '../consensus/types.ts';
import { writeDurably } from '../os/durable-file.ts';
import { isErrno } from './blob-file.ts';

export interface Progress {
  /** Grows with each write. */
  readonly sequence: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
}

const FORMAT = 1;
const PLACE_BYTES = 512;
/** Format, length of the rest, sequence, last index; behind it the hard state and a checksum over all. */
const HEAD_BYTES = 24;

export class LogMark {
  readonly #file: FileHandle;
  #known: Progress;
  /** Fails as the last write did that nobody waited for. */
  #written: Promise<unknown> = Promise.resolve();

  private constructor(file: FileHandle, known: Progress) {
    this.#file = file;
    this.#known = known;
  }

  /** Null when there is no such file. @throws when neither place of it can be read */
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

  /** Makes the file, or goes on with it. */
  static async open(path: string, known: Progress): Promise<LogMark> {
    if ((await LogMark.read(path)) === null)
      await writeDurably(path, Buffer.concat([encodePlace(known), Buffer.alloc(PLACE_BYTES)]));
    return new LogMark(await open(path, 'r+'), known);
  }

  /** Call when that much is on disk, and again only when this has resolved. @throws also what the write before met */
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

/** Null for a place that was never written, or not to its end. */
function decodePlace(place: Buffer): Progress | null {
  if (place.readUInt32BE(0) !== FORMAT) return null;
  const end = HEAD_BYTES + place.readUInt32BE(4);
  if (end + 4 > PLACE_BYTES || crc32(place.subarray(0, end)) !== place.readUInt32BE(end)) return null;
  const hardState = decodeHardState(place.subarray(HEAD_BYTES, end));
  if (!hardState.ok) return null;
  const [sequence, lastIndex] = [place.readBigUInt64BE(8), place.readBigUInt64BE(16)].map(Number);
  return { sequence: sequence ?? 0, lastIndex: lastIndex ?? 0, hardState: hardState.value };
}

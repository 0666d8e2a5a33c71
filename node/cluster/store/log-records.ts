/**
 * The record formats of the log database (`level-log-store.ts`). Records carry their own checksums, because LevelDB
 * skips unreadable records in its write-ahead log and does not verify checksums when it reads a table.
 * Each entry's checksum is chained to that of the previous entry. This detects an entry that is missing, is left over
 * from an earlier write at the same index, or differs from the other members' copies.
 */

import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter, MalformedError } from '../consensus/byte-buffer.ts';
import {
  decodeCheckpoint,
  decodeEntry,
  decodeHardState,
  encodeCheckpoint,
  encodeEntry,
  encodeHardState,
} from '../consensus/codec.ts';
import type { Checkpoint, Entry, HardState, Snapshot } from '../consensus/types.ts';

const CHECK_BYTES = 4;

/** The end of the log and the hard state. Every write includes it. */
export interface Head {
  /** Increases with each write. */
  readonly sequence: number;
  readonly lastIndex: number;
  /** Checksum of the last entry, or 0 if there is none. */
  readonly lastCheck: number;
  readonly hardState: HardState;
}

/** @param before the checksum of the previous entry, or 0 for the first entry */
export function recordOf(
  entry: Entry,
  before: number,
): { readonly record: Uint8Array; readonly check: number } {
  const bytes = encodeEntry(entry);
  const check = crc32(bytes, before);
  return { record: withCheck(bytes, check), check };
}

/** @throws MalformedError */
export function termOf(record: Uint8Array): number {
  const entry = decodeEntry(record.subarray(CHECK_BYTES));
  if (!entry.ok) throw new MalformedError(entry.error.message);
  return entry.value.term;
}

export const checkOf = (record: Uint8Array): number =>
  new DataView(record.buffer, record.byteOffset, CHECK_BYTES).getUint32(0);

/** @throws MalformedError unless the record is intact and follows the entry whose checksum is `before` */
export function entryOf(
  record: Uint8Array,
  before: number,
): { readonly entry: Entry; readonly check: number } {
  const bytes = record.subarray(CHECK_BYTES);
  const isWhole = record.length > CHECK_BYTES && crc32(bytes, before) === checkOf(record);
  if (!isWhole) throw new MalformedError('its checksum is wrong, or an entry before it was lost');
  const entry = decodeEntry(bytes);
  if (!entry.ok) throw new MalformedError(entry.error.message);
  return { entry: entry.value, check: checkOf(record) };
}

export const seal = (bytes: Uint8Array): Uint8Array => withCheck(bytes, crc32(bytes));

/** @throws MalformedError */
export function unseal(record: Uint8Array): Uint8Array {
  const bytes = record.subarray(CHECK_BYTES);
  if (record.length < CHECK_BYTES || crc32(bytes) !== checkOf(record))
    throw new MalformedError('its checksum is wrong');
  return bytes;
}

export function encodeHead({ sequence, lastIndex, lastCheck, hardState }: Head): Uint8Array {
  const writer = new ByteWriter();
  for (const number of [sequence, lastIndex, lastCheck]) writer.varint(number);
  writer.block(encodeHardState(hardState));
  return seal(writer.finish());
}

/** @throws MalformedError */
export function decodeHead(record: Uint8Array): Head {
  const reader = new ByteReader(unseal(record));
  const sequence = reader.varint();
  const lastIndex = reader.varint();
  const lastCheck = reader.varint();
  const hardState = decodeHardState(reader.block());
  reader.end();
  if (!hardState.ok) throw new MalformedError(hardState.error.message);
  return { sequence, lastIndex, lastCheck, hardState: hardState.value };
}

/** The point after which the retained entries begin. */
export interface Base {
  readonly base: Checkpoint;
  /** Checksum of the entry at `base`, or 0 if this log never contained it. */
  readonly check: number;
  /** The snapshot that replaces the compacted entries. Null if the log has not been compacted. */
  readonly image: Snapshot | null;
}

export function encodeBase({ base, check, image }: Base): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(check);
  writer.block(encodeCheckpoint(base));
  writer.varint(image?.chunks ?? 0);
  writer.varint(image?.bytes ?? 0);
  writer.block(image === null ? new Uint8Array() : encodeCheckpoint(image.at));
  return seal(writer.finish());
}

/** @throws MalformedError */
export function decodeBase(record: Uint8Array): Base {
  const reader = new ByteReader(unseal(record));
  const check = reader.varint();
  const base = checkpointOf(reader.block());
  const chunks = reader.varint();
  const bytes = reader.varint();
  const at = reader.block();
  reader.end();
  return { check, base, image: at.length === 0 ? null : { at: checkpointOf(at), chunks, bytes } };
}

function checkpointOf(bytes: Uint8Array): Checkpoint {
  const checkpoint = decodeCheckpoint(bytes);
  if (!checkpoint.ok) throw new MalformedError(checkpoint.error.message);
  return checkpoint.value;
}

function withCheck(bytes: Uint8Array, check: number): Uint8Array {
  const record = new Uint8Array(CHECK_BYTES + bytes.length);
  new DataView(record.buffer).setUint32(0, check);
  record.set(bytes, CHECK_BYTES);
  return record;
}

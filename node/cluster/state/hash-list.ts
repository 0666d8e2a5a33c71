/**
 * Sets of strings as sorted, big-endian 32-bit hashes. Like a Bloom filter, a list has rare false positives and no
 * false negatives. The lists are replicated and stored, so the hash function must never change. Pure.
 */
import { hash } from 'node:crypto';
import { HASH_BYTES } from '../../../protocols/schema/archive.ts';

export const hashOf = (text: string): number => Number.parseInt(hash('sha256', text).slice(0, 8), 16);

export function packHashes(hashes: readonly number[]): Uint8Array {
  const list = new Uint8Array(hashes.length * HASH_BYTES);
  const view = new DataView(list.buffer);
  for (const [index, value] of Uint32Array.from(hashes).sort().entries())
    view.setUint32(index * HASH_BYTES, value);
  return list;
}

export const unpackHashes = (list: Uint8Array): number[] =>
  Array.from({ length: list.length / HASH_BYTES }, (_, index) => hashAt(list, index));

export function hasHash(list: Uint8Array, wanted: number): boolean {
  let low = 0;
  let high = list.length / HASH_BYTES;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const value = hashAt(list, middle);
    if (value === wanted) return true;
    if (value < wanted) low = middle + 1;
    else high = middle;
  }
  return false;
}

function hashAt(list: Uint8Array, index: number): number {
  let value = 0;
  for (let at = 0; at < HASH_BYTES; at += 1) value = (value << 8) | (list[index * HASH_BYTES + at] ?? 0);
  return value >>> 0;
}

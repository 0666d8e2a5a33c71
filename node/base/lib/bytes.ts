/** Copies, checks and converts bytes in steps. */
import { isUtf8 } from 'node:buffer';
import { characterStart } from '../../../protocols/input/text.ts';
import { orNull } from './or-null.ts';
import { BULK_BYTES, SLICE_BYTES, type Steps } from './steps.ts';

/** Returns a buffer that shares the memory of `bytes`. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Divides bytes into slices of at most `maxBytes`, which is at least 4. No slice ends inside a UTF-8 character. */
export function* slicesOf(bytes: Buffer, maxBytes: number): Generator<Buffer, void, void> {
  for (let at = 0; at < bytes.length;) {
    const end = characterStart(bytes, at + maxBytes);
    yield bytes.subarray(at, end);
    at = end;
  }
}

/** `Buffer.concat` in steps. */
export function* concat(parts: readonly Uint8Array[]): Steps<Buffer> {
  const whole = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let filled = 0;
  let stepEnd = BULK_BYTES;
  for (const part of parts)
    for (let at = 0; at < part.length;) {
      if (filled === stepEnd) {
        stepEnd += BULK_BYTES;
        yield;
      }
      const slice = part.subarray(at, at + stepEnd - filled);
      whole.set(slice, filled);
      at += slice.length;
      filled += slice.length;
    }
  return whole;
}

export function* checkUtf8(bytes: Buffer): Steps<boolean> {
  for (const slice of slicesOf(bytes, BULK_BYTES)) {
    if (!isUtf8(slice)) return false;
    if (slice.length < bytes.length) yield;
  }
  return true;
}

const NO_BYTES = new Uint8Array(0);

/** The length of the UTF-8 character that starts with this byte. */
const characterBytes = (first: number): number =>
  first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;

/** Checks UTF-8 that arrives in chunks, which may end inside a character. */
export class Utf8Checker {
  #isValid = true;
  /** The start of the character in which the last chunk ended. */
  #unfinished: Uint8Array = NO_BYTES;

  write(chunk: Uint8Array): void {
    const bytes = this.#unfinished.length === 0 ? chunk : Buffer.concat([this.#unfinished, chunk]);
    const last = characterStart(bytes, bytes.length - 1);
    const isWhole = last + characterBytes(bytes[last] ?? 0) <= bytes.length;
    this.#isValid &&= isUtf8(isWhole ? bytes : bytes.subarray(0, last));
    this.#unfinished = isWhole ? NO_BYTES : Uint8Array.from(bytes.subarray(last));
  }

  end(): boolean {
    return this.#isValid && this.#unfinished.length === 0;
  }
}

/** Returns `bytes` in base64, between a short prefix and suffix. */
export function* encodeBase64(prefix: Buffer, bytes: Buffer, suffix: Buffer): Steps<Buffer> {
  const whole = Buffer.allocUnsafe(prefix.length + 4 * Math.ceil(bytes.length / 3) + suffix.length);
  let length = prefix.copy(whole);
  // Only the last slice gets padding, because the others have a multiple of three bytes.
  const sliceBytes = 3 * SLICE_BYTES;
  for (let at = 0; at < bytes.length; at += sliceBytes) {
    if (at > 0) yield;
    length += whole.write(bytes.toString('base64', at, at + sliceBytes), length, 'latin1');
  }
  suffix.copy(whole, length);
  return whole;
}

const BASE64_SPACES = [...'\t\n\f\r '];
const IS_BASE64_SPACE = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(BASE64_SPACES.includes(String.fromCharCode(byte))),
);

function withoutSpaces(slice: Buffer): string {
  const text = slice.toString('latin1');
  if (!BASE64_SPACES.some((space) => text.includes(space))) return text;
  const kept = Buffer.allocUnsafe(slice.length);
  let length = 0;
  for (let at = 0; at < slice.length; at++) {
    const byte = slice[at] as number;
    if (!IS_BASE64_SPACE[byte]) kept[length++] = byte;
  }
  return kept.toString('latin1', 0, length);
}

/** Unlike `Buffer.from`, `atob` rejects invalid input. */
const binaryOf = (base64: string): string | null => orNull(() => atob(base64));

/** Decodes base64 as `atob` does, which ignores white space and needs no padding. Returns null for invalid input. */
export function* decodeBase64(base64: Buffer): Steps<Buffer | null> {
  const bytes = Buffer.allocUnsafe(Math.ceil(base64.length * 0.75));
  let length = 0;
  let rest = '';
  let at = 0;
  for (; at + SLICE_BYTES < base64.length; at += SLICE_BYTES) {
    const text = rest + withoutSpaces(base64.subarray(at, at + SLICE_BYTES));
    // Hold back the last group of up to four characters, because only the last one of all may have padding.
    const end = Math.max(0, text.length - (text.length % 4 || 4));
    const binary = text[end - 1] === '=' ? null : binaryOf(text.slice(0, end));
    if (binary === null) return null;
    length += bytes.write(binary, length, 'latin1');
    rest = text.slice(end);
    yield;
  }
  const binary = binaryOf(rest + base64.toString('latin1', at));
  return binary === null ? null : bytes.subarray(0, length + bytes.write(binary, length, 'latin1'));
}

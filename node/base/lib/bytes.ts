/** Views of bytes that copy nothing. */

/** Copying this many bytes takes about 0.1 ms. */
export const BULK_BYTES = 48 * 1024;

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Divides bytes into slices of at most `maxBytes`, which is at least 4. No slice ends inside a UTF-8 character. */
export function* slicesOf(bytes: Buffer, maxBytes: number): Generator<Buffer, void, void> {
  for (let at = 0; at < bytes.length;) {
    let end = at + maxBytes;
    while (end > at + maxBytes - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
    yield bytes.subarray(at, end);
    at = end;
  }
}

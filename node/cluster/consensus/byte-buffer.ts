/** Binary encoding primitives: unsigned LEB128 integers and length-prefixed blocks. */

/** Thrown for invalid input. Decoders convert it to an error value. */
export class MalformedError extends Error {
  override readonly name = 'MalformedError';
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });
/** The maximum length of an encoded integer. Eight LEB128 bytes hold 56 bits, enough for every safe integer. */
const MAX_VARINT_BYTES = 8;

export class ByteWriter {
  #bytes = new Uint8Array(256);
  #length = 0;

  byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  /** Writes an integer from 0 to 2^53 - 1 as unsigned LEB128. */
  varint(value: number): void {
    this.#reserve(MAX_VARINT_BYTES);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#bytes[this.#length++] = rest;
  }

  block(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  text(text: string): void {
    this.block(encoder.encode(text));
  }

  finish(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
    larger.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = larger;
  }
}

/** Every method throws `MalformedError` on truncated or invalid input. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  byte(): number {
    const byte = this.#bytes[this.#at];
    if (byte === undefined) throw new MalformedError('it is truncated');
    this.#at += 1;
    return byte;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < MAX_VARINT_BYTES; count += 1) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      scale *= 0x80;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
    }
    throw new MalformedError('a number is out of range');
  }

  /**
   * Reads an element count. Each element takes at least one byte, so a count above the remaining length is invalid.
   */
  count(max: number): number {
    const count = this.varint();
    if (count > Math.min(max, this.#bytes.length - this.#at))
      throw new MalformedError(`a count of ${count} is over the limit`);
    return count;
  }

  /**
   * Reads a length-prefixed block and copies it, so that a retained block does not keep its whole frame in memory.
   * `Buffer.slice` would not copy.
   */
  block(): Uint8Array {
    const length = this.count(Number.MAX_SAFE_INTEGER);
    this.#at += length;
    return new Uint8Array(this.#bytes.subarray(this.#at - length, this.#at));
  }

  text(): string {
    try {
      return decoder.decode(this.block());
    } catch (cause) {
      throw cause instanceof MalformedError ? cause : new MalformedError('a string is not UTF-8', { cause });
    }
  }

  /** Call after the last read to reject trailing bytes. */
  end(): void {
    if (this.#at < this.#bytes.length) throw new MalformedError('it has trailing bytes');
  }
}

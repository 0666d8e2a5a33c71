/** The first bytes of one output stream of a run. */
import type { CapturedOutput } from '../../../protocols/schema/attempt.ts';

const EMPTY = new Uint8Array();

export class BoundedOutput {
  readonly #limitBytes: number;
  #bytes = EMPTY;
  #length = 0;
  #isTruncated = false;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get captured(): CapturedOutput {
    return { bytes: this.from(0), truncated: this.#isTruncated };
  }

  /** Returns a copy of the bytes from `offset` on. */
  from(offset: number): Uint8Array {
    return this.#bytes.slice(Math.max(offset, 0), this.#length);
  }

  /** Returns whether this chunk is the first that exceeds the limit. */
  append(chunk: Uint8Array): boolean {
    const kept = chunk.subarray(0, this.#limitBytes - this.#length);
    const length = this.#length + kept.length;
    if (length > this.#bytes.length) {
      const larger = new Uint8Array(Math.min(this.#limitBytes, 2 * length));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#bytes.set(kept, this.#length);
    this.#length = length;
    if (this.#isTruncated || kept.length === chunk.length) return false;
    this.#isTruncated = true;
    return true;
  }
}

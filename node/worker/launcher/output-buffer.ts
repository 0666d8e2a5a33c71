/** Collects the captured chunks of an output stream. */
export class OutputBuffer {
  #chunks: Uint8Array[] = [];

  append(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
  }

  /** Returns the bytes from `offset` on, as a view and not a copy. */
  from(offset: number): Uint8Array {
    const [first] = this.#chunks;
    const whole = this.#chunks.length === 1 && first !== undefined ? first : Buffer.concat(this.#chunks);
    this.#chunks = [whole];
    return whole.subarray(Math.max(offset, 0));
  }
}

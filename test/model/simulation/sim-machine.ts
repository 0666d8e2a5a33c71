/** State machines for the simulator. They only need to show whether two nodes applied the same entries. */
import type { Restoration, StateMachine } from '../../../node/cluster/consensus/types.ts';

export interface SimMachine extends StateMachine<unknown> {
  /** Returns a digest that is equal on two nodes if and only if they applied the same entries. */
  digest(): string;
}

/** A chain of FNV-1a hashes over everything applied, in order. */
export class ChainMachine implements SimMachine {
  #hash = 0x811c9dc5;

  apply(data: Uint8Array, index: number): string {
    this.#mix(index);
    for (const byte of data) this.#mix(byte);
    return this.digest();
  }

  reset(): void {
    this.#hash = 0x811c9dc5;
  }

  snapshot(): Iterable<Uint8Array> {
    return [new TextEncoder().encode(String(this.#hash))];
  }

  restore(): Restoration {
    let hash = Number.NaN;
    return {
      take: (chunk) => {
        hash = Number(new TextDecoder().decode(chunk));
      },
      finish: () => {
        this.#hash = hash;
      },
    };
  }

  digest(): string {
    return (this.#hash >>> 0).toString(16);
  }

  #mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ value, 0x01000193);
  }
}

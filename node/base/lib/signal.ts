import type { Cancel } from './ports.ts';

/**
 * A change notification without a payload. Create the signal first, so that its sender and its listeners can be
 * constructed in any order.
 */
export class Signal {
  readonly #listeners = new Set<() => void>();

  on(listener: () => void): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  raise(): void {
    for (const listener of this.#listeners) listener();
  }
}

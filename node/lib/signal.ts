import type { Cancel } from './ports.ts';

/**
 * A change notification without a payload. It is created before its users, so they can be constructed in any order.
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

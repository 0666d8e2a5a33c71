/** Sums the calls of each tenant between two reports or commits. */
import { type CallUsage, MAX_REPORTED } from '../../protocols/schema/instance.ts';

export class UsageBatch {
  readonly #sums = new Map<string, { calls: number; callMs: number }>();

  get isEmpty(): boolean {
    return this.#sums.size === 0;
  }

  add({ tenant, calls, callMs }: CallUsage): void {
    const sum = this.#sums.get(tenant);
    if (sum === undefined) return void this.#sums.set(tenant, { calls, callMs });
    sum.calls += calls;
    sum.callMs += callMs;
  }

  /** Removes and returns as much as one message can carry. */
  take(): CallUsage[] {
    const taken = [...this.#sums].slice(0, MAX_REPORTED);
    for (const [tenant] of taken) this.#sums.delete(tenant);
    return taken.map(([tenant, { calls, callMs }]) => ({ tenant, calls, callMs: Math.round(callMs) }));
  }
}

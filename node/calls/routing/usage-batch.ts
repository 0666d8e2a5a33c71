/** Sums the calls of each tenant between two reports or commits. */
import { type CallUsage, MAX_REPORTED } from '../../../protocols/schema/budget.ts';

export class UsageBatch {
  readonly #sums = new Map<string, { calls: number; callMs: number; wayMs: number; cpuMs: number }>();

  get isEmpty(): boolean {
    return this.#sums.size === 0;
  }

  add({ tenant, calls, callMs, wayMs = 0, cpuMs = 0 }: CallUsage): void {
    const sum = this.#sums.get(tenant);
    if (sum === undefined) return void this.#sums.set(tenant, { calls, callMs, wayMs, cpuMs });
    sum.calls += calls;
    sum.callMs += callMs;
    sum.wayMs += wayMs;
    sum.cpuMs += cpuMs;
  }

  forget(tenant: string): void {
    this.#sums.delete(tenant);
  }

  /** Removes and returns as many usage entries as fit in one message. */
  take(): CallUsage[] {
    const taken = [...this.#sums].slice(0, MAX_REPORTED);
    for (const [tenant] of taken) this.#sums.delete(tenant);
    return taken.map(([tenant, { calls, callMs, wayMs, cpuMs }]) => ({
      tenant,
      calls,
      callMs: Math.round(callMs),
      wayMs: Math.round(wayMs),
      ...(cpuMs > 0 && { cpuMs }),
    }));
  }
}

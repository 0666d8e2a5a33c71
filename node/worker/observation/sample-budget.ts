/** Bounds the CPU time that samples cost, and shares it among tenants. Deterministic, given a clock. */
import type { Clock } from '../../base/lib/ports.ts';

interface BudgetOptions {
  /** The share of one CPU that samples may cost in the long run. */
  readonly cpuShare: number;
  /** What may be spent at once. */
  readonly burstMs: number;
}

/**
 * New series have a budget with a large burst, so that they are learned quickly. Settled ones have their own, so that
 * no stream of deploys hides a change in their behaviour. Together they allow 0.5 % of a CPU in any hour.
 */
export const BUDGETS = {
  learning: { cpuShare: 0.001, burstMs: 4500 },
  routine: { cpuShare: 0.0025, burstMs: 900 },
} as const;
/** A tenant's own account holds this many bursts, because it counts more of each sample. */
const TENANT_BURSTS = 2;
/** The rest of a sample's cost counts only for its tenant, so that a huge process delays no other tenant's samples. */
const MAX_SHARED_MS = 100;

export class SampleBudget {
  readonly #options: BudgetOptions;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** When each debt will have been paid off. */
  readonly #tenants = new Map<string, number>();
  /** The largest value in `#tenants`. */
  #latestMs = Number.NEGATIVE_INFINITY;
  #node = Number.NEGATIVE_INFINITY;

  constructor(options: BudgetOptions, clock: Pick<Clock, 'monotonicMs'>) {
    this.#options = options;
    this.#clock = clock;
  }

  /** What the tenant has spent recently. The tenant with the least goes first. */
  spentMs(tenant: string): number {
    return this.#debtMs(this.#tenants.get(tenant));
  }

  /**
   * @param reserve the share of the burst that must be left for more urgent samples. A tenant that has spent less than
   * half as much as another may use it, or else that one's targets could take all samples.
   */
  allows(tenant: string, reserve: number): boolean {
    const spentMs = this.spentMs(tenant);
    const isBehind = 2 * spentMs < this.#debtMs(this.#latestMs);
    return (
      this.#debtMs(this.#node) < (isBehind ? 1 : 1 - reserve) * this.#options.burstMs &&
      spentMs < (1 - reserve) * TENANT_BURSTS * this.#options.burstMs
    );
  }

  /** @param competitors the number of tenants that want samples, among which the rate is divided */
  charge(tenant: string, costMs: number, competitors: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, paidAtMs] of this.#tenants) if (paidAtMs <= nowMs) this.#tenants.delete(name);
    this.#node = Math.max(nowMs, this.#node) + Math.min(MAX_SHARED_MS, costMs) / this.#options.cpuShare;
    const paidAtMs = (this.#tenants.get(tenant) ?? nowMs) + (competitors * costMs) / this.#options.cpuShare;
    this.#tenants.set(tenant, paidAtMs);
    this.#latestMs = Math.max(this.#latestMs, paidAtMs);
  }

  #debtMs(paidAtMs = Number.NEGATIVE_INFINITY): number {
    return this.#options.cpuShare * Math.max(0, paidAtMs - this.#clock.monotonicMs());
  }
}

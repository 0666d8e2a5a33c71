/** Bounds the CPU time that samples cost, and shares it among tenants. Deterministic, given a clock. */
import type { Clock } from '../../base/lib/ports.ts';

/** The share of one CPU that samples may cost in the long run. */
export const CPU_SHARE = 0.003;
/** What may be spent at once, so that new functions are learned quickly. */
const BURST_MS = { node: 1000, tenant: 2000 };
/** The rest of a sample's cost counts only for its tenant, so that a huge process delays no other tenant's samples. */
const MAX_SHARED_MS = 50;

export class SampleBudget {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** When each debt will have been paid off. */
  readonly #tenants = new Map<string, number>();
  /** The largest value in `#tenants`. */
  #latestMs = Number.NEGATIVE_INFINITY;
  #node = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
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
      this.#debtMs(this.#node) < (isBehind ? 1 : 1 - reserve) * BURST_MS.node &&
      spentMs < (1 - reserve) * BURST_MS.tenant
    );
  }

  /** @param competitors the number of tenants that want samples, among which the rate is divided */
  charge(tenant: string, costMs: number, competitors: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, paidAtMs] of this.#tenants) if (paidAtMs <= nowMs) this.#tenants.delete(name);
    this.#node = Math.max(nowMs, this.#node) + Math.min(MAX_SHARED_MS, costMs) / CPU_SHARE;
    const paidAtMs = (this.#tenants.get(tenant) ?? nowMs) + (competitors * costMs) / CPU_SHARE;
    this.#tenants.set(tenant, paidAtMs);
    this.#latestMs = Math.max(this.#latestMs, paidAtMs);
  }

  #debtMs(paidAtMs = Number.NEGATIVE_INFINITY): number {
    return CPU_SHARE * Math.max(0, paidAtMs - this.#clock.monotonicMs());
  }
}

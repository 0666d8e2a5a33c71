/** Queue limits: whether another run may wait, for the cluster and for its tenant. */
import { lineageOf } from '../../../protocols/schema/tenant.ts';
import { shareOf } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export interface AdmissionOptions {
  readonly queueLimit: number;
}

export interface AdmissionDependencies {
  readonly stateStore: Pick<StateStore, 'tenants'>;
  /** Both counts include runs that are proposed but not yet committed. */
  readonly queued: () => number;
  readonly queuedWithin: (tenant: string) => number;
}

export class Admission {
  readonly #limit: number;
  readonly #deps: AdmissionDependencies;

  constructor({ queueLimit }: AdmissionOptions, dependencies: AdmissionDependencies) {
    this.#limit = queueLimit;
    this.#deps = dependencies;
  }

  /** How many more runs of the tenant may wait. */
  remaining(tenant: string): number {
    const { stateStore, queued, queuedWithin } = this.#deps;
    const lineage = lineageOf(tenant);
    const free = this.#limit - queued();
    const own = queuedWithin(lineage[0] ?? tenant);
    const share = stateStore.tenants.isEmpty ? free : shareOf(this.#limit, queued() - own) - own;
    const quotas = lineage.map(
      (name) =>
        (stateStore.tenants.get(name)?.limits.queued ?? Number.POSITIVE_INFINITY) - queuedWithin(name),
    );
    return Math.max(0, Math.min(free, share, ...quotas));
  }

  /** Why no more runs of the tenant may wait; null if another run may wait. */
  refusal(tenant: string): string | null {
    const { stateStore, queued, queuedWithin } = this.#deps;
    const lineage = lineageOf(tenant);
    for (const name of lineage) {
      const limit = stateStore.tenants.get(name)?.limits.queued ?? null;
      if (limit !== null && queuedWithin(name) >= limit)
        return `${name} has reached its limit of ${limit} queued runs: try again later`;
    }
    const free = this.#limit - queued();
    if (!stateStore.tenants.isEmpty) {
      const [root = tenant] = lineage;
      const own = queuedWithin(root);
      if (own >= shareOf(this.#limit, queued() - own))
        return `${own} runs of ${root} are queued, and the rest of the queue is reserved for other tenants: try again later`;
    }
    return free > 0
      ? null
      : `the queue is full (${this.#limit} runs are queued); try again later or add a node`;
  }
}

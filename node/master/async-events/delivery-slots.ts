/**
 * Limits each tenant's deliveries in progress. Each one holds a record in the master's memory, and a connection in the
 * thread that all tenants share. There is no common pool, so destinations that hang delay only their own tenant.
 */
import pLimit, { type LimitFunction } from 'p-limit';
import { lineageOf } from '../../../protocols/schema/tenant.ts';

/** For a top-level tenant with its sub-tenants. A sub-tenant can take half of its parent's slots. */
export const TENANT_SLOTS = 64;

export class DeliverySlots {
  readonly #pools = new Map<string, { readonly limit: LimitFunction; users: number }>();

  /** The tenant's own slot is taken first, so that its waiting deliveries hold none of its parent's. */
  take(tenant: string, deliver: () => Promise<void>): Promise<void> {
    const ancestors = lineageOf(tenant).slice(0, -1);
    const parent = ancestors.at(-1);
    const slots = Math.ceil(TENANT_SLOTS / 2 ** ancestors.length);
    const pool = this.#pools.get(tenant) ?? { limit: pLimit(slots), users: 0 };
    this.#pools.set(tenant, pool);
    pool.users += 1;
    return pool.limit(parent === undefined ? deliver : () => this.take(parent, deliver)).finally(() => {
      if (--pool.users === 0) this.#pools.delete(tenant);
    });
  }
}

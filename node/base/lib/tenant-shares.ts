/**
 * The ways in which tenants share a limit: admission to a capacity, eviction from a bounded history, turns at serial
 * work, and slots for concurrent work. Each counts by top-level tenant, so sub-tenants do not multiply a share. Pure.
 */
import { LRUCache } from 'lru-cache';
import pLimit, { type LimitFunction } from 'p-limit';
import { lineageOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex, Mutex } from './mutex.ts';

const SHARE = 0.75;

/**
 * How much of a capacity a tenant may hold. It is a part of what the others leave, so the next tenant finds space
 * (dynamic thresholds; Choudhury and Hahne, 1998). The separate products are exact, also for a `withReserve` capacity.
 */
export const shareOf = (capacity: number, heldByOthers: number): number =>
  Math.ceil(SHARE * capacity - SHARE * heldByOthers);

/** The capacity at which the share of a single tenant is `limit`. Together, tenants can hold a third more. */
export const withReserve = (limit: number): number => limit / SHARE;

/** Tracks what tenants hold of a limit with a reserve. */
export class TenantPool {
  readonly #capacity: number;
  readonly #held = new Map<string, number>();
  #used = 0;

  constructor(limit: number) {
    this.#capacity = withReserve(limit);
  }

  /** Negative if the tenant holds more than its share. */
  remaining(tenant: string): number {
    const own = this.#held.get(topTenantOf(tenant)) ?? 0;
    return shareOf(this.#capacity, this.#used - own) - own;
  }

  /** A negative amount releases capacity. */
  add(tenant: string, amount: number): void {
    const top = topTenantOf(tenant);
    const own = (this.#held.get(top) ?? 0) + amount;
    this.#used += amount;
    if (own === 0) this.#held.delete(top);
    else this.#held.set(top, own);
  }
}

interface Entry<Key extends string | number, Value> {
  readonly top: string;
  readonly value: Value;
  readonly size: number;
  /** The keys of the entry's tenant. */
  readonly recency: LRUCache<Key, true>;
}

/**
 * A bounded map that evicts the least recently used entry of the tenant that has the most. The audit trail replicates
 * this choice, so another rule needs a feature.
 */
export class TenantLru<Key extends string | number, Value> {
  readonly #max: number;
  readonly #onEvict: ((value: Value) => void) | undefined;
  readonly #entries = new Map<Key, Entry<Key, Value>>();
  readonly #byTenant = new Map<string, LRUCache<Key, true>>();
  #size = 0;

  constructor(max: number, onEvict?: (value: Value) => void) {
    this.#max = max;
    this.#onEvict = onEvict;
  }

  /** Counts as a use, unlike `peek`. */
  get(key: Key): Value | undefined {
    const entry = this.#entries.get(key);
    entry?.recency.get(key);
    return entry?.value;
  }

  peek(key: Key): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  /** @param size a positive integer, in the unit of `max`. An entry that exceeds `max` is not stored. */
  set(tenant: string, key: Key, value: Value, size = 1): void {
    this.delete(key);
    if (size > this.#max) return;
    while (this.#size + size > this.#max) this.#evict();
    this.#size += size;
    const top = topTenantOf(tenant);
    // With `max`, each tenant's cache would allocate its full size at once.
    const recency = this.#byTenant.get(top) ?? new LRUCache<Key, true>({ maxSize: this.#max });
    this.#byTenant.set(top, recency.set(key, true, { size }));
    this.#entries.set(key, { top, value, size, recency });
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#size -= entry.size;
    entry.recency.delete(key);
    if (entry.recency.size === 0) this.#byTenant.delete(entry.top);
  }

  keys(): Key[] {
    return [...this.#entries.keys()];
  }

  /** In the order in which they were set. */
  values(): Value[] {
    return Array.from(this.#entries.values(), ({ value }) => value);
  }

  /** Names break a tie, because the order of `#byTenant` differs after a restore from a snapshot. */
  #evict(): void {
    const [, largest] = this.#byTenant.entries().reduce((most, each) => {
      const lead = each[1].calculatedSize - most[1].calculatedSize;
      return lead > 0 || (lead === 0 && each[0] < most[0]) ? each : most;
    });
    const key = largest.rkeys().next().value as Key;
    this.#onEvict?.(this.peek(key) as Value);
    this.delete(key);
  }
}

/** Runs tasks one at a time. A tenant's next task waits for at most one task of each other tenant. */
export class TenantMutex {
  readonly #own = new KeyedMutex<string>();
  readonly #shared = new Mutex();

  take<T>(tenant: string, work: () => Promise<T>): Promise<T> {
    return this.#own.take(topTenantOf(tenant), () => this.#shared.take(work));
  }
}

/** Limits each tenant's concurrent tasks. A sub-tenant can take half of its parent's slots. */
export class TenantSlots {
  readonly #pools = new Map<string, { readonly limit: LimitFunction; users: number }>();
  readonly #slots: number;

  constructor(slots: number) {
    this.#slots = slots;
  }

  /** The tenant's own slot is taken first, so that its waiting tasks hold none of its parent's. */
  take<T>(tenant: string, work: () => Promise<T>): Promise<T> {
    const ancestors = lineageOf(tenant).slice(0, -1);
    const parent = ancestors.at(-1);
    const slots = Math.ceil(this.#slots / 2 ** ancestors.length);
    const pool = this.#pools.get(tenant) ?? { limit: pLimit(slots), users: 0 };
    this.#pools.set(tenant, pool);
    pool.users += 1;
    return pool.limit(parent === undefined ? work : () => this.take(parent, work)).finally(() => {
      if (--pool.users === 0) this.#pools.delete(tenant);
    });
  }
}

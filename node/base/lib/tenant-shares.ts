/**
 * The three ways in which tenants share a limit: admission to a capacity, eviction from a bounded history, and turns at
 * serial work. Each counts by top-level tenant, so sub-tenants do not multiply a share. Pure.
 */
import { LRUCache } from 'lru-cache';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex, Mutex } from './mutex.ts';

const SHARE = 0.75;

/**
 * How much of a capacity a tenant may hold. It is a part of what the others leave, so the next tenant finds space
 * (dynamic thresholds; Choudhury and Hahne, 1998).
 */
export const shareOf = (capacity: number, heldByOthers: number): number =>
  Math.ceil(SHARE * (capacity - heldByOthers));

/** A node's capacity, sized so that the share of a single tenant is `limit`. Together, tenants can hold a third more. */
export class TenantPool {
  readonly #capacity: number;
  readonly #held = new Map<string, number>();
  #used = 0;

  constructor(limit: number) {
    this.#capacity = limit / SHARE;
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

  set(tenant: string, key: Key, value: Value): void {
    this.delete(key);
    if (this.#entries.size >= this.#max) this.#evict();
    const top = topTenantOf(tenant);
    // With `max`, each tenant's cache would allocate its full size at once.
    const recency =
      this.#byTenant.get(top) ?? new LRUCache<Key, true>({ maxSize: this.#max, sizeCalculation: () => 1 });
    this.#byTenant.set(top, recency.set(key, true));
    this.#entries.set(key, { top, value, recency });
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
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
      const lead = each[1].size - most[1].size;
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

/**
 * The ways in which tenants share a limit: admission to a capacity, eviction from a bounded history, turns at serial
 * work, slots for concurrent work, and selection by weight. Each counts by top-level tenant, so sub-tenants do not
 * multiply a share. Pure.
 */
import { LRUCache } from 'lru-cache';
import { lineageOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex, Mutex } from './mutex.ts';

const SHARE = 0.75;
/** A tenant and its sub-tenants together can also take half of what `SHARE` leaves. */
const FAMILY_SHARE = 0.875;

/** The share for whatever belongs to no single tenant. No tenant has this name. */
export const NO_TENANT = '';

/**
 * How much of a capacity a tenant may hold. It is a part of what the others leave, so the next tenant finds space
 * (dynamic thresholds; Choudhury and Hahne, 1998). The separate products are exact, also for a `withReserve` capacity.
 */
export const shareOf = (capacity: number, heldByOthers: number): number =>
  Math.ceil(partOf(capacity, heldByOthers, SHARE));

/** The rule behind every share. A group's part is in turn the capacity of its members. */
export const partOf = (capacity: number, heldByOthers: number, share: number): number =>
  share * capacity - share * heldByOthers;

/** The capacity at which the share of a single tenant is `limit`. Together, tenants can hold a third more. */
export const withReserve = (limit: number): number => limit / SHARE;

/** Amounts by name, without entries for zero. */
class Amounts extends Map<string, number> {
  of(name: string): number {
    return this.get(name) ?? 0;
  }

  add(name: string, amount: number): void {
    const sum = this.of(name) + amount;
    if (sum === 0) this.delete(name);
    else this.set(name, sum);
  }
}

/**
 * Tracks what tenants hold of a limit with a reserve. A top-level tenant and its sub-tenants are a family with one
 * share. Once that is full, the members that hold little divide half of the reserve by the same rule.
 */
export class TenantPool {
  readonly #capacity: number;
  readonly #byTenant = new Amounts();
  readonly #byFamily = new Amounts();
  #used = 0;

  constructor(limit: number) {
    this.#capacity = withReserve(limit);
  }

  /** Negative if the tenant holds more than its share. */
  remaining(tenant: string): number {
    const own = this.#byTenant.of(tenant);
    const family = this.#byFamily.of(topTenantOf(tenant));
    const others = this.#used - family;
    const familyLimit = Math.floor(FAMILY_SHARE * (this.#capacity - others));
    return Math.max(shareOf(this.#capacity, others) - family, shareOf(familyLimit, family - own) - own);
  }

  /** A negative amount releases capacity. */
  add(tenant: string, amount: number): void {
    this.#used += amount;
    this.#byTenant.add(tenant, amount);
    this.#byFamily.add(topTenantOf(tenant), amount);
  }
}

export interface Weights {
  weightOf(tenant: string): number;
}

/** Selects up to `max` items: the first ones of each tenant, in proportion to its weight. No place stays unused. */
export function selectByWeight<Item>(
  items: readonly Item[],
  max: number,
  ownerOf: (item: Item) => string,
  weights: Weights = { weightOf: () => 1 },
): Item[] {
  return [...Map.groupBy(items, (item) => topTenantOf(ownerOf(item)))]
    .flatMap(([top, own]) => own.map((item, at) => ({ item, rank: at / weights.weightOf(top) })))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, max)
    .map(({ item }) => item);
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

/**
 * Limits each top-level tenant's concurrent tasks. A sub-tenant can take half of the slots that its parent and its
 * siblings leave. Waiting tenants take turns.
 */
export class TenantSlots {
  readonly #slots: number;
  /** The tasks in progress of each tenant, including those of its sub-tenants. */
  readonly #held = new Amounts();
  /** The tenant that was served last is at the end. */
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(slots: number) {
    this.#slots = slots;
  }

  async take<T>(tenant: string, work: () => Promise<T>): Promise<T> {
    await new Promise<void>((start) => {
      const queue = this.#waiting.get(tenant) ?? [];
      queue.push(start);
      this.#waiting.set(tenant, queue);
      this.#startWaiting();
    });
    try {
      return await work();
    } finally {
      for (const name of lineageOf(tenant)) this.#held.add(name, -1);
      this.#startWaiting();
    }
  }

  #startWaiting(): void {
    for (const [tenant, queue] of this.#waiting) {
      if (!this.#hasSlot(tenant)) continue;
      for (const name of lineageOf(tenant)) this.#held.add(name, 1);
      queue.shift()?.();
      this.#waiting.delete(tenant);
      if (queue.length > 0) this.#waiting.set(tenant, queue);
    }
  }

  #hasSlot(tenant: string): boolean {
    const [top = 0, ...below] = lineageOf(tenant).map((name) => this.#held.of(name));
    return below.reduce((free, own) => Math.ceil((free + own) / 2) - own, this.#slots - top) > 0;
  }
}

/** The addresses to which the names in one tenant's rules have led. Pure. */
import { LRUCache } from 'lru-cache';
import { canonicalAddress } from '../../base/net/address-ranges.ts';
import { KEEP_MS } from '../../base/net/host-names.ts';
import { isWildcard } from '../../base/net/network-rules.ts';
import { covers, mayNameLeadTo } from '../../base/net/tenant-rules.ts';
import type { Resolution } from './name-server.ts';

export const LONGEST_TTL_MS = 86_400_000;
/** For a tenant with its sub-tenants. */
export const MAX_ADDRESSES = 4096;
/** A full set is reduced to this size, so that not every further answer needs a list of the connections. */
export const AFTER_EVICTION = 3072;
const REMEMBERED_ANSWERS = 256;

/** The size to which the largest of these sets must shrink, so that all together have at most AFTER_EVICTION. */
export function evictionLevel(sizes: readonly number[]): number {
  let left = AFTER_EVICTION;
  let level = 0;
  for (const [at, size] of sizes.toSorted((a, b) => a - b).entries()) {
    level = Math.max(level, Math.floor(left / (sizes.length - at)));
    left -= size;
  }
  return level;
}

interface Entry {
  /** When each address expires. */
  readonly untilMs: Map<string, number>;
  /** The keys of `untilMs`. The same array is returned until they change. */
  list: readonly string[] | null;
}

export class ResolvedNames {
  /** By the name or wildcard of a rule. */
  #entries = new Map<string, Entry>();
  readonly #askedNames = new LRUCache<string, string>({ max: REMEMBERED_ANSWERS });

  get names(): string[] {
    return [...this.#entries.keys()];
  }

  get size(): number {
    return this.#entries.values().reduce((sum, { untilMs }) => sum + untilMs.size, 0);
  }

  readonly addressesOf = (name: string): readonly string[] => {
    const entry = this.#entries.get(name);
    if (entry === undefined) return [];
    entry.list ??= [...entry.untilMs.keys()];
    return entry.list;
  };

  /** The name whose answer last had this address, whether or not a rule allows it. */
  nameOf(address: string): string | undefined {
    return this.#askedNames.peek(address);
  }

  /** Sets the names of the rules. Those that stay keep their addresses. */
  follow(names: readonly string[]): void {
    this.#entries = new Map(
      names.map((name) => [name, this.#entries.get(name) ?? { untilMs: new Map(), list: null }]),
    );
  }

  /** The names of the rules that cover a query. A resolver may have appended a search domain to a plain name. */
  covering(asked: string, searchDomains: readonly string[]): string[] {
    const unqualified = searchDomains.flatMap((domain) =>
      asked.endsWith(`.${domain}`) ? [asked.slice(0, -domain.length - 1)] : [],
    );
    return this.names.filter(
      (name) => covers(name, asked) || (!isWildcard(name) && unqualified.some((each) => covers(name, each))),
    );
  }

  /** The number of addresses that `add` would add at most. */
  countNew(names: readonly string[], { addresses }: Resolution): number {
    const canonical = names.length === 0 ? [] : addresses.map(canonicalAddress);
    const isNew = (name: string) => (address: string) => !this.#entries.get(name)?.untilMs.has(address);
    return names.reduce((sum, name) => sum + canonical.filter(isNew(name)).length, 0);
  }

  /** Returns whether an address is new. */
  add(names: readonly string[], resolution: Resolution, nowMs: number): boolean {
    const addresses = resolution.addresses.map(canonicalAddress);
    const endMs = nowMs + Math.min(resolution.ttlMs, LONGEST_TTL_MS) + KEEP_MS;
    for (const address of addresses) this.#askedNames.set(address, resolution.name);
    const entries = names.flatMap((name) => this.#entries.get(name) ?? []);
    let hasGrown = false;
    for (const address of addresses) {
      if (entries.some(({ untilMs }) => !untilMs.has(address)) && !mayNameLeadTo(address)) continue;
      for (const entry of entries) {
        const known = entry.untilMs.get(address);
        entry.untilMs.set(address, Math.max(endMs, known ?? 0));
        if (known !== undefined) continue;
        entry.list = null;
        hasGrown = true;
      }
    }
    return hasGrown;
  }

  /** Lists the addresses that have expired, and then the next ones to expire until at most `most` would remain. */
  due(nowMs: number, isNeeded: (name: string, address: string) => boolean, most: number): [string, string][] {
    const spare = [...this.#entries]
      .flatMap(([name, { untilMs }]) => Array.from(untilMs, ([address, endMs]) => ({ name, address, endMs })))
      .filter(
        ({ name, address, endMs }) => (endMs <= nowMs || most < MAX_ADDRESSES) && !isNeeded(name, address),
      )
      .sort((a, b) => a.endMs - b.endMs);
    const excess = this.size - most;
    return spare
      .filter(({ endMs }, at) => endMs <= nowMs || at < excess)
      .map(({ name, address }) => [name, address]);
  }

  delete(name: string, address: string): void {
    const entry = this.#entries.get(name);
    if (entry?.untilMs.delete(address)) entry.list = null;
  }
}

/**
 * The node's own lookups of host names. Those in rules need them too, because a function may find a name in /etc/hosts,
 * or learn its address from another service.
 */
import { pause } from '../lib/pause.ts';
import type { Clock } from '../lib/ports.ts';
import { canonicalAddress } from './address-ranges.ts';
import { parseNetwork } from './dial-rules.ts';

/** Programs cache answers for longer than they should, so an address stays for this long after its TTL. */
export const KEEP_MS = 300_000;
/** The age from which the node looks a name up again when it is used. */
export const REFRESH_MS = 30_000;
const MAX_ADDRESSES = 256;

/** The host names in a list that also has addresses and CIDR ranges. */
export const namesAmong = (hosts: readonly string[]): string[] =>
  hosts.filter((host) => parseNetwork(host) === null);

interface Entry {
  /** When each address was last returned, oldest first. */
  readonly seenAtMs: Map<string, number>;
  askedAtMs: number;
  lookup: Promise<void> | null;
}

export interface HostNameDependencies {
  /** See `LookUp`. */
  readonly lookup: (name: string, tenant: string | null) => Promise<readonly { readonly address: string }[]>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class HostNames {
  readonly #deps: HostNameDependencies;
  readonly #entries = new Map<string, Entry>();

  constructor(dependencies: HostNameDependencies) {
    this.#deps = dependencies;
  }

  readonly addressesOf = (name: string): string[] =>
    [...(this.#entries.get(name)?.seenAtMs.keys() ?? [])].sort();

  /** Replaces each host name with its known addresses. */
  expand(hosts: readonly string[]): string[] {
    return hosts.flatMap((host) => (parseNetwork(host) === null ? this.addressesOf(host) : [host]));
  }

  isKnown(name: string): boolean {
    return Number.isFinite(this.#entries.get(name)?.askedAtMs);
  }

  /** Looks up the names whose last lookup is at least `maxAgeMs` old. Returns whether there were any. Never rejects. */
  async refresh(names: readonly string[], tenant: string | null, maxAgeMs: number): Promise<boolean> {
    const lookups = names.flatMap((name) => this.#refresh(name, tenant, maxAgeMs) ?? []);
    await Promise.all(lookups);
    return lookups.length > 0;
  }

  /** Like `refresh`, but waits only for so long. The lookups continue. */
  async refreshWithin(
    names: readonly string[],
    tenant: string | null,
    patienceMs: number,
    clock: Clock,
  ): Promise<void> {
    if (names.length === 0) return;
    const done = new AbortController();
    void this.refresh(names, tenant, REFRESH_MS).then(() => done.abort());
    await pause(clock, patienceMs, done.signal);
  }

  keepOnly(names: readonly string[]): void {
    const kept = new Set(names);
    for (const name of this.#entries.keys()) if (!kept.has(name)) this.#entries.delete(name);
  }

  #refresh(name: string, tenant: string | null, maxAgeMs: number): Promise<void> | null {
    const entry = this.#entries.get(name) ?? {
      seenAtMs: new Map(),
      askedAtMs: Number.NEGATIVE_INFINITY,
      lookup: null,
    };
    this.#entries.set(name, entry);
    if (this.#deps.clock.monotonicMs() - entry.askedAtMs >= maxAgeMs)
      entry.lookup ??= this.#lookUp(name, tenant, entry);
    return entry.lookup;
  }

  async #lookUp(name: string, tenant: string | null, entry: Entry): Promise<void> {
    // An outage of the name server must not cut a function off from its database, but a deleted name expires.
    const found = await this.#deps
      .lookup(name, tenant)
      .catch(({ code }: NodeJS.ErrnoException) => (code === 'ENOTFOUND' ? [] : null));
    const nowMs = this.#deps.clock.monotonicMs();
    entry.askedAtMs = nowMs;
    entry.lookup = null;
    if (found === null) return;
    const { seenAtMs } = entry;
    for (const address of found.map((each) => canonicalAddress(each.address))) {
      seenAtMs.delete(address);
      seenAtMs.set(address, nowMs);
    }
    for (const [address, atMs] of seenAtMs)
      if (nowMs - atMs >= KEEP_MS || seenAtMs.size > MAX_ADDRESSES) seenAtMs.delete(address);
  }
}

/** The addresses of the host names in network rules. The node resolves them, so that a function has no say in it. */
import pLimit from 'p-limit';
import type { Clock } from '../../base/lib/ports.ts';
import { canonicalAddress } from '../../base/net/address-ranges.ts';
import { DialRules, parseNetwork } from '../../base/net/dial-rules.ts';

/** Functions cache answers, and some name servers give a different one each time, so old addresses stay this long. */
export const KEEP_MS = 300_000;
const MAX_ADDRESSES = 256;
/** Lookups occupy the thread pool, which the Raft log needs too. */
const LOOKUPS_AT_A_TIME = 2;
/** A name may lead to loopback or a private address, but never to a metadata service. */
const RULES = new DialRules({ listen: [], allowed: [] });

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
  readonly lookup: (name: string) => Promise<readonly { readonly address: string }[]>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class HostNames {
  readonly #deps: HostNameDependencies;
  readonly #limit = pLimit(LOOKUPS_AT_A_TIME);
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

  /** Looks up the names whose last lookup is at least `maxAgeMs` old. Never rejects. */
  async refresh(names: readonly string[], maxAgeMs: number): Promise<void> {
    await Promise.all(names.map((name) => this.#refresh(name, maxAgeMs)));
  }

  keepOnly(names: readonly string[]): void {
    for (const name of this.#entries.keys()) if (!names.includes(name)) this.#entries.delete(name);
  }

  async #refresh(name: string, maxAgeMs: number): Promise<void> {
    const entry = this.#entries.get(name) ?? {
      seenAtMs: new Map(),
      askedAtMs: Number.NEGATIVE_INFINITY,
      lookup: null,
    };
    this.#entries.set(name, entry);
    if (this.#deps.clock.monotonicMs() - entry.askedAtMs >= maxAgeMs)
      entry.lookup ??= this.#lookUp(name, entry);
    await entry.lookup;
  }

  async #lookUp(name: string, entry: Entry): Promise<void> {
    // An outage of the name server must not cut a function off from its database, but a deleted name expires.
    const found = await this.#limit(() => this.#deps.lookup(name)).catch(({ code }: NodeJS.ErrnoException) =>
      code === 'ENOTFOUND' ? [] : null,
    );
    const nowMs = this.#deps.clock.monotonicMs();
    entry.askedAtMs = nowMs;
    entry.lookup = null;
    if (found === null) return;
    const { seenAtMs } = entry;
    for (const address of found.map((each) => canonicalAddress(each.address))) {
      seenAtMs.delete(address);
      if (RULES.permits(address)) seenAtMs.set(address, nowMs);
    }
    for (const [address, atMs] of seenAtMs)
      if (nowMs - atMs >= KEEP_MS || seenAtMs.size > MAX_ADDRESSES) seenAtMs.delete(address);
  }
}

/**
 * Expands join targets into addresses to try, by DNS lookup or LAN discovery. The results are only candidates: the
 * joining node must still prove its token, and the cluster must prove that it knows the token.
 */
import { lookup, resolveSrv } from 'node:dns/promises';
import type { Logger } from '../../base/lib/ports.ts';
import { formatHostPort } from '../../base/net/addresses.ts';
import { type DnsName, LAN, parseDnsName } from '../../base/net/join-targets.ts';

/** Maximum DNS results per name. A subset of the members is enough to find a larger cluster. */
const MAX_DNS_RECORDS = 64;

export interface Resolver {
  /** Resolves a name to IP addresses with the system resolver. Rejects if the name has no address. */
  addresses(name: string): Promise<readonly string[]>;
  /** Returns the name's SRV records (RFC 2782). */
  services(
    name: string,
  ): Promise<readonly { readonly host: string; readonly port: number; readonly priority: number }[]>;
}

const systemResolver: Resolver = {
  addresses: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  services: async (name) =>
    (await resolveSrv(name)).map(({ name: host, ...record }) => ({ host, ...record })),
};

export interface Candidate {
  /** HOST:PORT or multiaddr. */
  readonly target: string;
  /** True if the candidate came from DNS or LAN discovery, in which case it may be this node itself. */
  readonly isDiscovered: boolean;
  /** True if the candidate may belong to another cluster. */
  readonly mayBeForeign: boolean;
}

/** The candidate for a configured target or a known peer's address. */
export const configuredCandidate = (target: string): Candidate => ({
  target,
  isDiscovered: false,
  mayBeForeign: false,
});

export interface DiscoveryDependencies {
  /** Multiaddrs of the nodes discovered on the LAN. */
  readonly neighbours: () => readonly string[];
  readonly logger: Logger;
  readonly resolver?: Resolver;
}

export class Discovery {
  readonly #targets: readonly string[];
  readonly #deps: DiscoveryDependencies;

  /** @param options.targets join targets, in the forms that `checkJoin` accepts */
  constructor(options: { readonly targets: readonly string[] }, dependencies: DiscoveryDependencies) {
    this.#targets = options.targets;
    this.#deps = dependencies;
  }

  /** Returns the current candidates in the order of the targets. Names are resolved on every call. */
  async find(): Promise<readonly Candidate[]> {
    const found = await Promise.all(this.#targets.map((target) => this.#candidates(target)));
    return found.flat();
  }

  async #candidates(target: string): Promise<readonly Candidate[]> {
    if (target === LAN) {
      const discovered = this.#deps.neighbours();
      return discovered.map((address) => ({ target: address, isDiscovered: true, mayBeForeign: true }));
    }
    const name = parseDnsName(target);
    if (name === null) return [configuredCandidate(target)];
    const answers = await this.#lookUp(name).catch((error: Error) => {
      this.#deps.logger.warn({ name: name.name, reason: error.message }, 'name not found');
      return [];
    });
    return answers
      .slice(0, MAX_DNS_RECORDS)
      .map((end) => ({ target: formatHostPort(end), isDiscovered: true, mayBeForeign: false }));
  }

  async #lookUp({
    name,
    port,
  }: DnsName): Promise<readonly { readonly host: string; readonly port: number }[]> {
    const { resolver = systemResolver } = this.#deps;
    if (port !== null) return (await resolver.addresses(name)).map((host) => ({ host, port }));
    return (await resolver.services(name)).toSorted((left, right) => left.priority - right.priority);
  }
}

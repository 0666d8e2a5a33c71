/**
 * Whom to ask to be let in, where people don't write the members themselves: all that a name in DNS stands for, or who is
 * heard on the LAN. What is found are candidates: who joins through one still proves its token, and is shown that its
 * cluster knows it.
 */
import { lookup, resolveSrv } from 'node:dns/promises';
import type { Logger } from '../lib/ports.ts';
import { formatHostPort } from '../net/addresses.ts';
import { type DnsName, LAN, parseDnsName } from '../net/join-targets.ts';

/** Larger clusters are found by some of their members. */
const MOST_ANSWERS = 64;

export interface Resolver {
  /** The IP addresses of a name, as the machine knows it; rejects when it has none. */
  addresses(name: string): Promise<readonly string[]>;
  /** Its SRV records (RFC 2782). */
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
  /** It answered to a search, so it may be this node itself. */
  readonly isFound: boolean;
  /** It may well be of another cluster. */
  readonly isStranger: boolean;
}

/** Of a target that somebody wrote, or that is known. */
export const plain = (target: string): Candidate => ({ target, isFound: false, isStranger: false });

export interface DiscoveryDependencies {
  /** Multiaddrs of nodes that were heard on the LAN. */
  readonly neighbours: () => readonly string[];
  readonly logger: Logger;
  readonly resolver?: Resolver;
}

export class Discovery {
  readonly #targets: readonly string[];
  readonly #deps: DiscoveryDependencies;

  /** @param options.targets as `checkJoin` reads them */
  constructor(options: { readonly targets: readonly string[] }, dependencies: DiscoveryDependencies) {
    this.#targets = options.targets;
    this.#deps = dependencies;
  }

  /** Whom to ask now, in the order of the targets. Names are looked up each time. */
  async find(): Promise<readonly Candidate[]> {
    const found = await Promise.all(this.#targets.map((target) => this.#candidates(target)));
    return found.flat();
  }

  async #candidates(target: string): Promise<readonly Candidate[]> {
    if (target === LAN) {
      const heard = this.#deps.neighbours();
      return heard.map((address) => ({ target: address, isFound: true, isStranger: true }));
    }
    const name = parseDnsName(target);
    if (name === null) return [plain(target)];
    const answers = await this.#lookUp(name).catch((error: Error) => {
      this.#deps.logger.warn({ name: name.name, reason: error.message }, 'name not found');
      return [];
    });
    return answers
      .slice(0, MOST_ANSWERS)
      .map((end) => ({ target: formatHostPort(end), isFound: true, isStranger: false }));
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

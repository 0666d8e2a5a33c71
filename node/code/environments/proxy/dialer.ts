/** Decides whether a build may reach a host, and connects only to the addresses that passed that check. */

import type { LookupAddress } from 'node:dns';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { LRUCache } from 'lru-cache';
import { Mutex } from '../../../base/lib/mutex.ts';
import { overlapsWith } from '../../../base/net/address-ranges.ts';
import { type DialRules, networks } from '../../../base/net/dial-rules.ts';
import type { ClusterMachines } from '../../../base/net/exposure.ts';
import type { HttpRoute } from '../../../base/net/http-client.ts';
import { endpointOf, RegistryPolicy } from '../../../base/net/registry-policy.ts';
import {
  authorizationFor,
  connectToUpstream,
  established,
  isSocks,
  secured,
  tunnelThrough,
  type UpstreamSettings,
  upstreamFor,
} from '../../../base/net/upstream-proxy.ts';

/** The operator's settings that decide where one build may connect, and through which proxy. */
export interface BuildRoutes {
  readonly registries: readonly string[];
  readonly upstream: UpstreamSettings;
}

export interface DialerDependencies {
  readonly rules: DialRules;
  /** The addresses of this machine's interfaces. */
  readonly ownAddresses: readonly string[];
  readonly machines: Pick<ClusterMachines, 'apis'> & {
    /** The current addresses and ranges of all members. */
    ranges(): Promise<readonly string[]>;
  };
  readonly lookup: (host: string) => Promise<readonly LookupAddress[]>;
}

export class Refusal extends Error {}

const MAX_LOOKUPS = 32;
const THIS_MACHINE = ['127.0.0.0/8', '0.0.0.0/8', '::1', '::'];

export class Dialer {
  readonly #upstream: UpstreamSettings;
  readonly #deps: DialerDependencies;
  readonly #policy: RegistryPolicy;
  readonly #own: ReturnType<typeof networks>;
  /** DNS lookups share the thread pool with the Raft log, so each build runs only one lookup at a time. */
  readonly #resolver = new Mutex();
  #pendingLookups = 0;
  /** DNS results are cached, because an installer opens dozens of connections to one host. */
  readonly #lookups = new LRUCache<string, Promise<readonly LookupAddress[]>>({
    max: MAX_LOOKUPS,
    ttl: 10_000,
  });

  constructor({ registries, upstream }: BuildRoutes, dependencies: DialerDependencies) {
    this.#upstream = upstream;
    this.#deps = dependencies;
    this.#policy = new RegistryPolicy(registries, dependencies.rules, dependencies.machines);
    this.#own = networks([...THIS_MACHINE, ...dependencies.ownAddresses]);
  }

  /**
   * Returns the URL of the operator's proxy, or the addresses to connect to directly.
   * @throws a Refusal if the build may not reach the host, or the error of a failed DNS lookup
   */
  async route(url: URL): Promise<URL | readonly LookupAddress[]> {
    const upstream = upstreamFor(this.#upstream, url);
    const endpoint = endpointOf(url);
    if (upstream !== null && this.#policy.lists(endpoint)) return upstream;
    // A failed DNS lookup need not be an error, because a node behind a proxy often cannot resolve outside names.
    const found = await this.#resolve(endpoint.host).catch((error: unknown) => {
      if (upstream !== null) return [];
      this.#lookups.delete(endpoint.host);
      throw error;
    });
    const isMember = overlapsWith(await this.#deps.machines.ranges());
    const permitted = found.filter(({ address }) => this.#permits(url, address, isMember(address)));
    // The operator's proxy may choose any of the addresses, so with a proxy all addresses must be permitted.
    if (upstream === null ? permitted.length > 0 : permitted.length === found.length)
      return upstream ?? permitted;
    const refused = found.filter((each) => !permitted.includes(each)).map(({ address }) => address);
    throw new Refusal(this.#policy.refusalOf(endpoint, refused));
  }

  /** Opens a byte stream to the URL's host and port. The stream stays open until the signal aborts. */
  async tunnel(url: URL, signal: AbortSignal): Promise<Socket> {
    return open(await this.route(url), url, signal);
  }

  /**
   * Opens a connection for a plain HTTP request. The request is not tunnelled through an HTTP proxy, because many
   * proxies allow tunnels only to port 443.
   */
  async http(url: URL, signal: AbortSignal): Promise<HttpRoute> {
    const route = await this.route(url);
    const path = url.pathname + url.search;
    if (route instanceof URL && !isSocks(route)) {
      const socket = await connectToUpstream(route, signal);
      return { socket, path: url.origin + path, headers: authorizationFor(route) };
    }
    const plain = await open(route, url, signal);
    const socket = url.protocol === 'https:' ? await secured(endpointOf(url), signal, plain) : plain;
    return { socket, path, headers: {} };
  }

  /**
   * Whether the build may connect to `address`. The REST API trusts local connections from the daemon's user, so even
   * --allow-dial does not let a build reach the node's own machine. Other members count as private addresses.
   */
  #permits(url: URL, address: string, isMember: boolean): boolean {
    const isOwn = this.#own.check(address, isIP(address) === 4 ? 'ipv4' : 'ipv6');
    const needsListing = isOwn || (isMember && !this.#deps.rules.exempts(address));
    if (needsListing && !this.#policy.lists(endpointOf(url))) return false;
    return this.#policy.rulesFor(url).permitsOutside(address);
  }

  async #resolve(host: string): Promise<readonly LookupAddress[]> {
    if (isIP(host) !== 0) return [{ address: host, family: isIP(host) }];
    const known = this.#lookups.get(host);
    if (known !== undefined) return known;
    if (this.#pendingLookups === MAX_LOOKUPS) throw new Error('the build resolves too many names at once');
    this.#pendingLookups++;
    const found = this.#resolver.take(() => this.#deps.lookup(host)).finally(() => this.#pendingLookups--);
    this.#lookups.set(host, found);
    return found;
  }
}

function open(route: URL | readonly LookupAddress[], url: URL, signal: AbortSignal): Promise<Socket> {
  if (route instanceof URL) return tunnelThrough(route, endpointOf(url), signal);
  const lookup: LookupFunction = (_host, _options, callback) => process.nextTick(callback, null, [...route]);
  const options = { ...endpointOf(url), lookup, autoSelectFamily: true, noDelay: true };
  return established(connect(options), signal);
}

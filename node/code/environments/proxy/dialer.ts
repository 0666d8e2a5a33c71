/** Decides whether a build may reach a host, and connects only to the addresses that passed that check. */

import type { LookupAddress } from 'node:dns';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { LRUCache } from 'lru-cache';
import { endpointOf } from '../../../base/net/endpoints.ts';
import type { HttpRoute } from '../../../base/net/http-client.ts';
import { type CurrentPermit, judgeBy } from '../../../base/net/permit.ts';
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
  readonly permit: CurrentPermit;
  readonly lookup: (host: string) => Promise<readonly LookupAddress[]>;
}

const MAX_LOOKUPS = 32;

export class Dialer {
  readonly #routes: BuildRoutes;
  readonly #deps: DialerDependencies;
  #pendingLookups = 0;
  /** DNS results are cached, because an installer opens dozens of connections to one host. */
  readonly #lookups = new LRUCache<string, Promise<readonly LookupAddress[]>>({
    max: MAX_LOOKUPS,
    ttl: 10_000,
  });

  constructor(routes: BuildRoutes, dependencies: DialerDependencies) {
    this.#routes = routes;
    this.#deps = dependencies;
  }

  /**
   * Returns the URL of the operator's proxy, or the addresses to connect to directly.
   * @throws ForbiddenHost if the build may not reach the host, or the error of a failed DNS lookup
   */
  async route(url: URL): Promise<URL | readonly LookupAddress[]> {
    const permit = await this.#deps.permit();
    const judge = judgeBy({ ...permit, registries: [...permit.registries, ...this.#routes.registries] });
    const upstream = upstreamFor(this.#routes.upstream, url);
    const endpoint = endpointOf(url);
    if (upstream !== null && judge.lists(endpoint)) return upstream;
    // A failed DNS lookup need not be an error, because a node behind a proxy often cannot resolve outside names.
    const found = await this.#resolve(endpoint.host).catch((error: unknown) => {
      if (upstream !== null) return [];
      this.#lookups.delete(endpoint.host);
      throw error;
    });
    const permitted = found.filter(({ address }) => judge.permits(endpoint, address));
    // The operator's proxy may choose any of the addresses, so with a proxy all addresses must be permitted.
    if (upstream === null ? permitted.length > 0 : permitted.length === found.length)
      return upstream ?? permitted;
    const refused = found.filter((each) => !permitted.includes(each)).map(({ address }) => address);
    throw judge.refusalOf(endpoint, refused);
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

  async #resolve(host: string): Promise<readonly LookupAddress[]> {
    if (isIP(host) !== 0) return [{ address: host, family: isIP(host) }];
    const known = this.#lookups.get(host);
    if (known !== undefined) return known;
    if (this.#pendingLookups === MAX_LOOKUPS) throw new Error('the build resolves too many names at once');
    this.#pendingLookups++;
    const found = this.#deps.lookup(host).finally(() => this.#pendingLookups--);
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

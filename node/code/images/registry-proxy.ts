/** Connects image pulls through the operator's proxy, by the rules that apply to builds. */

import { isLoopback } from '../../base/net/addresses.ts';
import { endpointOf } from '../../base/net/endpoints.ts';
import type { HttpRoute } from '../../base/net/http-client.ts';
import { secured, type UpstreamSettings, upstreamFor } from '../../base/net/upstream-proxy.ts';
import type { Dialer } from '../environments/proxy/dialer.ts';

/** Opens the connection for one request, or returns null if the request does not use a proxy. */
export type ConnectByProxy = (url: URL, signal: AbortSignal) => Promise<HttpRoute | null>;

/** @param newDialer creates a dialer for `upstream`. Each request gets its own, because a dialer caches and limits lookups. */
export const connectByProxy =
  (upstream: UpstreamSettings, newDialer: () => Dialer): ConnectByProxy =>
  async (url, signal) => {
    // As with Docker, loopback bypasses the proxy, for which the address would mean another machine.
    if (isLoopback(url.hostname) || upstreamFor(upstream, url) === null) return null;
    if (url.protocol === 'http:') return newDialer().http(url, signal);
    const socket = await secured(endpointOf(url), signal, await newDialer().tunnel(url, signal));
    return { socket, path: url.pathname + url.search, headers: {} };
  };

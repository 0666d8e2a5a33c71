/**
 * Limits the connections of one listener in one gateway, in total and per client network. A connection counts from the
 * moment it is accepted. At a limit, the connection that has been without a request for the longest is evicted, even if
 * it has never sent one. If all are busy, the new connection gets a 503. See connection-shares.ts for busy connections.
 */
import { isLoopback, networkOf } from '../../base/net/addresses.ts';
import { ApiError } from './errors.ts';
import { isTrustedProxy, type ProxyRanges } from './trusted-proxies.ts';

export interface ConnectionLimits {
  readonly maxConnections: number;
  /** The connection limit per client address. Loopback is exempt, because reverse proxies connect from loopback. */
  readonly maxConnectionsPerAddress: number;
  /** These are exempt from the limit per address too. @default none */
  readonly trustedProxies?: ProxyRanges;
}

/** Extra connections for trusted local users, so that an operator can connect when the limit is reached. */
export const EXTRA_TRUSTED_CONNECTIONS = 64;
/** The share of the descriptors that is left for pipes, links and refused connections. */
const RESERVED_SHARE = 1 / 8;
/** Three quarters of the connections may have a request that waits, and with it a second descriptor. */
const DESCRIPTORS_PER_CONNECTION = 1.75;
/** These bound the memory for buffers where descriptors are plentiful. */
const MOST = { api: 4096, urls: 65_536 };

/** Divides the descriptors of a gateway between its two listeners. */
export function connectionsFor(openFiles: number): { maxConnections: number; maxUrlConnections: number } {
  const total = Math.floor((openFiles * (1 - RESERVED_SHARE)) / DESCRIPTORS_PER_CONNECTION);
  const maxConnections = Math.min(MOST.api, Math.floor(total / 2));
  return { maxConnections, maxUrlConnections: Math.min(MOST.urls, total - maxConnections) };
}

export const tooManyConnections = (whose = 'there are'): ApiError =>
  new ApiError('UNAVAILABLE', `${whose} too many connections to this node: close some, or try again later`, {
    'retry-after': '5',
  });

/** An admitted connection. It starts idle. */
export interface Place {
  /** Whether it is beyond the limit, and may stay only if it belongs to a trusted local user. */
  readonly needsTrust: boolean;
  setIdle(isIdle: boolean): void;
  /** Idempotent. */
  leave(): void;
}

interface Group {
  count: number;
  /** Closes each idle connection, the longest idle first. */
  readonly idle: Set<() => void>;
}

export class Connections {
  readonly #limits: ConnectionLimits;
  readonly #all: Group = { count: 0, idle: new Set() };
  readonly #networks = new Map<string, Group>();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
  }

  /** @param onEvict closes the connection, which has already left */
  admit(address: string, onEvict: () => void): Place | ApiError {
    const isLocal = isLoopback(address);
    const isExempt = isLocal || isTrustedProxy(address, this.#limits.trustedProxies ?? []);
    return this.#admit(isExempt ? null : networkOf(address), isLocal, onEvict);
  }

  /** Like `admit`, for a connection of a tenant's process. All of those together count as one address. */
  admitTenant(tenant: string, onEvict: () => void): Place | ApiError {
    return this.#admit(`tenant ${tenant}`, false, onEvict);
  }

  #admit(network: string | null, isLocal: boolean, onEvict: () => void): Place | ApiError {
    const { maxConnections, maxConnectionsPerAddress } = this.#limits;
    const own = network === null ? undefined : this.#networks.get(network);
    if (own !== undefined && own.count >= maxConnectionsPerAddress && !evictFrom(own))
      return tooManyConnections(`${network} has`);
    if (this.#all.count >= maxConnections) evictFrom(this.#all);
    if (this.#all.count >= maxConnections + (isLocal ? EXTRA_TRUSTED_CONNECTIONS : 0))
      return tooManyConnections();
    return this.#enter(network, onEvict);
  }

  #enter(network: string | null, onEvict: () => void): Place {
    let groups = [this.#all];
    if (network !== null) {
      const own = this.#networks.get(network) ?? { count: 0, idle: new Set() };
      this.#networks.set(network, own);
      groups.push(own);
    }
    const evict = (): void => {
      place.leave();
      onEvict();
    };
    const place: Place = {
      needsTrust: this.#all.count >= this.#limits.maxConnections,
      setIdle(isIdle) {
        for (const { idle } of groups)
          if (isIdle) idle.add(evict);
          else idle.delete(evict);
      },
      leave: () => {
        place.setIdle(false);
        for (const group of groups) group.count -= 1;
        if (network !== null && groups[1]?.count === 0) this.#networks.delete(network);
        groups = [];
      },
    };
    for (const group of groups) group.count += 1;
    place.setIdle(true);
    return place;
  }
}

function evictFrom({ idle }: Group): boolean {
  const [evict] = idle;
  evict?.();
  return evict !== undefined;
}

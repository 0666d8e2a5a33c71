/**
 * Shares the connections of one listener between the requests that may wait: calls, waits for runs, streams and
 * transfers. These requests may use three quarters of the connections, so that probes, operators and short requests
 * can always connect.
 *
 * As with other limits, each holder gets a part of what the others leave. One function alone can take two thirds of the
 * pool, and competing functions converge on equal shares as their requests end.
 */

import type { FastifyReply } from 'fastify';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { memoized } from '../../base/lib/memoized.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { partOf } from '../../base/lib/tenant-shares.ts';
import { isLoopback, networkOf } from '../../base/net/addresses.ts';
import type { ConnectionLimits } from './connections.ts';
import { ApiError } from './errors.ts';

const POOL_SHARE = 0.75;
/** One function alone is refused at two thirds of the pool. */
const CROWDED_SHARE = 0.55;
const UNUSED_ACCOUNTS = 1024;

/** The REST listener has two pools of half the size: one for direct calls in a gateway, and one in the daemon. */
export const halved = (limits: ConnectionLimits): ConnectionLimits => ({
  maxConnections: limits.maxConnections / 2,
  maxConnectionsPerAddress: limits.maxConnectionsPerAddress,
});

export interface Holder {
  readonly tenant: string;
  /** What the request waits for, such as `function resize`. */
  readonly subject: string;
}

/**
 * Returns the name under which a function's share of the connections is counted. Direct and durable calls to all
 * versions of the function use the same share.
 */
export const functionSubject = (name: string): string => `function ${name}`;

export const holderOf = memoized(
  (task: Task): Holder => ({ tenant: tenantOf(task), subject: functionSubject(task.name) }),
);

export const overShare = ({ subject }: Holder, closesConnection: boolean): ApiError =>
  new ApiError(
    'QUEUE_FULL',
    `${subject} has too many requests in progress for its share of this node's connections; this request did not start, so retry later or use another node`,
    { 'retry-after': '1', ...(closesConnection && { connection: 'close' }) },
  );

interface Account {
  readonly key: string;
  readonly share: number;
}

/**
 * Returns the accounts that a connection is charged to. They include the top-level tenant, because a tenant can name
 * any number of sub-tenants.
 */
const accountsOf = memoized(({ tenant, subject }: Holder): readonly Account[] => [
  { key: `${topTenantOf(tenant)}.`, share: 8 / 9 },
  { key: tenant, share: 9 / 10 },
  { key: `${tenant} ${subject}`, share: 5 / 6 },
]);

class Pool {
  readonly #size: number;
  /** Accounts at zero are removed in bulk, because a map is slow to remove and add the same key for each request. */
  readonly #held = new Map<string, number>();
  used = 0;

  constructor(connections: number) {
    this.#size = Math.ceil(connections * POOL_SHARE);
  }

  get isCrowded(): boolean {
    return this.used >= CROWDED_SHARE * this.#size;
  }

  admits(accounts: readonly Account[]): boolean {
    if (!this.isCrowded) return true;
    let limit = this.#size;
    let held = this.used;
    for (const { key, share } of accounts) {
      const own = this.#held.get(key) ?? 0;
      limit = partOf(limit, held - own, share);
      held = own;
    }
    return held < Math.fround(limit);
  }

  add(accounts: readonly Account[], change: 1 | -1): void {
    const held = this.#held;
    this.used += change;
    for (const { key } of accounts) held.set(key, (held.get(key) ?? 0) + change);
    if (held.size <= 2 * accounts.length * this.used + UNUSED_ACCOUNTS) return;
    for (const [key, count] of held) if (count === 0) held.delete(key);
  }
}

export class ConnectionShares {
  readonly #limits: ConnectionLimits;
  readonly #listener: Pool;
  /**
   * One connection pool per client network. The per-address limit is also shared between tenants, because a load
   * balancer sends the requests of all tenants and its own probes from one address.
   */
  readonly #networks = new Map<string, Pool>();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
    this.#listener = new Pool(limits.maxConnections);
  }

  /**
   * Takes a connection slot, and returns a function that must be called once to release it. Returns null if the holder
   * has used up its share.
   * @param address the client's address, or empty if the connection is charged to no client
   */
  take(holder: Holder, address: string): Cancel | null {
    const network = address === '' || isLoopback(address) ? null : networkOf(address);
    const accounts = accountsOf(holder);
    const remote =
      network === null
        ? null
        : (this.#networks.get(network) ?? new Pool(this.#limits.maxConnectionsPerAddress));
    if (!this.#listener.admits(accounts) || remote?.admits(accounts) === false) return null;
    const count = (change: 1 | -1): void => {
      this.#listener.add(accounts, change);
      if (network === null || remote === null) return;
      remote.add(accounts, change);
      if (remote.used === 0) this.#networks.delete(network);
      else this.#networks.set(network, remote);
    };
    count(1);
    return () => count(-1);
  }

  /** Whether a function is about to be refused. */
  get isCrowded(): boolean {
    return this.#listener.isCrowded;
  }

  /**
   * Counts the request against the holder's share of the connections until its response ends. Returns a 429 error if
   * the holder's share is used up.
   */
  hold(reply: FastifyReply, holder: Holder, address: string): ApiError | null {
    if (reply.raw.destroyed) return null;
    const release = this.take(holder, address);
    // Closing before the body is read could reset the connection and lose the response.
    if (release === null) return overShare(holder, reply.request.raw.complete);
    reply.raw.once('close', release);
    return null;
  }
}

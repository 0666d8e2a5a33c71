/** Divides between tenants what their DNS queries cost the daemon. */
import { LRUCache } from 'lru-cache';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { TenantPool, TenantSlots } from '../../base/lib/tenant-shares.ts';
import { Account, Turns } from '../../base/lib/turns.ts';

/** Each of these holds a socket. They count for each upstream server, so a silent one leaves the others usable. */
export const AT_A_TIME = { queries: 512, connections: 128 };
export const PERIOD_MS = 100;
/** The table limits only packets, and one TCP packet can carry thousands of queries. A change is one of the table. */
export const PER_PERIOD = { tcpQueries: 100, changes: 20 };
const MAX_ACCOUNTS = 4096;

/** One tenant's access to what all share. */
export interface NameShare {
  /** Returns a function that releases the place, or null if the tenant has its share. */
  hold(kind: keyof typeof AT_A_TIME, server: number): (() => void) | null;
  /** Resolves when the rate of the tenant, with its sub-tenants, permits one more. */
  pace(kind: keyof typeof PER_PERIOD): Promise<void>;
  /** Runs `work` in the tenant's turn at the event loop. */
  inTurn<Result>(work: () => Result | Promise<Result>): Promise<Result>;
}

export class NameShares {
  readonly #clock: Clock;
  readonly #turns: Turns;
  readonly #families = new LRUCache<string, Account>({ max: MAX_ACCOUNTS });
  readonly #pools = new Map<string, TenantPool>();
  readonly #rates = {
    tcpQueries: new TenantSlots(PER_PERIOD.tcpQueries),
    changes: new TenantSlots(PER_PERIOD.changes),
  };

  constructor(clock: Clock) {
    this.#clock = clock;
    // The idle time only serves an estimate that nothing here reads.
    this.#turns = new Turns({ clock, idleMs: () => 0 });
    // With short turns, a busy daemon would handle only one message for each poll.
    this.#turns.hasShortTurns = false;
  }

  of(tenant: string): NameShare {
    const top = topTenantOf(tenant);
    const family = this.#families.get(top) ?? new Account(this.#turns.root);
    this.#families.set(top, family);
    const account = new Account(family);
    return {
      hold: (kind, server) => {
        const pool = this.#pools.getOrInsertComputed(
          `${kind} ${server}`,
          () => new TenantPool(AT_A_TIME[kind]),
        );
        if (pool.remaining(tenant) < 1) return null;
        pool.add(tenant, 1);
        return () => pool.add(tenant, -1);
      },
      pace: (kind) =>
        new Promise((start) => {
          void this.#rates[kind].take(tenant, () => {
            start();
            return pause(this.#clock, PERIOD_MS);
          });
        }),
      inTurn: (work) =>
        new Promise((resolve) => this.#turns.later(account, () => resolve(Promise.try(work)))),
    };
  }
}

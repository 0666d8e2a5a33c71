/** The accounts in which a gateway's event loop is shared: one for each tenant, and three for work that has none. */

import { LRUCache } from 'lru-cache';
import { lineageOf } from '../../../../protocols/schema/tenant.ts';
import type { TurnsDependencies } from '../../../base/lib/turns.ts';
import { Account, MeteredPace, Turns } from '../../../base/lib/turns.ts';
import { TARGET_WEIGHT } from '../../../worker/isolation/priority/cpu-shares.ts';
import type { Payer } from '../../entries/control.ts';

/** A request waits in `arrivals` until its tenant is known, so that account must not fall behind. */
const ARRIVALS_WEIGHT = 8;
const MAX_ACCOUNTS = 16_384;
/** Turns are short while calls with a target, and calls of another account, have both occurred within this time. */
export const RECENT_MS = 10 * 60_000;

interface TenantAccounts {
  /** The parent of the tenant's own work and of its sub-tenants. */
  readonly all: Account;
  readonly target: Account;
  readonly normal: Account;
}

export class Accounts {
  readonly turns: Turns;
  readonly arrivals: Account;
  /** REST requests without a tenant's token, refusals, and calls from other nodes whose function is not known yet. */
  readonly other: Account;
  /** The TLS handshakes that name no tenant's host. */
  readonly handshakes: Account;
  readonly #clock: TurnsDependencies['clock'];
  readonly #tenants = new LRUCache<string, TenantAccounts>({ max: MAX_ACCOUNTS });
  #weights: ReadonlyMap<string, number> = new Map();
  #latest: Account | null = null;
  readonly #atMs = { change: Number.NEGATIVE_INFINITY, target: Number.NEGATIVE_INFINITY };

  constructor(dependencies: TurnsDependencies) {
    this.#clock = dependencies.clock;
    this.turns = new Turns(dependencies);
    this.arrivals = new Account(this.turns.root, true);
    this.arrivals.weight = ARRIVALS_WEIGHT;
    this.other = new Account(this.turns.root);
    this.handshakes = new Account(this.turns.root);
    this.handshakes.isPausable = true;
  }

  of({ tenant, hasTarget }: Payer): Account {
    const accounts = this.#tenants.get(tenant) ?? this.#open(tenant);
    const account = hasTarget ? accounts.target : accounts.normal;
    const nowMs = this.#clock.monotonicMs();
    if (this.#latest !== null && this.#latest !== account) this.#atMs.change = nowMs;
    if (hasTarget) this.#atMs.target = nowMs;
    this.#latest = account;
    this.turns.hasShortTurns = nowMs - Math.min(this.#atMs.change, this.#atMs.target) < RECENT_MS;
    return account;
  }

  newPace(account: Account): MeteredPace {
    return new MeteredPace(account, this.turns, this.#clock);
  }

  /** @param weights those that differ from 1, by tenant */
  setWeights(weights: ReadonlyMap<string, number>): void {
    if (weights.size + this.#weights.size === 0) return;
    this.#weights = weights;
    for (const [tenant, { all }] of this.#tenants) all.weight = weights.get(tenant) ?? 1;
  }

  get hasUsage(): boolean {
    return [...this.#tenants.values()].some(({ target, normal }) => target.usedMs + normal.usedMs > 0);
  }

  /** Returns the time that each tenant's traffic has taken since the previous call. */
  takeUsage(): (Payer & { readonly usedMs: number })[] {
    const usage = [];
    for (const [tenant, { target, normal }] of this.#tenants)
      for (const account of [target, normal]) {
        if (account.usedMs > 0) usage.push({ tenant, hasTarget: account === target, usedMs: account.usedMs });
        account.usedMs = 0;
      }
    return usage;
  }

  /** The hierarchy is that of CPU shares (worker/isolation/priority/cpu-shares.ts). */
  #open(tenant: string): TenantAccounts {
    const parentName = lineageOf(tenant).at(-2);
    const parent =
      parentName === undefined ? null : (this.#tenants.get(parentName) ?? this.#open(parentName));
    const all = new Account(parent?.all ?? this.turns.root);
    const own = new Account(all);
    const accounts = { all, target: new Account(own, true), normal: new Account(own) };
    all.weight = this.#weights.get(tenant) ?? 1;
    for (const account of Object.values(accounts)) account.tenant = tenant;
    accounts.target.weight = TARGET_WEIGHT;
    accounts.normal.isPausable = true;
    this.#tenants.set(tenant, accounts);
    return accounts;
  }
}

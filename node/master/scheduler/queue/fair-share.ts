/**
 * Orders tenants when ways are scarce, by start-time fair queueing (Goyal, Vin and Cheng, 1996) over way-seconds. Each
 * tenant's virtual time advances at the rate of its allocated ways divided by its weight, and the lowest virtual time
 * goes first. Idle tenants accumulate no credit: they resume at the virtual time of the active tenants. Sub-tenants
 * divide their parent's share in the same way.
 * A run's total usage is unknown when it starts, so allocated ways are charged `AHEAD_MS` in advance. Otherwise, of
 * two tenants that arrive together, the first one considered would get all the free capacity.
 */

import { lineageOf, type Tenant, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Demand } from '../demand.ts';

const AHEAD_MS = 1_000;
const DAY_MS = 86_400_000;

/** The usage of a tenant, or of a tenant's own runs as distinct from those of its sub-tenants. */
export interface Account {
  readonly parent: Account | null;
  /** The tenant's name. Null for the account that covers the parent tenant's own runs. */
  readonly name: string | null;
  /** Virtual time at `atMs`, in way-milliseconds divided by weight. */
  time: number;
  atMs: number;
  ways: number;
  runs: number;
  /**
   * The number of handler processes without a reservation. Each counts as one run against the tenant's limits, but does
   * not use up the tenant's fair share.
   */
  processes: number;
  /** The cache ways that those processes count as against the tenant's limits: at least one each. */
  processWays: number;
  /** The sum of ways × start time over the account's runs. Their way-milliseconds so far are `ways * now - begun`. */
  begun: number;
  /** The virtual time of the account's most recently served child. */
  served: number;
  /** The cached rank, valid for the `order` call whose number is `ranked`. */
  rank: number;
  ranked: number;
}

interface Held {
  readonly path: readonly Account[];
  readonly ways: number;
  readonly runs: number;
  readonly processes: number;
  readonly processWays: number;
  readonly sinceMs: number;
}

export interface FairShareDependencies {
  readonly tenants: {
    readonly get: (name: string) => Pick<Tenant, 'weight' | 'limits'> | undefined;
    /** The way-milliseconds charged for finished runs on that day. */
    readonly wayMsOn: (name: string, day: number) => number;
  };
  readonly clock: Pick<Clock, 'monotonicMs' | 'nowMs'>;
}

export class FairShare {
  readonly #deps: FairShareDependencies;
  readonly #accounts = new Map<string, Account>();
  readonly #paths = new Map<string, readonly Account[]>();
  readonly #root: Account;
  readonly #held = new Map<string, Held>();
  /** Number of `order` calls so far. */
  #orderCalls = 0;

  constructor(dependencies: FairShareDependencies) {
    this.#deps = dependencies;
    this.#root = this.#open(null, null);
  }

  /** Counts a committed or pending allocation. */
  hold(
    spec: Pick<Demand, 'id' | 'tenant'>,
    ways: number,
    runs = 1,
    processes = 0,
    processWays = processes,
  ): void {
    const known = this.#held.get(spec.id);
    const isSame = known?.ways === ways && known.runs === runs && known.processes === processes;
    if (isSame && known.processWays === processWays) return;
    if (known !== undefined) this.release(spec.id);
    const sinceMs = this.#deps.clock.monotonicMs();
    this.#add(spec.id, { path: this.pathOf(tenantOf(spec)), ways, runs, processes, processWays, sinceMs });
  }

  #add(id: string, held: Held): void {
    for (const account of held.ways > 0 ? held.path : []) {
      const { parent } = account;
      if (parent !== null) parent.served = Math.max(parent.served, this.#timeOf(account, held.sinceMs));
    }
    this.#count(held, 1, held.sinceMs);
    this.#held.set(id, held);
  }

  /**
   * Measures the usage (cache ways × time) of allocation `id` from now on, because its usage so far has already been
   * charged.
   */
  restart(id: string): void {
    const held = this.#held.get(id);
    if (held === undefined) return;
    const sinceMs = this.#deps.clock.monotonicMs();
    this.#count(held, -1, sinceMs);
    this.#held.delete(id);
    this.#add(id, { ...held, sinceMs });
  }

  release(runId: string): void {
    const held = this.#held.get(runId);
    if (held === undefined) return;
    this.#held.delete(runId);
    this.#count(held, -1, this.#deps.clock.monotonicMs());
  }

  /**
   * Advances a tenant's virtual time, so that idling earns no credit. Call this when the tenant's queue was empty and
   * gets a run.
   */
  arrive(tenant: string): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const account of this.pathOf(tenant)) {
      if (account.ways > 0) continue;
      account.time = Math.max(this.#timeOf(account, nowMs), account.parent?.served ?? 0);
      account.atMs = nowMs;
    }
  }

  /**
   * Returns a comparator of account paths at the current time. A negative result means that `one` is served before
   * `other`, and 0 is a tie.
   */
  order(): (one: readonly Account[], other: readonly Account[]) => number {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#orderCalls += 1;
    return (one, other) => {
      let level = 0;
      while (level < one.length && one[level] === other[level]) level += 1;
      const left = one[level];
      const right = other[level];
      return left === undefined || right === undefined
        ? 0
        : this.#rankOf(left, nowMs) - this.#rankOf(right, nowMs);
    };
  }

  /** Why a tenant limit blocks this run, regardless of free capacity; null if the run may start. */
  obstacle(spec: Pick<Demand, 'tenant' | 'ways'>, path = this.pathOf(tenantOf(spec))): string | null {
    for (const account of path) {
      const { name, processes, processWays } = account;
      const runs = account.runs + processes;
      const ways = account.ways + processWays;
      const limits = name === null ? undefined : this.#deps.tenants.get(name)?.limits;
      if (name === null || limits === undefined) continue;
      if (limits.runs !== null && runs >= limits.runs)
        return `${name} may have ${limits.runs} runs at the same time`;
      // A run that requests more ways than the limit is capped at the limit.
      if (limits.ways !== null && ways + Math.min(spec.ways, limits.ways) > limits.ways)
        return `${name} may have ${limits.ways} ways at the same time, and has ${ways}`;
      if (limits.waySecondsPerDay !== null && this.#wayMsToday(account) >= limits.waySecondsPerDay * 1000)
        return `${name} has used its ${limits.waySecondsPerDay} way-seconds for today`;
    }
    return null;
  }

  /** Whether the tenant or one of its parents has used up today's quota of way-seconds. */
  isOverQuota(tenant: string): boolean {
    return this.pathOf(tenant).some((account) => {
      const quota =
        account.name === null
          ? null
          : (this.#deps.tenants.get(account.name)?.limits.waySecondsPerDay ?? null);
      return quota !== null && this.#wayMsToday(account) >= quota * 1000;
    });
  }

  /** How many more processes the limits of the tenant and of each parent allow. Negative if a limit is exceeded. */
  processHeadroom(tenant: string): { readonly tenant: string; readonly room: number }[] {
    return this.pathOf(tenant).flatMap(({ name, runs, ways, processes, processWays }) => {
      const limits = name === null ? undefined : this.#deps.tenants.get(name)?.limits;
      if (name === null || limits === undefined) return [];
      const none = Number.POSITIVE_INFINITY;
      return {
        tenant: name,
        room: Math.min((limits.runs ?? none) - runs - processes, (limits.ways ?? none) - ways - processWays),
      };
    });
  }

  /**
   * Returns the tightest limit on cache ways among a tenant and its parents, and how many more ways all of their
   * limits allow. Returns null if none of them has a limit.
   */
  wayHeadroom(tenant: string): { readonly limit: number; readonly free: number } | null {
    let limit = Number.POSITIVE_INFINITY;
    let free = Number.POSITIVE_INFINITY;
    for (const { name, ways, processWays } of this.pathOf(tenant)) {
      const own = name === null ? null : this.#deps.tenants.get(name)?.limits.ways;
      if (own != null) [limit, free] = [Math.min(limit, own), Math.min(free, own - ways - processWays)];
    }
    return Number.isFinite(limit) ? { limit, free } : null;
  }

  /** The current usage of a tenant, including its sub-tenants. */
  of(tenant: string): { readonly running: number; readonly ways: number; readonly wayMsToday: number } {
    const account = this.pathOf(tenant).at(-2) ?? this.#root;
    return {
      running: account.runs + account.processes,
      ways: account.ways,
      wayMsToday: this.#wayMsToday(account),
    };
  }

  /**
   * Returns the account's way-milliseconds today. A finished run is charged to the day on which it ends, and
   * unfinished runs count toward today.
   */
  #wayMsToday({ name, ways, begun }: Account): number {
    const { clock, tenants } = this.#deps;
    const now = Math.max(0, ways * clock.monotonicMs() - begun);
    return now + (name === null ? 0 : tenants.wayMsOn(name, Math.floor(clock.nowMs() / DAY_MS)));
  }

  #rankOf(account: Account, nowMs: number): number {
    if (account.ranked !== this.#orderCalls) {
      account.rank = this.#timeOf(account, nowMs + AHEAD_MS);
      account.ranked = this.#orderCalls;
    }
    return account.rank;
  }

  #timeOf(account: Account, nowMs: number): number {
    if (account.ways === 0) return account.time;
    return account.time + (account.ways * (nowMs - account.atMs)) / this.#weightOf(account);
  }

  #weightOf({ name }: Account): number {
    return (name === null ? undefined : this.#deps.tenants.get(name)?.weight) ?? 1;
  }

  #count({ path, ways, runs, processes, processWays, sinceMs }: Held, by: 1 | -1, nowMs: number): void {
    for (const account of path) {
      account.time = this.#timeOf(account, nowMs);
      account.atMs = nowMs;
      account.ways += by * ways;
      account.runs += by * runs;
      account.processes += by * processes;
      account.processWays += by * processWays;
      // Reset the sum to exactly 0 when the account has no ways, so that rounding errors do not accumulate.
      account.begun = account.ways === 0 ? 0 : account.begun + by * ways * sinceMs;
    }
  }

  /** The accounts from the top-level tenant down to the leaf for this tenant's own runs. */
  pathOf(tenant: string): readonly Account[] {
    const known = this.#paths.get(tenant);
    if (known !== undefined) return known;
    const path: Account[] = [];
    for (const name of lineageOf(tenant)) {
      const account = this.#accounts.get(name) ?? this.#open(name, path.at(-1) ?? this.#root);
      this.#accounts.set(name, account);
      path.push(account);
    }
    path.push(this.#open(null, path.at(-1) ?? this.#root));
    this.#paths.set(tenant, path);
    return path;
  }

  #open(name: string | null, parent: Account | null): Account {
    const atMs = this.#deps.clock.monotonicMs();
    return {
      parent,
      name,
      time: 0,
      atMs,
      ways: 0,
      runs: 0,
      processes: 0,
      processWays: 0,
      begun: 0,
      served: 0,
      rank: 0,
      ranked: 0,
    };
  }
}

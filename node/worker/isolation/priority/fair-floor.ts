/**
 * Decides when best-effort runs stop yielding to calls on one set of CPUs. Pure.
 *
 * The calls of a tenant have one account, and its best-effort runs another. An account's lag grows while it gets less
 * than its floor and shrinks while it gets more. Runs that lag are raised. If they still lag, because the kernel
 * shares by threads and not by tenants, or because they cannot be raised, calls that exceed their share are held back.
 */
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { type Claim, divideCpus } from './cpu-shares.ts';
import type { Work } from './types.ts';

/** The rest of a share allows for the daemon and other programs, so that moderate traffic keeps its priority. */
const FLOOR_OF_SHARE = 0.8;
/** Lag is measured as the equivalent time without any CPU. A shorter burst of calls never loses its priority. */
const RAISE_AT_LAG_MS = 500;
const HOLD_AT_LAG_MS = 1000;
const MAX_LAG_MS = 1500;
/** The least share of the CPUs that is divided, so that reserved runs with many threads cannot erase the floors. */
const MIN_DIVIDED_SHARE = 0.25;

/** The load of one process over the last interval. */
export interface Load {
  readonly work: Work;
  readonly tenant: NonNullable<Dispatch['tenant']>;
  readonly usedCpus: number;
  readonly runnable: number;
}

export interface FloorDecision<L> {
  /** Tenants whose best-effort runs get normal priority. */
  readonly raised: ReadonlySet<string>;
  readonly heldBack: ReadonlySet<L>;
}

interface Account<L> extends Claim {
  readonly key: string;
  readonly tenant: string;
  readonly isCalls: boolean;
  readonly loads: readonly L[];
  readonly usedCpus: number;
  readonly runnable: number;
}

const sum = <T>(items: readonly T[], value: (item: T) => number): number =>
  items.reduce((total, item) => total + value(item), 0);
const demandOf = ({ usedCpus, runnable }: Load): number => Math.max(usedCpus, runnable);

export class FairFloor {
  readonly #cpus: number;
  /** Accounts without lag are absent. */
  #lagsMs = new Map<string, { readonly ms: number; readonly tenant: string; readonly isCalls: boolean }>();

  constructor(cpus: number) {
    this.#cpus = cpus;
  }

  update<L extends Load>(loads: readonly L[], elapsedMs: number): FloorDecision<L> {
    const accounts = accountsOf(loads);
    const reserved = sum(loads, ({ work, usedCpus }) => (work === 'reserved' ? usedCpus : 0));
    const shares = divideCpus(Math.max(this.#cpus - reserved, this.#cpus * MIN_DIVIDED_SHARE), accounts);
    // An idle account keeps its lag for a while. Otherwise each of a series of short runs would starve again.
    const lags = new Map([...this.#lagsMs].map(([key, lag]) => [key, { ...lag, ms: lag.ms - elapsedMs }]));
    for (const [{ key, tenant, isCalls, usedCpus, runnable }, share] of shares) {
      const floor = FLOOR_OF_SHARE * Math.min(share, runnable);
      if (floor <= 0) continue;
      const ms = (this.#lagsMs.get(key)?.ms ?? 0) + elapsedMs * (1 - usedCpus / floor);
      lags.set(key, { ms: Math.min(ms, MAX_LAG_MS), tenant, isCalls });
    }
    this.#lagsMs = new Map([...lags].filter(([, { ms }]) => ms > 0));
    const ofRuns = [...this.#lagsMs.values()].filter(({ isCalls }) => !isCalls);
    const mustHold = ofRuns.some(({ ms }) => ms > HOLD_AT_LAG_MS);
    const ahead = [...shares].filter(
      ([{ key, isCalls }]) => mustHold && isCalls && (this.#lagsMs.get(key)?.ms ?? 0) < RAISE_AT_LAG_MS,
    );
    return {
      raised: new Set(ofRuns.filter(({ ms }) => ms > RAISE_AT_LAG_MS).map(({ tenant }) => tenant)),
      heldBack: new Set(ahead.flatMap(([account, share]) => excessOf(account.loads, share))),
    };
  }
}

/** Lists calls first, so that the tenant weights of runs take precedence. Those are usually newer. */
function accountsOf<L extends Load>(loads: readonly L[]): Account<L>[] {
  const of = (work: Work): Account<L>[] =>
    [
      ...Map.groupBy(
        loads.filter((load) => load.work === work),
        ({ tenant }) => tenant.name,
      ),
    ].map(([tenant, members]) => {
      const weights = members.at(-1)?.tenant.weights ?? [];
      const levels = tenant.split('.').map((name, index) => ({ name, weight: weights[index] ?? 1 }));
      return {
        ...{ key: `${work} ${tenant}`, tenant, isCalls: work === 'call', loads: members },
        // A tenant's own work has weight 1 beside its sub-tenants, as in the queue.
        path: [...levels, { name: '', weight: 1 }, { name: work, weight: 1 }],
        usedCpus: sum(members, ({ usedCpus }) => usedCpus),
        runnable: sum(members, ({ runnable }) => runnable),
        wantedCpus: sum(members, demandOf),
      };
    });
  // Runs are not promised the CPU that the busiest caller leaves, because the daemon needs some to serve those calls.
  const [busiest, ...others] = of('call').sort((a, b) => b.wantedCpus - a.wantedCpus);
  const calls =
    busiest === undefined ? [] : [{ ...busiest, wantedCpus: Number.POSITIVE_INFINITY }, ...others];
  return [...calls, ...of('best-effort')];
}

/**
 * Picks processes to hold back until the demand fits the share. Those that used the most CPU go first, so they take
 * turns.
 */
function excessOf<L extends Load>(loads: readonly L[], share: number): L[] {
  let demand = sum(loads, demandOf);
  const excess: L[] = [];
  for (const load of loads.toSorted((a, b) => b.usedCpus - a.usedCpus)) {
    if (demand <= share + 1e-6) break;
    if (demandOf(load) > 0) excess.push(load);
    demand -= demandOf(load);
  }
  return excess;
}

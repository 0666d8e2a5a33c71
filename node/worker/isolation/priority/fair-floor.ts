/**
 * Decides when best-effort runs stop yielding to calls on one set of CPUs. Pure.
 *
 * Each tenant has two accounts: one for its calls and one for its best-effort runs. An account's lag grows while it
 * gets less CPU than its floor (its guaranteed minimum) and shrinks while it gets more. Runs that lag get normal
 * priority. They may still lag, because the kernel shares CPU by thread and not by tenant, or because their priority
 * cannot be raised. In that case, calls that exceed their share are held back.
 */
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { type Claim, divideCpus } from './cpu-shares.ts';
import type { Work } from './types.ts';

/**
 * The guaranteed minimum CPU (the floor) as a fraction of the fair share. The remainder leaves room for the daemon and
 * other programs, so that moderate call traffic keeps its priority.
 */
const FLOOR_OF_SHARE = 0.8;
/**
 * The lags at which runs get normal priority and at which calls are throttled. Lag is the shortfall from the
 * guaranteed minimum CPU, expressed as the equivalent time without any CPU. A burst of calls that is shorter than this
 * never loses its priority.
 */
const RAISE_AT_LAG_MS = 500;
const HOLD_AT_LAG_MS = 1000;
const MAX_LAG_MS = 1500;
/**
 * At least this fraction of the CPUs is divided among the accounts, so that reserved runs with many threads cannot
 * reduce the floors to zero.
 */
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
  /** The lag (accumulated CPU shortfall) of each account. Accounts without lag have no entry. */
  #lagsMs = new Map<string, { readonly ms: number; readonly tenant: string; readonly isCalls: boolean }>();

  constructor(cpus: number) {
    this.#cpus = cpus;
  }

  update<L extends Load>(loads: readonly L[], elapsedMs: number): FloorDecision<L> {
    const accounts = accountsOf(loads);
    const reserved = sum(loads, ({ work, usedCpus }) => (work === 'reserved' ? usedCpus : 0));
    const shares = divideCpus(Math.max(this.#cpus - reserved, this.#cpus * MIN_DIVIDED_SHARE), accounts);
    // An idle account keeps its lag (CPU shortfall) for a while. Otherwise each of a series of short runs would starve
    // again.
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

/**
 * Groups the loads into accounts. Calls are listed first, so that the tenant weights of runs, which are usually newer,
 * take precedence.
 */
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
  // Treat the busiest caller's demand as unlimited. Runs must not be promised the CPU that this caller leaves unused,
  // because the daemon needs some CPU to serve the calls.
  const [busiest, ...others] = of('call').sort((a, b) => b.wantedCpus - a.wantedCpus);
  const calls =
    busiest === undefined ? [] : [{ ...busiest, wantedCpus: Number.POSITIVE_INFINITY }, ...others];
  return [...calls, ...of('best-effort')];
}

/**
 * Picks processes to throttle until the remaining CPU demand fits the share. The processes that used the most CPU are
 * picked first, which makes them take turns.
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

/**
 * Pauses the neighbours of urgent calls on one LLC domain while those calls compute. This shares the cache in time, and
 * it frees CPUs on a node that cannot raise priorities. Deterministic, given a clock.
 *
 * Two budgets bound the pauses. The CPUs that they leave idle are paid from the share of the protected tenant, and
 * the domain is without a pause for at least half of the time.
 */
import { toleratedPressure } from '../../../../predictor/interference.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { ManagedProcess } from './managed-process.ts';
import { choosePauses, PauseBudget, type PauseChoice } from './pause-choice.ts';
import { accountOf, isUrgent, type Load, type Owner, type ShareLevels } from './share-levels.ts';

export const LONGEST_PAUSE_MS = 500;
/** The interval between checks whether the calls compute. It grows while none does. */
const POLL = { shortestMs: 4, longestMs: 50, growth: 1.1 };
/** With many calls, the interval also grows so that checks take at most this share of the time. */
const MAX_POLLING_SHARE = 0.05;
/** Neighbours resume this long after a call, so that they do not delay its response. */
const RESUME_MS = 1;

export interface ProtectionOptions {
  readonly cpus: number;
  readonly canRaise: boolean;
  readonly sharesCacheInTime: () => boolean;
}

interface ProtectionDependencies {
  readonly processes: ReadonlySet<ManagedProcess>;
  readonly levels: Pick<ShareLevels, 'levelOf' | 'spareCpusOf'>;
  readonly clock: Clock;
}

interface Payer extends Owner {
  readonly budget: PauseBudget;
  costCpus: number;
  /** The CPU time that it has paid since `takeLoads`. */
  paidMs: number;
}

export class CallProtection {
  readonly #options: ProtectionOptions;
  readonly #deps: ProtectionDependencies;
  /** The processes with calls that may need protection, and whether each was last seen computing. */
  readonly #calls = new Map<ManagedProcess, boolean>();
  readonly #payers = new Map<string, Payer>();
  readonly #budget = new PauseBudget(LONGEST_PAUSE_MS);
  #paused: ReadonlySet<ManagedProcess> = new Set();
  #paidAtMs = 0;
  #pollMs = POLL.shortestMs;
  #timer: { readonly atMs: number; readonly cancel: Cancel } | null = null;

  constructor(options: ProtectionOptions, dependencies: ProtectionDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Call this before the work reaches the process. A new call is assumed to compute. */
  onBegin(process: ManagedProcess): void {
    if (this.#isUrgent(process) && (!this.#options.canRaise || Number.isFinite(this.#tolerance(process)))) {
      this.#calls.set(process, true);
      this.#pollMs = POLL.shortestMs;
    }
    if (this.#calls.size > 0 || this.#paused.size > 0) this.#review();
  }

  onIdle(process: ManagedProcess): void {
    if (this.#calls.delete(process) && this.#paused.size > 0) this.#pollWithin(RESUME_MS);
  }

  /** Applies new levels and measurements. */
  refresh(): void {
    if (this.#calls.size > 0) this.#pollWithin(this.#pollMs);
  }

  /** Returns the cost of the pauses since the previous call, as demand of the accounts that paid it. */
  takeLoads(elapsedMs: number): Load[] {
    this.#pay();
    return [...this.#payers].map(([key, payer]) => {
      const wantedCpus = payer.paidMs / elapsedMs;
      payer.paidMs = 0;
      if (payer.budget.isFull && payer.costCpus === 0) this.#payers.delete(key);
      return { policy: payer.policy, cpuClass: payer.cpuClass, usedCpus: 0, wantedCpus };
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #isUrgent(process: ManagedProcess): boolean {
    return process.cpuClass === 'target' && isUrgent(this.#deps.levels.levelOf(process));
  }

  #tolerance({ policy }: ManagedProcess): number {
    return this.#options.sharesCacheInTime() ? toleratedPressure(policy) : Number.POSITIVE_INFINITY;
  }

  #choose(calls: readonly ManagedProcess[]): PauseChoice<ManagedProcess> {
    const neighbours = calls.length === 0 ? [] : [...this.#deps.processes];
    const neededCpus = calls.reduce((sum, { busyCpus }) => sum + Math.max(1, busyCpus), 0);
    return choosePauses(
      neighbours.filter((each) => each.mayPause && !this.#isUrgent(each) && !calls.includes(each)),
      {
        pressure: Math.min(...calls.map((each) => this.#tolerance(each))),
        cpus: Math.max(0, this.#options.cpus - neededCpus),
        hasWeights: this.#options.canRaise,
      },
    );
  }

  #review(): void {
    this.#pay();
    const all = [...this.#calls.keys()];
    const computing = all.filter((each) => this.#calls.get(each));
    const served = computing.filter(
      (each) => this.#budget.isAvailable && this.#isUrgent(each) && this.#payerOf(each).budget.isAvailable,
    );
    const { paused, sharesCache, costCpus } = this.#choose(served);
    for (const each of paused) each.setPaused('protection', true);
    for (const each of this.#paused) if (!paused.has(each)) each.setPaused('protection', false);
    this.#paused = paused;
    for (const payer of this.#payers.values()) payer.costCpus = 0;
    for (const each of computing) {
      if (!served.includes(each)) each.noteProtection('denied');
      else if (paused.size > 0) {
        this.#payerOf(each).costCpus += costCpus / served.length;
        each.noteProtection(sharesCache && Number.isFinite(this.#tolerance(each)) ? 'cache' : 'cpu');
      }
    }
    const hasNeighbours = this.#deps.processes
      .values()
      .some((each) => each.mayPause && !this.#isUrgent(each));
    if (all.length > 0 && hasNeighbours) this.#pollWithin(this.#pollMs);
  }

  #pollWithin(delayMs: number): void {
    const { clock } = this.#deps;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#timer !== null && this.#timer.atMs <= atMs) return;
    this.#timer?.cancel();
    this.#timer = { atMs, cancel: clock.after(delayMs, () => this.#poll()) };
  }

  #poll(): void {
    const { clock } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    this.#timer = null;
    for (const each of this.#calls.keys()) this.#calls.set(each, each.isComputing());
    const wantedMs = this.#calls.values().some(Boolean) ? POLL.shortestMs : this.#pollMs * POLL.growth;
    const affordableMs = (clock.monotonicMs() - startedAtMs) / MAX_POLLING_SHARE;
    this.#pollMs = Math.min(POLL.longestMs, Math.max(wantedMs, affordableMs));
    this.#review();
  }

  #payerOf({ policy, cpuClass }: Owner): Payer {
    const key = accountOf({ policy, cpuClass });
    let payer = this.#payers.get(key);
    if (payer === undefined) {
      const budget = new PauseBudget((LONGEST_PAUSE_MS * this.#options.cpus) / 2);
      payer = { policy, cpuClass, budget, costCpus: 0, paidMs: 0 };
      this.#payers.set(key, payer);
    }
    return payer;
  }

  #pay(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const elapsedMs = nowMs - this.#paidAtMs;
    this.#paidAtMs = nowMs;
    this.#budget.add(this.#paused.size > 0 ? -elapsedMs : elapsedMs);
    for (const payer of this.#payers.values()) {
      payer.budget.add(elapsedMs * (this.#deps.levels.spareCpusOf(payer) - payer.costCpus));
      payer.paidMs += elapsedMs * payer.costCpus;
    }
  }
}

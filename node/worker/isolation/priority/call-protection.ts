/**
 * Pauses the neighbours of urgent calls on one LLC domain while those calls compute. This shares the cache in time, and
 * it frees CPUs on a node that cannot raise priorities. Deterministic, given a clock.
 *
 * Two budgets bound the pauses. The CPUs that they leave idle are paid from the share of the protected tenant, and
 * the domain is without a pause for at least half of the time.
 */
import { toleratedPressure } from '../../../../predictor/interference.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { LoopBudget } from './loop-budget.ts';
import type { ManagedProcess } from './managed-process.ts';
import { needsWholeCore } from './own-cores.ts';
import { PauseBudget, PauseChoice, type Room } from './pause-choice.ts';
import { accountOf, isUrgent, type Load, type Owner, type ShareLevels } from './share-levels.ts';

export const LONGEST_PAUSE_MS = 500;
/** The interval between checks whether the calls compute. It grows while none does, and to keep the node's budget. */
const POLL = { shortestMs: 4, longestMs: 50, growth: 1.1 };
/** A call waits for the pauses of this many neighbours, the heaviest. The others are paused while it starts. */
export const PAUSES_BEFORE_START = 8;
/** Neighbours resume this long after a call, so that they do not delay its response. */
const RESUME_MS = 1;
/** An SMT sibling that is this busy slows a call by under 3 %. */
const LIGHT_SIBLING_CPUS = 0.05;

export interface ProtectionOptions {
  readonly cpus: number;
  readonly canRaise: boolean;
  /** Whether the CPUs are the SMT threads of one core, where every neighbour is heavy. @default false */
  readonly isOneCore?: boolean;
  readonly sharesCacheInTime: () => boolean;
}

interface ProtectionDependencies {
  readonly processes: ReadonlySet<ManagedProcess>;
  readonly levels: Pick<ShareLevels, 'levelOf' | 'spareCpusOf'>;
  readonly polls: LoopBudget;
  readonly clock: Clock;
}

interface Payer extends Owner {
  readonly budget: PauseBudget;
  costCpus: number;
  /** The CPU time that it has paid since `takeLoads`. */
  paidMs: number;
  paidAtMs: number;
}

export class CallProtection {
  readonly #options: ProtectionOptions;
  readonly #deps: ProtectionDependencies;
  /** The processes with calls that may need protection, and those among them that were last seen computing. */
  readonly #calls = new Set<ManagedProcess>();
  readonly #computing = new Set<ManagedProcess>();
  readonly #choice: PauseChoice;
  readonly #payers = new Map<string, Payer>();
  /** The payers of the current pauses. */
  #charged: readonly Payer[] = [];
  readonly #budget = new PauseBudget(LONGEST_PAUSE_MS);
  /** Whether the last review left neighbours paused. */
  #isPausing = false;
  #paidAtMs = 0;
  #pollMs = POLL.shortestMs;
  #timer: { readonly atMs: number; readonly cancel: Cancel } | null = null;

  constructor(options: ProtectionOptions, dependencies: ProtectionDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#choice = new PauseChoice(options.canRaise, options.isOneCore);
  }

  /** Call this before the work reaches the process. A new call is assumed to compute. */
  onBegin(process: ManagedProcess): void {
    if (this.#isUrgent(process) && (!this.#options.canRaise || Number.isFinite(this.#tolerance(process)))) {
      this.#calls.add(process);
      this.#computing.add(process);
      this.#pollMs = POLL.shortestMs;
    }
    this.#rank(process);
    if (this.#calls.size > 0 || this.#isPausing) this.#review(PAUSES_BEFORE_START);
  }

  onChange(process: ManagedProcess): void {
    this.#rank(process);
    if (process.isAtWork || !this.#calls.delete(process)) return;
    this.#computing.delete(process);
    if (this.#isPausing) this.#pollWithin(RESUME_MS);
  }

  /** Applies new levels and measurements. */
  refresh(): void {
    for (const each of this.#deps.processes) if (each.isAtWork) this.#rank(each);
    if (this.#calls.size > 0) this.#pollWithin(this.#pollMs);
  }

  /** Returns the cost of the pauses since the previous call, as demand of the accounts that paid it. */
  takeLoads(elapsedMs: number): Load[] {
    return [...this.#payers].map(([key, payer]) => {
      this.#pay(payer);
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

  #tolerance(process: ManagedProcess): number {
    const { sharesCacheInTime, isOneCore } = this.#options;
    if (!sharesCacheInTime()) return Number.POSITIVE_INFINITY;
    const tolerated = toleratedPressure(process.policy);
    return isOneCore && needsWholeCore(process) ? Math.min(tolerated, LIGHT_SIBLING_CPUS) : tolerated;
  }

  #rank(process: ManagedProcess): void {
    if (process.mayPause && !this.#isUrgent(process)) this.#choice.set(process);
    else this.#choice.delete(process);
  }

  #roomBeside(calls: readonly ManagedProcess[]): Room {
    const neededCpus = calls.reduce((sum, { busyCpus }) => sum + Math.max(1, busyCpus), 0);
    // Calls with a target do not pause each other. Where placement has gathered them, pausing neighbours that weigh
    // less than they do on each other would gain little.
    const pressures = calls.map(({ policy }) => policy.pressure ?? 0);
    const mutual = pressures.reduce((sum, each) => sum + each, -Math.max(0, ...pressures));
    return {
      pressure: Math.max(mutual, Math.min(...calls.map((each) => this.#tolerance(each)))),
      cpus: calls.length === 0 ? Number.POSITIVE_INFINITY : Math.max(0, this.#options.cpus - neededCpus),
    };
  }

  #review(mostChanges = Number.POSITIVE_INFINITY): void {
    this.#payForPauses();
    const served: ManagedProcess[] = [];
    for (const each of this.#computing)
      if (this.#budget.isAvailable && this.#isUrgent(each) && this.#payerOf(each).budget.isAvailable)
        served.push(each);
      else each.noteProtection('denied');
    const room = this.#roomBeside(served);
    if (!this.#choice.fit(room, mostChanges)) this.#deps.clock.soon(() => this.#review());
    this.#isPausing = this.#choice.hasPauses;
    if (this.#isPausing && served.length > 0) {
      const sharesCache = Number.isFinite(room.pressure) && this.#choice.sharesCache(room);
      this.#charged = served.map((each) => this.#payerOf(each));
      for (const payer of this.#charged) payer.costCpus += this.#choice.costCpus(room) / served.length;
      for (const each of served)
        each.noteProtection(sharesCache && Number.isFinite(this.#tolerance(each)) ? 'cache' : 'cpu');
    }
    if (this.#calls.size > 0 && this.#choice.hasNeighbours) this.#pollWithin(this.#pollMs);
  }

  #pollWithin(delayMs: number): void {
    const { clock } = this.#deps;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#timer !== null && this.#timer.atMs <= atMs) return;
    this.#timer?.cancel();
    this.#timer = { atMs, cancel: clock.after(delayMs, () => this.#poll()) };
  }

  #poll(): void {
    const { clock, polls } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    this.#timer = null;
    for (const each of this.#calls)
      if (each.isComputing()) this.#computing.add(each);
      else this.#computing.delete(each);
    const wantedMs = this.#computing.size > 0 ? POLL.shortestMs : this.#pollMs * POLL.growth;
    this.#pollMs = Math.min(
      POLL.longestMs,
      polls.intervalOf(this, clock.monotonicMs() - startedAtMs, wantedMs),
    );
    this.#review();
    if (this.#timer === null) polls.release(this);
  }

  #payerOf({ policy, cpuClass }: Owner): Payer {
    const key = accountOf({ policy, cpuClass });
    let payer = this.#payers.get(key);
    if (payer === undefined) {
      const budget = new PauseBudget((LONGEST_PAUSE_MS * this.#options.cpus) / 2);
      payer = { policy, cpuClass, budget, costCpus: 0, paidMs: 0, paidAtMs: this.#paidAtMs };
      this.#payers.set(key, payer);
    }
    this.#pay(payer);
    return payer;
  }

  /** Settles the time since the last review. */
  #payForPauses(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#budget.add((this.#isPausing ? -1 : 1) * (nowMs - this.#paidAtMs));
    this.#paidAtMs = nowMs;
    for (const payer of this.#charged) {
      this.#pay(payer);
      payer.costCpus = 0;
    }
    this.#charged = [];
  }

  #pay(payer: Payer): void {
    const elapsedMs = this.#deps.clock.monotonicMs() - payer.paidAtMs;
    payer.paidAtMs += elapsedMs;
    payer.budget.add(elapsedMs * (this.#deps.levels.spareCpusOf(payer) - payer.costCpus));
    payer.paidMs += elapsedMs * payer.costCpus;
  }
}

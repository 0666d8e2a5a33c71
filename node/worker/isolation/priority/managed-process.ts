/** Tracks the work in one process and the priority set for it in the kernel. Deterministic, given a clock. */
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { Cancel, Clock } from '../../../lib/ports.ts';
import type { Load } from './fair-floor.ts';
import type { PriorityControl, ProcessPriority, Work } from './types.ts';

export interface ManagedOrder extends Pick<Dispatch, 'tenant'> {
  readonly cpus: readonly number[];
  readonly forCalls?: boolean;
}

interface ManagedDependencies {
  readonly control: PriorityControl;
  /** Whether the priority of a process can be raised again after it was lowered. */
  readonly canRaise: boolean;
  /** Called when work begins. */
  readonly onWork: (process: ManagedProcess, work: Work) => void;
  readonly clock: Clock;
}

export const workOf = ({ lowPriority }: Pick<Dispatch, 'lowPriority'>): Work =>
  lowPriority ? 'best-effort' : 'reserved';

export class ManagedProcess implements ProcessPriority {
  readonly #cpus: readonly number[];
  #tenant: Load['tenant'];
  readonly #deps: ManagedDependencies;
  readonly #counts: Record<Work, number> = { call: 0, 'best-effort': 0, reserved: 0 };
  #servesCalls: boolean;
  /** Records short calls that begin and end between two samples. */
  #hadCall = false;
  #last: { readonly atMs: number; readonly cpuMs: number; readonly runnable: number };
  #priority: 'normal' | 'low' | 'paused' = 'normal';
  #wasLow = false;
  #life: 'running' | 'ending' | 'ended' = 'running';
  /** Whether all threads of the process were last seen with the wanted priority. */
  #isSettled = true;
  #applying: 'no' | 'yes' | 'outdated' = 'no';

  constructor(order: ManagedOrder, dependencies: ManagedDependencies) {
    this.#cpus = order.cpus;
    this.#tenant = order.tenant ?? { name: DEFAULT_TENANT, weights: [1] };
    this.#servesCalls = order.forCalls === true;
    this.#deps = dependencies;
    this.#last = { atMs: dependencies.clock.monotonicMs(), cpuMs: 0, runnable: 0 };
  }

  get cpus(): readonly number[] {
    return this.#cpus;
  }

  get tenant(): string {
    return this.#tenant.name;
  }

  /** The most urgent kind of work in the process, or null if it is idle. */
  get work(): Work | null {
    return (['call', 'reserved', 'best-effort'] as const).find((work) => this.#counts[work] > 0) ?? null;
  }

  get isStuckLow(): boolean {
    return this.#wasLow && !this.#deps.canRaise;
  }

  get mayLower(): boolean {
    return this.#deps.canRaise || !this.#servesCalls;
  }

  /** Whether the process has normal priority, with nothing left to check. */
  get isAtRest(): boolean {
    return this.#priority === 'normal' && this.#isSettled;
  }

  begin(work: Work, tenant = this.#tenant): Cancel {
    this.#tenant = tenant;
    this.#counts[work]++;
    if (work === 'call') this.#servesCalls = this.#hadCall = true;
    if (this.#life !== 'ended') this.#deps.onWork(this, work);
    let isOver = false;
    return () => {
      if (!isOver) this.#counts[work]--;
      isOver = true;
    };
  }

  /**
   * Called when the process is told to stop. The process needs CPU time to exit, so its priority is never lowered
   * again.
   */
  markStopping(): void {
    this.setYielding(false);
    if (this.#life !== 'running') return;
    this.#life = 'ending';
    // If the priority cannot be raised, register best-effort work. Such work is guaranteed a minimum of CPU time,
    // which lets even an idle process exit.
    if (this.isStuckLow) this.begin('best-effort');
  }

  /** Stops managing the process, because its pids may be reused from now on. */
  forget(): void {
    this.#life = 'ended';
  }

  /** Returns the load since the previous measurement, or null if the process had no work. */
  async measure(): Promise<Load | null> {
    const work = this.work ?? (this.#hadCall ? 'call' : null);
    this.#hadCall = false;
    if (work === null || this.#life === 'ended') return null;
    const before = this.#last;
    const sample = await this.#deps.control.sample();
    const atMs = this.#deps.clock.monotonicMs();
    const runnable = this.#priority === 'paused' ? Math.max(1, before.runnable) : sample.runnable;
    this.#last = { atMs, cpuMs: sample.cpuMs, runnable };
    const usedCpus = Math.max(0, sample.cpuMs - before.cpuMs) / Math.max(1, atMs - before.atMs);
    return { work, tenant: this.#tenant, usedCpus, runnable };
  }

  /**
   * Makes the process yield the CPU, or stop yielding. If a lowered priority cannot be raised again, a process that
   * serves calls is paused instead.
   */
  setYielding(isYielding: boolean): void {
    if (this.#life === 'ended') return;
    const yielding = this.mayLower ? 'low' : 'paused';
    const mayYield = this.#life === 'running' && this.#counts.reserved === 0;
    const priority = isYielding && mayYield ? yielding : 'normal';
    const before = this.#priority;
    if (priority === before) return;
    this.#priority = priority;
    this.#wasLow ||= priority === 'low';
    if (priority === 'paused' || before === 'paused') this.#deps.control.setPaused?.(priority === 'paused');
    if (priority === 'low' || before === 'low') void this.#apply();
  }

  /**
   * Applies the priority again, to catch children that were missed and low-priority processes that raised their own
   * priority.
   */
  recheck(): void {
    if (this.#applying === 'no' && (this.#priority === 'low' || !this.#isSettled)) void this.#apply();
  }

  async #apply(): Promise<void> {
    this.#isSettled = false;
    const isBusy = this.#applying !== 'no';
    this.#applying = 'outdated';
    if (isBusy) return;
    while (this.#applying === 'outdated' && this.#life !== 'ended') {
      this.#applying = 'yes';
      this.#isSettled = await this.#deps.control.setLow(this.#priority === 'low');
    }
    this.#applying = 'no';
  }
}

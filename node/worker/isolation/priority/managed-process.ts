/** Tracks the work in one process, and its priority and pauses in the kernel. Deterministic, given a clock. */

import { PausedTime } from '../../../base/lib/paused-time.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { WorkloadPolicy } from '../../workload.ts';
import { LoadMeter } from './load-meter.ts';
import type { Load } from './share-levels.ts';
import {
  type CpuClass,
  isSamePriority,
  type KernelPriority,
  NORMAL,
  type PriorityControl,
  type PriorityPolicy,
  type ProcessPriority,
  type Work,
} from './types.ts';

/** A priority is checked this often, because a new session starts with the normal weight. */
const RECHECK_MS = 1000;
const LIGHT_CPUS = 0.2;
const PROTECTION_MEMORY_MS = 2000;

export interface ManagedOptions {
  readonly policy: PriorityPolicy;
  readonly isBenchmark?: boolean;
  /** Whether the process is started for direct calls. @default false */
  readonly forCalls?: boolean;
  /** The CPUs of its LLC domain, if the process may be pinned to only some of them. */
  readonly domainCpus?: readonly number[];
}

interface ManagedDependencies {
  readonly control: PriorityControl;
  /** Whether the priority of a process can be raised again after it was lowered. */
  readonly canRaise: boolean;
  readonly onBegin: (process: ManagedProcess, work: Work) => void;
  /** Called when the process has ended some work, is stopping, or has a new policy for its work. */
  readonly onChange: (process: ManagedProcess) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export type PauseReason = 'share' | 'protection' | 'bandwidth';

export const workOf = ({ lowPriority }: Pick<WorkloadPolicy, 'lowPriority'>): Work =>
  lowPriority ? 'best-effort' : 'reserved';

export class ManagedProcess extends PausedTime implements ProcessPriority, Load {
  policy: PriorityPolicy;
  /** An idle process keeps the class of its last work, so that a series of calls changes nothing in the kernel. */
  cpuClass: CpuClass = 'normal';
  isStuckLow = false;
  idleSinceMs = 0;
  /** The last measurement. Until then, a process is assumed to compute. */
  usedCpus = 1;
  wantedCpus = 1;
  queuedCpus = 0;
  measuredAtMs = 0;
  readonly #deps: ManagedDependencies;
  readonly #meter: LoadMeter;
  readonly #counts: Record<Work, number> = { call: 0, 'best-effort': 0, reserved: 0 };
  readonly #pauses = new Set<PauseReason>();
  readonly #protection = { cache: 0, cpu: 0, denied: 0, atMs: Number.NEGATIVE_INFINITY };
  readonly #isBenchmark: boolean;
  #servesCalls: boolean;
  #hasRested = false;
  #jobs = 0;
  #wokenAtMs = 0;
  #life: 'running' | 'ending' | 'ended' = 'running';
  #priority = NORMAL;
  #recheckAtMs = Number.POSITIVE_INFINITY;
  #applying: 'no' | 'yes' | 'outdated' = 'no';

  constructor(
    { policy, forCalls = false, isBenchmark = false }: ManagedOptions,
    dependencies: ManagedDependencies,
  ) {
    super(dependencies.clock);
    this.policy = policy;
    this.#servesCalls = forCalls;
    this.#isBenchmark = isBenchmark;
    this.#deps = dependencies;
    this.#meter = new LoadMeter(dependencies.clock.monotonicMs());
  }

  /** The most urgent kind of work in the process, or null if it is idle. */
  get work(): Work | null {
    const counts = this.#counts;
    if (counts.call > 0) return 'call';
    return counts.reserved > 0 ? 'reserved' : counts['best-effort'] > 0 ? 'best-effort' : null;
  }

  get isAtWork(): boolean {
    return this.work !== null && this.#life !== 'ended';
  }

  /** Whether the process was started for calls, and is still loading its handler. */
  get isLoading(): boolean {
    return this.#servesCalls && !this.#hasRested && this.#counts.reserved > 0;
  }

  get mayLower(): boolean {
    return this.#deps.canRaise || !this.#servesCalls;
  }

  /** An idle process belongs to the freezer, which uses the same signals. A pause would falsify a benchmark. */
  get mayPause(): boolean {
    return this.work !== null && this.#life === 'running' && !this.#isBenchmark;
  }

  /** Whether the process is between calls without a target, and wanted little when it was last measured. */
  get isLight(): boolean {
    return this.work === null && this.cpuClass !== 'target' && this.wantedCpus < LIGHT_CPUS;
  }

  get busyCpus(): number {
    return this.#meter.busyCpus;
  }

  get pausesNeighbours(): boolean {
    return this.#deps.clock.monotonicMs() - this.#protection.atMs < PROTECTION_MEMORY_MS;
  }

  follow(policy: PriorityPolicy): void {
    this.policy = policy;
    if (this.work !== null) this.#deps.onChange(this);
  }

  begin(work: Work): Cancel {
    this.#counts[work]++;
    this.#jobs++;
    this.#wokenAtMs = this.#deps.clock.monotonicMs();
    this.#servesCalls ||= work === 'call';
    this.#classify();
    if (this.#life !== 'ended') this.#deps.onBegin(this, work);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      this.#counts[work]--;
      if (this.work === null) this.#rest();
      else this.#classify();
      this.#deps.onChange(this);
    };
  }

  readCpuMs(): Promise<number> {
    return this.#deps.control.readCpuMs();
  }

  isComputing(): boolean {
    return this.#life !== 'ended' && (this.isPaused || this.#deps.control.isRunnable(this.#wokenAtMs));
  }

  noteProtection(outcome: 'cache' | 'cpu' | 'denied'): void {
    this.#protection[outcome]++;
    if (outcome !== 'denied') this.#protection.atMs = this.#deps.clock.monotonicMs();
  }

  watchTimeSharing(): () => boolean {
    const { cache, denied } = this.#protection;
    return () => this.#protection.cache > cache && this.#protection.denied === denied;
  }

  /** Called when the process is told to stop. It needs CPU time to exit, so it is never lowered or paused again. */
  markStopping(): void {
    if (this.#life !== 'running') return;
    this.setPriority(NORMAL);
    this.#life = 'ending';
    this.#resume();
    this.#deps.onChange(this);
    // Best-effort work is guaranteed a minimum of CPU time, which lets even an idle process exit.
    if (this.isStuckLow) this.begin('best-effort');
  }

  /** Stops managing the process, because its pids may be reused from now on. Returns the rest of its load. */
  finish(cpuMs: number): (intervalMs: number) => Load {
    const atMs = this.#deps.clock.monotonicMs();
    const { policy, cpuClass } = this;
    this.#life = 'ended';
    this.#rest();
    this.#deps.onChange(this);
    return (intervalMs) => ({ policy, cpuClass, ...this.#meter.finish(cpuMs, atMs, intervalMs) });
  }

  /** Measures the load since the last time. Work that has finished beside spare CPUs got all it wanted. */
  async measure(intervalMs: number, hasSpareCpus: boolean): Promise<void> {
    const { control, clock } = this.#deps;
    const { cpuMs, queuedMs, runnable } = await control.sample(
      this.work !== null ? 'all' : hasSpareCpus ? 'none' : 'ended',
    );
    const reading = { cpuMs, queuedMs, runnable, atMs: clock.monotonicMs(), pausedMs: this.pausedMs };
    const { usedCpus, wantedCpus } = this.#meter.measure(reading, intervalMs, this.#jobs);
    this.#jobs = Number(this.work !== null);
    this.usedCpus = usedCpus;
    this.wantedCpus = wantedCpus;
    this.queuedCpus = queuedMs / intervalMs;
    this.measuredAtMs = reading.atMs;
  }

  /** The process stays paused until every reason is withdrawn, or until it has no work. */
  setPaused(reason: PauseReason, isPaused: boolean): void {
    if (isPaused && this.mayPause) this.#pauses.add(reason);
    else this.#pauses.delete(reason);
    if (this.isPaused === this.#pauses.size > 0) return;
    this.#deps.control.setPaused(!this.isPaused);
    this.record(!this.isPaused);
    if (!this.isPaused) this.#wokenAtMs = this.#deps.clock.monotonicMs();
  }

  setPriority(priority: KernelPriority): void {
    if (this.#life !== 'running' || isSamePriority(priority, this.#priority)) return;
    this.#priority = priority;
    this.isStuckLow ||= priority.policy === 'idle' && !this.#deps.canRaise;
    void this.#apply();
  }

  /** A benchmark has chosen its own CPUs. A handler that loads may size its thread pools by them, for life. */
  setCpus(cpus: readonly number[] | null): void {
    if (this.#life !== 'ended' && !this.#isBenchmark && !this.isLoading) this.#deps.control.setCpus(cpus);
  }

  /** Applies the priority again, to catch children that were missed and processes that changed their own. */
  recheck(): void {
    if (this.#applying === 'no' && this.#deps.clock.monotonicMs() >= this.#recheckAtMs) void this.#apply();
  }

  #classify(): void {
    if (this.work === 'call' && this.policy.maxSlowdown !== undefined) this.cpuClass = 'target';
    else this.cpuClass = this.work === 'best-effort' && this.mayLower ? 'best-effort' : 'normal';
  }

  #rest(): void {
    this.#hasRested = true;
    this.idleSinceMs = this.#deps.clock.monotonicMs();
    this.#resume();
  }

  #resume(): void {
    for (const reason of this.#pauses) this.setPaused(reason, false);
  }

  async #apply(): Promise<void> {
    const isBusy = this.#applying !== 'no';
    this.#applying = 'outdated';
    if (isBusy) return;
    while (this.#applying === 'outdated' && this.#life !== 'ended') {
      this.#applying = 'yes';
      const isSettled = await this.#deps.control.setPriority(this.#priority);
      const restMs = isSamePriority(this.#priority, NORMAL) ? Number.POSITIVE_INFINITY : RECHECK_MS;
      this.#recheckAtMs = this.#deps.clock.monotonicMs() + (isSettled ? restMs : 0);
    }
    this.#applying = 'no';
  }
}

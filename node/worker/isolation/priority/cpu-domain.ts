/**
 * Schedules the processes of one LLC domain. It measures them, lets `ShareLevels` find their levels, and applies those
 * as kernel priorities and `Turns`. `CallProtection` acts on single calls. Deterministic, given a clock.
 */

import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { CallProtection, type ProtectionOptions } from './call-protection.ts';
import { type ManagedOptions, ManagedProcess } from './managed-process.ts';
import type { Owner } from './share-levels.ts';
import { accountOf, type Load, ShareLevels } from './share-levels.ts';
import { Turns } from './turns.ts';
import type { PriorityControl, Work } from './types.ts';

const TICK_MS = 250;
/** With many busy processes, the interval between ticks grows so that they take at most this share of the time. */
const MAX_TICK_SHARE = 0.03;
const MAX_TICK_MS = 1000;
/** Runs yield for this long after the last call, so that infrequent calls also find the CPUs free. */
const LINGER_MS = 30_000;
/** A process is measured for this long after its work, because it can compute until it is frozen. */
const ACTIVE_MS = 1500;
/**
 * Where the daemon cannot be raised above the neighbours of calls with a target, they are lowered by this much. That
 * stops while other programs of the host compete, which would get the CPU time instead.
 */
const BELOW_DAEMON = 10;

export interface DomainOptions extends ProtectionOptions {
  readonly canRaiseDaemon: boolean;
}

export interface DomainDependencies {
  /** The total time that the domain's CPUs have been idle. */
  readonly readIdleMs: () => number;
  /** Called when `hasTargets` or `load` may have changed. */
  readonly onChange: () => void;
  readonly clock: Clock;
}

export class CpuDomain {
  /** The number of processes with work, per CPU. */
  load = 0;
  readonly #options: DomainOptions;
  readonly #deps: DomainDependencies;
  /** The processes with current or recent work. */
  readonly #active = new Set<ManagedProcess>();
  readonly #targets = new Set<ManagedProcess>();
  readonly #levels: ShareLevels;
  readonly #turns: Turns;
  readonly #protection: CallProtection;
  readonly #ended: ((intervalMs: number) => Load)[] = [];
  #offset = 0;
  #lastCallAtMs = Number.NEGATIVE_INFINITY;
  #last = { atMs: 0, idleMs: 0 };
  /** How long the previous tick took. */
  #lastTickMs = 0;
  /** Cancels the next tick. It is set from the moment a tick is scheduled until that tick has ended. */
  #cancelTick: Cancel | null = null;

  constructor(options: DomainOptions, dependencies: DomainDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#levels = new ShareLevels(options);
    const parts = { processes: this.#active, levels: this.#levels, clock: dependencies.clock };
    this.#turns = new Turns(parts);
    this.#protection = new CallProtection(options, parts);
  }

  /** Whether a process of a function with a slowdown target is loaded. */
  get hasTargets(): boolean {
    return this.#targets.size > 0;
  }

  get active(): ManagedProcess[] {
    return [...this.#active];
  }

  /** Starts managing a process, which has normal priority until work begins in it. The caller must call `remove`. */
  add(options: ManagedOptions, control: PriorityControl): ManagedProcess {
    // A process is started for direct calls only when a call is waiting, so count the start as a call.
    if (options.forCalls) this.#lastCallAtMs = this.#deps.clock.monotonicMs();
    return new ManagedProcess(options, {
      control,
      canRaise: this.#options.canRaise,
      clock: this.#deps.clock,
      onBegin: (process, work) => this.#onBegin(process, work),
      onIdle: (process) => this.#protection.onIdle(process),
    });
  }

  /** @param cpuMs the total CPU time of the process, which may have been too short-lived to be measured */
  remove(process: ManagedProcess, cpuMs: number): void {
    const rest = process.finish(cpuMs);
    if (this.#active.delete(process)) this.#ended.push(rest);
    if (this.#targets.delete(process)) this.#deps.onChange();
  }

  /** Counts CPU time that was used outside the account's processes. A domain without work has no shares to keep. */
  charge({ policy, cpuClass }: Owner, cpuMs: number): void {
    if (this.#active.size === 0) return;
    this.#ended.push((intervalMs) => ({
      policy,
      cpuClass,
      usedCpus: cpuMs / intervalMs,
      wantedCpus: cpuMs / intervalMs,
    }));
  }

  /** Call this only when no process is left. */
  stop(): void {
    this.#cancelTick?.();
    this.#cancelTick = null;
    this.#turns.stop();
    this.#protection.stop();
  }

  #onBegin(process: ManagedProcess, work: Work): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isFirstTarget = process.cpuClass === 'target' && !this.hasTargets;
    if (work === 'call') this.#lastCallAtMs = nowMs;
    if (process.cpuClass === 'target') this.#targets.add(process);
    this.#active.add(process);
    if (isFirstTarget) this.#deps.onChange();
    if (this.#levels.setHasCalls(nowMs - this.#lastCallAtMs < LINGER_MS))
      for (const each of this.#active) this.#prioritize(each);
    else this.#prioritize(process);
    this.#turns.onBegin(process);
    this.#protection.onBegin(process);
    if (this.#cancelTick !== null) return;
    this.#last = { atMs: nowMs, idleMs: this.#deps.readIdleMs() };
    this.#schedule(TICK_MS);
  }

  #prioritize(process: ManagedProcess): void {
    process.setPriority(this.#levels.priorityOf(process, this.#offset));
  }

  #schedule(delayMs: number): void {
    const { clock } = this.#deps;
    const cancel = clock.after(delayMs, async () => {
      const startedAtMs = clock.monotonicMs();
      const wasBusy = this.#active.size + this.#ended.length > 0;
      await this.#tick(startedAtMs);
      if (this.#cancelTick !== cancel) return;
      this.#cancelTick = null;
      this.#deps.onChange();
      // A single slow tick is typical when load begins, which is when priorities must follow quickly.
      const tookMs = clock.monotonicMs() - startedAtMs;
      const spreadMs = Math.min(tookMs, this.#lastTickMs) / MAX_TICK_SHARE;
      this.#lastTickMs = tookMs;
      if (wasBusy || this.#active.size > 0)
        this.#schedule(Math.min(MAX_TICK_MS, Math.max(TICK_MS, spreadMs)));
    });
    this.#cancelTick = cancel;
  }

  async #tick(nowMs: number): Promise<void> {
    const { cpus, canRaiseDaemon } = this.#options;
    const before = this.#last;
    this.#last = { atMs: nowMs, idleMs: this.#deps.readIdleMs() };
    const intervalMs = nowMs - before.atMs;
    const idleCpus = Math.max(0, this.#last.idleMs - before.idleMs) / intervalMs;
    for (const each of this.#active) {
      if (each.work === 'call') this.#lastCallAtMs = nowMs;
      if (each.work === null && nowMs - each.idleSinceMs >= ACTIVE_MS) this.#active.delete(each);
    }
    this.#levels.setHasCalls(nowMs - this.#lastCallAtMs < LINGER_MS);
    const active = [...this.#active];
    const loads = [
      ...this.#protection.takeLoads(intervalMs),
      ...this.#ended.splice(0).map((rest) => rest(intervalMs)),
    ];
    const hasTargetCalls = active.some(({ cpuClass }) => cpuClass === 'target');
    const hasRivals = new Set([...loads, ...active].map(accountOf)).size > 1;
    // Measuring costs several reads per thread, and changes nothing for equals with CPUs to spare.
    const isNeeded =
      hasTargetCalls ||
      (hasRivals && idleCpus < cpus / 2) ||
      active.some((each) => this.#levels.levelOf(each) !== 0);
    for (const each of active)
      if (isNeeded && this.#active.has(each)) loads.push(await each.measure(intervalMs));
    this.#levels.update(isNeeded ? loads : [], idleCpus);
    this.#offset = hasTargetCalls && !canRaiseDaemon && !this.#levels.isHostBusy ? BELOW_DAEMON : 0;
    for (const each of this.#active) {
      this.#prioritize(each);
      each.recheck();
    }
    this.#turns.refresh();
    this.#protection.refresh();
    this.load = active.filter(({ work }) => work !== null).length / cpus;
  }
}

/**
 * Schedules the processes of one LLC domain. It measures them, lets `ShareLevels` find their levels, and applies those
 * as kernel priorities and `TimeSlicer`. `CallProtection` and `OwnCores` act on single calls. Deterministic, given a clock.
 */

import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { CallProtection, type ProtectionOptions } from './call-protection.ts';
import type { LoopBudgets } from './loop-budget.ts';
import { type ManagedOptions, ManagedProcess } from './managed-process.ts';
import { type Core, OwnCores } from './own-cores.ts';
import type { Owner } from './share-levels.ts';
import { accountOf, type Load, ShareLevels } from './share-levels.ts';
import { TimeSlicer } from './time-slicer.ts';
import type { PriorityControl, Work } from './types.ts';

const TICK_MS = 250;
/** With many busy processes, the interval between ticks grows up to this, to keep the node's budget. */
const MAX_TICK_MS = 1000;
/** A domain has spare CPUs while this part of them is idle, and at least one. */
const SPARE_SHARE = 0.25;
/** Beside spare CPUs, a tick measures this many light processes, in rotation. The rest keep their loads. */
const LIGHT_PER_TICK = { perCpu: 2, least: 16 };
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
  /** Present if there are several cores with SMT, and threads can be moved among them. */
  readonly cores?: readonly Core[];
}

/** The total time that the domain's CPUs had been idle at a recent moment. */
export interface IdleReading {
  readonly atMs: number;
  readonly idleMs: number;
}

export interface DomainDependencies {
  readonly readIdle: () => IdleReading;
  /** Called when `hasTargets` or `load` may have changed. */
  readonly onChange: () => void;
  /** Shared by all domains of the node. */
  readonly budgets: LoopBudgets;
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
  readonly #slicer: TimeSlicer;
  readonly #protection: CallProtection;
  readonly #cores: OwnCores | undefined;
  readonly #ended: ((intervalMs: number) => Load)[] = [];
  /** By account, since the previous tick. */
  readonly #charges = new Map<string, { readonly owner: Owner; readonly cpuMs: number }>();
  #offset = 0;
  #lastCallAtMs = Number.NEGATIVE_INFINITY;
  #last = { atMs: 0, idle: { atMs: 0, idleMs: 0 } };
  /** How long the previous tick took. */
  #lastTickMs = 0;
  /** Cancels the next tick. It is set from the moment a tick is scheduled until that tick has ended. */
  #cancelTick: Cancel | null = null;
  /** Whether the next tick is put off, because there was nothing to decide. */
  #isDozing = false;

  constructor(options: DomainOptions, dependencies: DomainDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#levels = new ShareLevels(options);
    const parts = { processes: this.#active, levels: this.#levels, clock: dependencies.clock };
    this.#slicer = new TimeSlicer(parts);
    const { polls } = dependencies.budgets;
    this.#protection = new CallProtection(options, { ...parts, polls });
    this.#cores = options.cores && new OwnCores(options.cores, { ...parts, polls });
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
      onChange: (process) => this.#protection.onChange(process),
    });
  }

  /** @param cpuMs the total CPU time of the process, which may have been too short-lived to be measured */
  remove(process: ManagedProcess, cpuMs: number): void {
    const rest = process.finish(cpuMs);
    if (this.#active.delete(process)) this.#ended.push(rest);
    if (this.#targets.delete(process)) this.#deps.onChange();
  }

  /** Counts CPU time that was used outside the account's processes. A domain without work has no shares to keep. */
  charge(owner: Owner, cpuMs: number): void {
    if (this.#active.size === 0) return;
    const account = accountOf(owner);
    if (this.#isDozing && this.active.some((each) => accountOf(each) !== account)) this.#rouse();
    this.#charges.set(account, { owner, cpuMs: cpuMs + (this.#charges.get(account)?.cpuMs ?? 0) });
  }

  /** Call this only when no process is left. */
  stop(): void {
    this.#cancelTick?.();
    this.#cancelTick = null;
    this.#isDozing = false;
    this.#slicer.stop();
    this.#protection.stop();
    this.#cores?.stop();
  }

  #onBegin(process: ManagedProcess, work: Work): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isFirstTarget = process.cpuClass === 'target' && !this.hasTargets;
    if (work === 'call') this.#lastCallAtMs = nowMs;
    if (process.cpuClass === 'target') this.#targets.add(process);
    this.#active.add(process);
    if (isFirstTarget) this.#deps.onChange();
    this.#noteCalls(nowMs);
    this.#prioritize(process);
    this.#slicer.onBegin(process);
    this.#protection.onBegin(process);
    this.#cores?.onBegin(process);
    if (this.#isDozing && !this.#isLone) this.#rouse();
    if (this.#cancelTick !== null) return;
    this.#last = { atMs: nowMs, idle: this.#deps.readIdle() };
    this.#schedule(TICK_MS);
  }

  /** Whether there is only one process, with no target and no level to give up. */
  get #isLone(): boolean {
    if (this.#active.size !== 1 || this.#ended.length > 0 || this.hasTargets) return false;
    return this.#active.values().every((each) => this.#levels.levelOf(each) === 0);
  }

  #rouse(): void {
    if (!this.#isDozing) return;
    this.#cancelTick?.();
    this.#last = { atMs: this.#deps.clock.monotonicMs(), idle: this.#deps.readIdle() };
    this.#schedule(TICK_MS);
  }

  /** The first call and the end of `LINGER_MS` reset all levels. */
  #noteCalls(nowMs: number): void {
    if (!this.#levels.setHasCalls(nowMs - this.#lastCallAtMs < LINGER_MS)) return;
    for (const each of this.#active) this.#prioritize(each);
    this.#protection.refresh();
  }

  #prioritize(process: ManagedProcess): void {
    process.setPriority(this.#levels.priorityOf(process, this.#offset));
  }

  #schedule(delayMs: number, mayDoze = false): void {
    const { clock, budgets } = this.#deps;
    this.#isDozing = mayDoze;
    const cancel = clock.after(mayDoze ? MAX_TICK_MS : delayMs, async () => {
      this.#isDozing = false;
      const startedAtMs = clock.monotonicMs();
      const wasBusy = this.#active.size + this.#ended.length > 0;
      await this.#tick(startedAtMs);
      if (this.#cancelTick !== cancel) return;
      this.#cancelTick = null;
      this.#deps.onChange();
      // A single slow tick is typical when load begins, which is when priorities must follow quickly.
      const tookMs = clock.monotonicMs() - startedAtMs;
      const spreadMs = budgets.ticks.intervalOf(this, Math.min(tookMs, this.#lastTickMs), TICK_MS);
      this.#lastTickMs = tookMs;
      if (wasBusy || this.#active.size > 0) this.#schedule(Math.min(MAX_TICK_MS, spreadMs), this.#isLone);
      else budgets.ticks.release(this);
    });
    this.#cancelTick = cancel;
  }

  async #measure(active: readonly ManagedProcess[], intervalMs: number, idleCpus: number): Promise<Load[]> {
    const hasSpareCpus = idleCpus >= Math.max(1, SPARE_SHARE * this.#options.cpus);
    const light = hasSpareCpus ? active.filter(({ isLight }) => isLight) : [];
    const count = Math.max(LIGHT_PER_TICK.least, LIGHT_PER_TICK.perCpu * this.#options.cpus);
    const deferred = new Set(light.sort((a, b) => a.measuredAtMs - b.measuredAtMs).slice(count));
    const loads: Load[] = [];
    for (const each of active) {
      if (!this.#active.has(each)) continue;
      if (!deferred.has(each)) await each.measure(intervalMs, hasSpareCpus);
      loads.push(each);
    }
    return loads;
  }

  async #tick(nowMs: number): Promise<void> {
    const { cpus, canRaiseDaemon } = this.#options;
    const before = this.#last;
    this.#last = { atMs: nowMs, idle: this.#deps.readIdle() };
    const intervalMs = nowMs - before.atMs;
    const { idle } = this.#last;
    const idleCpus = Math.max(0, idle.idleMs - before.idle.idleMs) / (idle.atMs - before.idle.atMs);
    for (const each of this.#active) {
      if (each.work === 'call') this.#lastCallAtMs = nowMs;
      if (each.work === null && nowMs - each.idleSinceMs >= ACTIVE_MS) this.#active.delete(each);
    }
    this.#noteCalls(nowMs);
    const active = [...this.#active];
    const loads = [
      ...this.#protection.takeLoads(intervalMs),
      ...(this.#cores?.takeLoads(intervalMs) ?? []),
      ...this.#ended.splice(0).map((rest) => rest(intervalMs)),
    ];
    for (const { owner, cpuMs } of this.#charges.values())
      loads.push({ ...owner, usedCpus: cpuMs / intervalMs, wantedCpus: cpuMs / intervalMs });
    this.#charges.clear();
    const hasTargetCalls = active.some(({ cpuClass }) => cpuClass === 'target');
    const hasRivals = (): boolean => new Set([...loads, ...active].map(accountOf)).size > 1;
    // Measuring costs several reads per process, and changes nothing for equals with CPUs to spare.
    const isNeeded =
      hasTargetCalls ||
      (idleCpus < cpus / 2 && hasRivals()) ||
      active.some((each) => this.#levels.levelOf(each) !== 0);
    if (isNeeded) loads.push(...(await this.#measure(active, intervalMs, idleCpus)));
    this.#levels.update(isNeeded ? loads : [], idleCpus);
    this.#offset = hasTargetCalls && !canRaiseDaemon && !this.#levels.isHostBusy ? BELOW_DAEMON : 0;
    for (const each of this.#active) {
      this.#prioritize(each);
      each.recheck();
    }
    this.#slicer.refresh();
    this.#protection.refresh();
    this.#cores?.refresh();
    this.load = active.filter(({ work }) => work !== null).length / cpus;
  }
}

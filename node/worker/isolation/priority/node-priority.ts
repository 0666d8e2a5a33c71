/** Chooses how this node sets CPU priorities, and connects real processes to the `CpuDomain` of their CPUs. */

import { readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import type { LimitStatus } from '../../../../protocols/schema/limits.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { coresOf } from '../../../llc/sysfs.ts';
import type { CgroupTree } from '../cgroup-tree.ts';
import { CpuDomain, type IdleReading } from './cpu-domain.ts';
import { DaemonPriority, daemonPriorityFor } from './daemon-priority.ts';
import { type ControlDependencies, type ControlledProgram, KernelControl } from './kernel-control.ts';
import { loopBudgets } from './loop-budget.ts';
import type { ManagedOptions, ManagedProcess } from './managed-process.ts';
import { idleMsOf } from './process-tree.ts';
import { ResumeGuard } from './resume-guard.ts';
import type { Owner } from './share-levels.ts';
import { canRaisePriority, setAutogroupNice, type ThreadTools } from './thread-priority.ts';
import { IDLE, NORMAL } from './types.ts';

/** How long the daemon stays urgent after it has passed on a call with a target. */
export const TARGET_TRAFFIC_MS = 10 * 60_000;
/** Domains share a reading of /proc/stat, which lists all CPUs. This must be shorter than a tick. */
const STAT_VALID_MS = 100;

export interface NodePriorityOptions extends Pick<ThreadTools, 'launcher'> {
  /** Null unless each program has a cgroup with the cpu controller. */
  readonly cgroups: Pick<CgroupTree, 'setDaemonPriority' | 'moveToBackground'> | null;
  readonly isSandboxed: boolean;
  readonly sharesCacheInTime: () => boolean;
}

export interface PrioritizedProgram {
  readonly priority: ManagedProcess;
  /** Call this when the program has ended, with its CPU time. */
  remove(cpuMs: number): void;
}

/** How a node that is started by this process divides its CPUs. */
export const sharesMechanism = (hasCgroups: boolean): NonNullable<LimitStatus['shares']> =>
  hasCgroups ? 'cgroup' : canRaisePriority() ? 'nice' : 'pause';

export class NodePriority {
  readonly #options: NodePriorityOptions;
  readonly #tools: ControlDependencies;
  readonly #clock: Clock;
  readonly #daemon: DaemonPriority;
  readonly #guard: ResumeGuard | null;
  readonly #shares: NonNullable<LimitStatus['shares']>;
  readonly #budgets = loopBudgets();
  /** Keyed by CPU set. */
  readonly #domains = new Map<string, CpuDomain>();
  #stat = { atMs: Number.NEGATIVE_INFINITY, text: '' };
  /** Set while gateways have recently passed calls with a target, which may run on other nodes. */
  #passesTargets: Cancel | null = null;

  constructor(options: NodePriorityOptions, { clock }: { readonly clock: Clock }) {
    const { launcher, cgroups, isSandboxed } = options;
    const hasCgroups = cgroups !== null;
    this.#options = options;
    this.#clock = clock;
    this.#shares = sharesMechanism(hasCgroups);
    this.#guard = isSandboxed ? null : new ResumeGuard();
    this.#tools = {
      launcher,
      hasCgroups,
      isPrivileged: canRaisePriority(),
      startNice: getPriority(),
      guard: this.#guard,
      clock,
    };
    this.#daemon = new DaemonPriority(this.#tools, cgroups);
  }

  get status(): Pick<LimitStatus, 'priority' | 'shares' | 'cache_time_sharing'> {
    const { hasCgroups, isPrivileged } = this.#tools;
    const byThread = isPrivileged ? 'sched-idle' : 'sched-idle-permanent';
    return {
      priority: hasCgroups ? 'cgroup' : byThread,
      shares: this.#shares,
      cache_time_sharing: this.#options.sharesCacheInTime(),
    };
  }

  add(
    options: ManagedOptions & { readonly cpus: readonly number[] },
    program: ControlledProgram,
  ): PrioritizedProgram {
    const cpus = options.domainCpus ?? options.cpus;
    const domain = this.#domains.get(cpus.join()) ?? this.#openDomain(cpus);
    const priority = domain.add(options, new KernelControl(program, this.#tools, options.cpus));
    return {
      priority,
      remove: (cpuMs) => {
        domain.remove(priority, cpuMs);
        this.#guard?.cover(program.pid, []);
      },
    };
  }

  /**
   * Gives a helper of the daemon only the CPU time that no program wants, or throws. The helper must lead a session.
   * Its own policy is not enough, because that counts only within its cgroup or autogroup.
   */
  moveToBackground(pid: number): void {
    const { cgroups } = this.#options;
    if (cgroups === null) setAutogroupNice(pid, IDLE.nice);
    else cgroups.moveToBackground(pid);
  }

  /** Counts CPU time that the node has spent for an account as the account's own, in equal parts on all domains. */
  charge(owner: Owner, cpuMs: number): void {
    for (const domain of this.#domains.values()) domain.charge(owner, cpuMs / this.#domains.size);
    if (owner.cpuClass !== 'target') return;
    const isNews = this.#passesTargets === null;
    this.#passesTargets?.();
    this.#passesTargets = this.#clock.after(TARGET_TRAFFIC_MS, () => {
      this.#passesTargets = null;
      this.#review();
    });
    if (isNews) this.#review();
  }

  /** The processes with current or recent work on the CPUs of one LLC domain. */
  processesOn(cpus: readonly number[]): ManagedProcess[] {
    return this.#domains.get(cpus.join())?.active ?? [];
  }

  /** Call this only when no program is left. */
  stop(): void {
    for (const domain of this.#domains.values()) domain.stop();
    this.#passesTargets?.();
    this.#daemon.set(NORMAL);
    this.#guard?.stop();
  }

  #review(): void {
    this.#daemon.set(daemonPriorityFor([...this.#domains.values()], this.#passesTargets !== null));
  }

  #readIdle(cpus: readonly number[]): IdleReading {
    const atMs = this.#clock.monotonicMs();
    // `readProcFile` would make the kernel compose this large file twice.
    if (atMs - this.#stat.atMs >= STAT_VALID_MS)
      this.#stat = { atMs, text: orNull(() => readFileSync('/proc/stat', 'latin1')) ?? '' };
    return { atMs: this.#stat.atMs, idleMs: idleMsOf(this.#stat.text, cpus) };
  }

  #openDomain(cpus: readonly number[]): CpuDomain {
    const cores = coresOf(cpus);
    const hasSiblings = cores.length < cpus.length;
    const options = {
      isOneCore: hasSiblings && cores.length === 1,
      ...(hasSiblings && cores.length > 1 && { cores }),
      cpus: Math.max(1, cpus.length),
      canRaise: this.#shares !== 'pause',
      canRaiseDaemon: this.#daemon.canRaise,
      sharesCacheInTime: this.#options.sharesCacheInTime,
    };
    const domain = new CpuDomain(options, {
      readIdle: () => this.#readIdle(cpus),
      onChange: () => this.#review(),
      budgets: this.#budgets,
      clock: this.#clock,
    });
    this.#domains.set(cpus.join(), domain);
    return domain;
  }
}

/**
 * Measures one real program, and applies priorities and pauses to it.
 *
 * With a cgroup, that has the weight. Otherwise both the threads and their autogroups get it: where autogroups apply,
 * the kernel first divides a CPU among sessions, and each program has its own session.
 */
import { dirname } from 'node:path';
import { setImmediate as yieldToLoop } from 'node:timers/promises';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Ids } from '../../../base/os/act-as.ts';
import { rootOf, type TreeRoot } from '../../quota/tree-root.ts';
import type { RunCgroup } from '../run-cgroup.ts';
import { ActivityProbe, MAX_THREADS } from './activity-probe.ts';
import { Affinity } from './affinity.ts';
import { CgroupUsage } from './cgroup-usage.ts';
import { isTurnOver, readThreads, sampleThreads, type Thread, walkThreads } from './process-tree.ts';
import type { ResumeGuard } from './resume-guard.ts';
import { clampNice } from './share-levels.ts';
import {
  attributesOf,
  SCHED_IDLE,
  setAutogroupNice,
  setThreads,
  type ThreadTools,
} from './thread-priority.ts';
import {
  type CpuSample,
  isSamePriority,
  type KernelPriority,
  NORMAL,
  type PriorityControl,
  type Waits,
} from './types.ts';

/** Process groups that were seen longer ago are not signalled, because their ids may have been reused. */
const GROUPS_VALID_MS = 1500;
/** After a pause, this many readings look for strays, because the first may have begun before it. */
const STRAY_READINGS = 2;

export interface ControlledProgram {
  readonly pid: number;
  readonly group: Pick<RunCgroup, 'setPriority' | 'setFrozen' | 'freezeFile'> | null;
  /** The program's user, if that is not the daemon's. */
  readonly owner: Ids | null;
}

export interface ControlDependencies extends ThreadTools {
  /** Whether cgroups have the cpu controller. */
  readonly hasCgroups: boolean;
  /** Null if all processes of a program die with the daemon. */
  readonly guard: Pick<ResumeGuard, 'cover'> | null;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class KernelControl implements PriorityControl {
  readonly #program: ControlledProgram;
  readonly #deps: ControlDependencies;
  readonly #waits = new Map<number, number>();
  readonly #cgroup: CgroupUsage | null;
  readonly #activity: ActivityProbe;
  readonly #affinity: Affinity;
  #foundRoot: TreeRoot | undefined;
  #priority = NORMAL;
  #groups = {
    ids: [] as readonly number[],
    pausable: [] as readonly number[],
    atMs: Number.NEGATIVE_INFINITY,
  };
  #stopped: readonly number[] = [];
  #strayReadings = 0;

  /** @param cpus the affinity with which the program has started */
  constructor(program: ControlledProgram, dependencies: ControlDependencies, cpus: readonly number[] = []) {
    this.#program = program;
    this.#deps = dependencies;
    const { pid, group, owner } = program;
    const { clock, launcher, isPrivileged } = dependencies;
    this.#cgroup = group && new CgroupUsage(dirname(group.freezeFile), clock.monotonicMs());
    this.#activity = new ActivityProbe(pid, {
      cgroup: this.#cgroup,
      walk: () => walkThreads(this.#root),
      clock,
    });
    this.#affinity = new Affinity(cpus, {
      listThreads: async () =>
        this.#cgroup?.listThreads() ?? (await readThreads(this.#root)).map(({ tid }) => tid),
      setAffinity: (tids, to) => launcher.setAffinity(tids, to, isPrivileged ? null : (owner?.uid ?? null)),
      clock,
    });
  }

  async sample(waits: Waits): Promise<CpuSample> {
    if (isTurnOver()) await yieldToLoop();
    const cpuMs = this.#cgroup?.readCpuMs() ?? null;
    if (this.#cgroup !== null && cpuMs !== null) {
      // Before Linux 5.2, a cgroup has no freezer, so its program also gets signals.
      if (this.#strayReadings > 0) this.#noteGroups(await readThreads(this.#root));
      return this.#cgroup.sample({
        atMs: this.#deps.clock.monotonicMs(),
        cpuMs,
        waits,
        priority: this.#priority,
      });
    }
    const threads = await readThreads(this.#root);
    this.#noteGroups(threads);
    this.#activity.note(threads);
    return sampleThreads(threads, this.#waits);
  }

  async readCpuMs(): Promise<number> {
    return this.#cgroup?.readCpuMs() ?? (await sampleThreads(await readThreads(this.#root), new Map())).cpuMs;
  }

  isRunnable(wokenAtMs: number): boolean {
    return this.#activity.isRunnable(wokenAtMs);
  }

  async setPriority(priority: KernelPriority): Promise<boolean> {
    const { group, owner } = this.#program;
    const { hasCgroups, isPrivileged, startNice } = this.#deps;
    const before = this.#priority;
    const isUrgent = priority.policy === 'urgent';
    const hasNewSlice = isUrgent !== (before.policy === 'urgent');
    this.#priority = priority;
    if (hasCgroups && !isSamePriority(before, priority)) group?.setPriority(priority);
    if (hasCgroups && !hasNewSlice) return true;
    const setsNice = isPrivileged && !hasCgroups;
    const wanted = attributesOf({
      nice: clampNice(startNice + (setsNice ? priority.nice : 0)),
      policy: hasCgroups && !isUrgent ? 'normal' : priority.policy,
    });
    const differs = ({ policy, nice }: Thread): boolean =>
      wanted.policy === SCHED_IDLE
        ? policy !== SCHED_IDLE
        : setsNice && (policy === SCHED_IDLE || nice !== wanted.nice);
    const threads = await readThreads(this.#root);
    // The launcher's change arrives later, so the threads may not show the previous priority yet.
    const isNew = hasNewSlice || (setsNice && !isSamePriority(before, priority));
    const others = isNew ? threads : threads.filter(differs);
    const changed = setThreads(others, wanted, owner, this.#deps);
    const pids = new Set(hasCgroups ? [] : threads.map(({ pid }) => pid));
    const settled = [...pids].map((pid) => setAutogroupNice(pid, priority.nice));
    await changed;
    return others.length === 0 && !settled.includes(false);
  }

  setCpus(cpus: readonly number[] | null): void {
    this.#affinity.set(cpus);
  }

  /** Without a cgroup, whole process groups are signalled, which includes a child that is being forked. */
  setPaused(isPaused: boolean): void {
    const { pid, group } = this.#program;
    const { guard, clock } = this.#deps;
    if (isPaused && group !== null) guard?.cover(pid, [group.freezeFile]);
    if (group?.setFrozen(isPaused)) return;
    if (isPaused) {
      if (clock.monotonicMs() - this.#groups.atMs > GROUPS_VALID_MS)
        this.#noteGroups(walkThreads(this.#root).take(MAX_THREADS).toArray());
      this.#stopped = this.#groups.pausable;
      guard?.cover(pid, this.#stopped);
    }
    this.#strayReadings = STRAY_READINGS;
    for (const id of this.#stopped) orNull(() => process.kill(-id, isPaused ? 'SIGSTOP' : 'SIGCONT'));
  }

  #noteGroups(threads: readonly Thread[]): void {
    // An exiting process shows -1 or 0, and kill(2) gives those ids and 1 special meanings.
    const ids = [...new Set(threads.map(({ processGroup }) => processGroup))].filter((id) => id > 1);
    // A stray got SIGSTOP while it was moving to a new group, and so misses the SIGCONT for its old one.
    if (this.#strayReadings-- > 0)
      for (const id of ids) if (!this.#groups.ids.includes(id)) orNull(() => process.kill(-id, 'SIGCONT'));
    // A group that does not lead its session may be a job, and a shell takes a stopped job for one that has ended.
    const sessions = new Set(threads.map(({ session }) => session));
    this.#groups = {
      ids,
      pausable: ids.filter((id) => sessions.has(id)),
      atMs: this.#deps.clock.monotonicMs(),
    };
  }

  /**
   * The root of the program's process tree is normally the launcher's init process, which adopts orphans. If init was
   * killed, the program's new parent cannot be the root, because other runs are also below it.
   */
  get #root(): TreeRoot {
    this.#foundRoot ??= rootOf(this.#program.pid);
    return this.#foundRoot;
  }
}

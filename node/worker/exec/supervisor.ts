/** Supervises a program: sets its CPU priority, enforces memory and disk limits, and cleans up. */

import { addAbortListener } from 'node:events';
import type { ProgramUsage } from '../../../protocols/schema/run.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { Isolator } from '../isolation/isolator.ts';
import { layersOf } from '../isolation/layer-view.ts';
import { type ManagedProcess, workOf } from '../isolation/priority/managed-process.ts';
import type { PrioritizedProgram } from '../isolation/priority/node-priority.ts';
import { killAttempt } from '../isolation/reaper.ts';
import type { RunCgroup } from '../isolation/run-cgroup.ts';
import type { Program, WatchedProgram } from '../observation/observer.ts';
import type { ProcessExit, ProcessSpec } from '../process/driver.ts';
import type { ProcessEnd } from '../process/launch.ts';
import type { ProcessSample } from '../process/process-port.ts';
import type { DiskWatch } from '../quota/disk-watch.ts';
import { rootOf } from '../quota/tree-root.ts';
import { sampleTree } from './resident/sample.ts';
import type { Meter, UsageMeter } from './usage-meter.ts';

export interface SupervisedProgram extends ProcessSpec {
  readonly pid: number;
  /** The program's cgroup, if it has one. */
  readonly group: RunCgroup | null;
  /** Whether the process is pre-warmed and has no run yet. */
  readonly isIdle?: () => boolean;
}

export interface SupervisorDependencies {
  readonly isolator: Isolator;
  readonly kill: AbortSignal;
  /** Null if disk use is not watched. */
  readonly disk: DiskWatch | null;
  /** Absent if work is not observed. */
  readonly observe?: ((program: Program) => WatchedProgram | undefined) | undefined;
  readonly usage?: Pick<UsageMeter, 'watch'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ProcessSupervisor {
  /** Aborts when the program is to end, on request or because it exceeds a disk or memory limit. */
  readonly kills: AbortSignal;
  readonly priority: ManagedProcess;
  readonly observed: WatchedProgram | undefined;
  readonly sample: () => ProcessSample | null;
  readonly #prioritized: PrioritizedProgram;
  readonly #program: SupervisedProgram;
  readonly #deps: SupervisorDependencies;
  readonly #unwatch: (() => void) | undefined;
  readonly meter: Meter | undefined;
  readonly #unwatchWakes: (() => void) | undefined;
  readonly #memoryLimitBytes: number | null;
  readonly #markStopping = (): void => this.priority.markStopping();
  #unwatchMemory: (() => void) | undefined;
  #isOverMemory = false;
  #overDisk: string | null = null;

  constructor(program: SupervisedProgram, dependencies: SupervisorDependencies) {
    this.#program = program;
    this.#deps = dependencies;
    const { launch, directory, bytes, allowance, pid, group } = program;
    const { disk, isolator, kill } = dependencies;
    this.#prioritized = isolator.priority.add(
      { ...launch, isBenchmark: launch.job.kind === 'benchmark' },
      { pid, group, owner: isolator.ownerOf(launch.user) },
    );
    this.priority = this.#prioritized.priority;
    // Resident and pre-warmed processes have no run or call yet. Their work is registered when it arrives.
    const isOneRun = launch.resident === undefined && !program.isWarm;
    const root = (): number => rootOf(pid).pid;
    this.sample = () => sampleTree(root());
    this.observed = dependencies.observe?.({ root, priority: this.priority, isOneRun });
    if (isOneRun) {
      this.priority.begin(workOf(launch.policy));
      this.observed?.noteWork(launch);
    }
    this.meter = dependencies.usage?.watch({
      tenant: launch.policy.tenant?.name ?? DEFAULT_TENANT,
      sample: this.sample,
      isFrozen: launch.resident?.isFrozen ?? program.isIdle ?? (() => false),
    });
    this.#unwatchWakes = launch.resident?.woken.on(() => this.meter?.wake());
    const full = new AbortController();
    this.kills = AbortSignal.any([kill, full.signal, program.control.stopped]);
    this.kills.addEventListener('abort', this.#markStopping, { once: true });
    if (this.kills.aborted) this.priority.markStopping();
    const uid = launch.user.own ? launch.user.user.uid : null;
    this.#memoryLimitBytes = isolator.memoryLimitBytes(launch.process.memoryBytes);
    const watchMemory = (): void => {
      if (this.#memoryLimitBytes === null) return;
      this.#unwatchMemory ??= isolator.memoryWatch.watch({
        name: directory,
        pid,
        uid,
        limitBytes: this.#memoryLimitBytes,
        resident: launch.resident,
        readBytes: group === null ? undefined : () => group.memory.usedBytes(),
        onExceeded: () => {
          this.#isOverMemory = true;
          full.abort();
        },
      });
    };
    if (group === null) watchMemory();
    launch.resident?.attach(group, watchMemory);
    const end = (why: string): void => {
      this.#overDisk = why;
      full.abort();
    };
    for (const each of program.overflows ?? []) addAbortListener(each, () => end(each.reason));
    this.#unwatch = disk?.watch({
      directory,
      pid,
      uid,
      reachesShared: !isolator.sandboxed,
      layers: layersOf(program.access).map(({ target }) => target),
      readWrittenBytes: () => group?.readWrittenBytes() ?? 0,
      startBytes: bytes,
      allowance,
      isIdle: launch.resident?.isFrozen ?? program.isIdle,
      woken: launch.resident?.woken,
      isResident: launch.resident !== undefined,
      end,
    });
  }

  /** Why the program was killed for its disk use, or null if it was not. */
  get overDisk(): string | null {
    return this.#overDisk;
  }

  /** The part of the process's end that says why a step of its workspace stopped it. */
  get stopped(): Pick<ProcessEnd, 'stopReason'> {
    const { aborted, reason } = this.#program.control.stopped;
    return aborted ? { stopReason: reason } : {};
  }

  /** The memory limit in bytes if the program was killed for exceeding it, and otherwise null. */
  get outOfMemoryAtBytes(): number | null {
    return this.#isOverMemory || this.#program.group?.wasOutOfMemory() ? this.#memoryLimitBytes : null;
  }

  /**
   * Finds and kills the program's remaining processes. Never rejects.
   */
  async sweep(): Promise<void> {
    const { launch, directory, group } = this.#program;
    const { name: runId, attempt } = launch;
    const { clock, logger } = this.#deps;
    const user = launch.user.own ? launch.user.user : null;
    try {
      await group?.kill();
      // Scan even after killing the cgroup, because a program that runs as the daemon's user can leave its cgroup.
      await killAttempt({ runId, attempt, directory, user }, { clock, logger });
    } catch (error) {
      logger.error({ err: error, runId }, 'processes of a run could not be listed or killed');
    }
  }

  /**
   * Releases the program's resources once its processes are dead. Returns whether its directory is gone or moved
   * aside.
   */
  async end(exit: ProcessExit, usage?: ProgramUsage): Promise<boolean> {
    const { group, onExit } = this.#program;
    // Node never collects a signal from `AbortSignal.any` that still has a listener.
    this.kills.removeEventListener('abort', this.#markStopping);
    this.#unwatchMemory?.();
    this.observed?.end(usage);
    const cpuMs = usage === undefined ? 0 : (usage.userNs + usage.systemNs) / 1e6;
    this.#unwatchWakes?.();
    this.meter?.end(cpuMs);
    this.#prioritized.remove(cpuMs);
    const [isCleared] = await Promise.all([onExit(exit), group?.remove()]);
    this.#unwatch?.();
    return isCleared;
  }
}

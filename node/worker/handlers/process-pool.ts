/**
 * All resident processes of a node. The pool finds a process to reuse, starts new processes if the node has room for
 * them, and stops the processes that durable runs have left idle.
 */

import type { CallUsage } from '../../../protocols/schema/budget.ts';
import { lastIdleTimeoutMs } from '../../../protocols/schema/function.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Random } from '../../base/lib/ports.ts';
import type { UidLease } from '../isolation/types.ts';
import type { Executor } from '../process/executor.ts';
import { isEqual, isInterchangeable, type Workload } from '../workload.ts';
import { Admission, type AdmissionDependencies, type Applicant } from './admission.ts';
import { pathOf } from './fair-share.ts';
import { Families, type Family, type Where } from './families.ts';
import { HandlerProcess, type ProcessPlacement } from './handler-process.ts';
import { JoinedRuns } from './joined-runs.ts';
import { LoadGate } from './load-gate.ts';
import { UseMeter } from './use-meter.ts';

const SWEEP_MS = 1000;
/**
 * How long a request for room keeps its place. A function with queued calls repeats its request at once, but a refused
 * run returns only when the master dispatches it again.
 */
const REQUEST_MS = { calls: 500, runs: 5000 };

interface PoolDependencies {
  readonly executor: AdmissionDependencies['executor'] & Pick<Executor, 'launchResident' | 'readLoopDelayMs'>;
  readonly clock: Clock;
  readonly random: Random;
}

type Owned = Pick<Workload, 'taskId' | 'policy'>;

export class ProcessPool {
  readonly joinedRuns: JoinedRuns;
  readonly #deps: PoolDependencies;
  readonly #families = new Families();
  readonly #used = new Set<Family>();
  readonly #charges: CallUsage[] = [];
  readonly #admission: Admission;
  readonly #gate: LoadGate;
  #cancelSweep: Cancel | null = null;
  #awake: ReadonlySet<string> = new Set();

  constructor(dependencies: PoolDependencies) {
    this.#deps = dependencies;
    this.#admission = new Admission({ ...dependencies, families: this.#families });
    this.#gate = new LoadGate(dependencies.clock);
    this.joinedRuns = new JoinedRuns({
      processesOf: (taskId) => this.#families.processes(taskId),
      start: (workload, placement) => this.start(workload, placement),
      clock: dependencies.clock,
    });
  }

  /** Names the resources that have run short in the last minute, or is null. */
  get hasBeenFull(): boolean {
    return this.#admission.hasBeenFull;
  }

  get isShort(): boolean {
    return this.#admission.shortages().length > 0;
  }

  get healthWarning(): string | null {
    return this.#admission.healthWarning;
  }

  /** Returns the families whose processes have been in use since the previous call. */
  takeUsedFamilies(): Omit<Family, 'processes' | 'path'>[] {
    const used = [...this.#used];
    for (const family of used)
      if (family.processes.keys().every(({ isUnused }) => isUnused)) this.#used.delete(family);
    return used;
  }

  /** Returns the usage of web servers after their responses, since the previous call. */
  takeCharges(): CallUsage[] {
    return this.#charges.splice(0);
  }

  /**
   * Returns the usage meter of a function on an LLC domain, or undefined while the function has no process on that
   * domain.
   */
  meterOf(where: Where): UseMeter | undefined {
    return this.#families.get(where)?.meter;
  }

  /**
   * Finds a process to reuse, and retires processes with outdated secrets. A process that no function uses for direct
   * calls is preferred. Ties go to the most recently used process, so that surplus processes expire.
   */
  find(workload: Workload, accepts: (process: HandlerProcess) => boolean): HandlerProcess | null {
    const isBetter = (a: HandlerProcess, b: HandlerProcess): boolean =>
      (Number(b.owner !== null) - Number(a.owner !== null) || a.usedAtMs - b.usedAtMs) > 0;
    let best: HandlerProcess | null = null;
    for (const process of this.#families.get(workload)?.processes ?? []) {
      if (!isEqual(process.workload.process.secrets, workload.process.secrets)) {
        if (process.owner === null) process.retire();
      } else if (process.takesWork && accepts(process) && isInterchangeable(process.workload, workload)) {
        if (best === null || isBetter(process, best)) best = process;
      }
    }
    return best;
  }

  /** The instances that no site has: durable runs have started them, or have taken them from their site. */
  unowned(): HandlerProcess[] {
    return this.#families
      .processes()
      .filter(({ owner, workload }) => owner === null && workload.job.kind === 'instance');
  }

  /**
   * Whether one more process of the function should be started now. Only a function's first process on the node may use
   * the memory reserve. If the node is short of room, this stops other processes, so that a later try may succeed.
   */
  makeRoom(workload: Where & Owned): boolean {
    return this.#admission.mayStart(this.#applicant(workload, true));
  }

  /** Starts a process. If the node cannot make room for it, the process gets no user id and ends. */
  start(workload: Workload, placement: ProcessPlacement): HandlerProcess {
    const { executor, clock, random } = this.#deps;
    const { taskId, domain } = workload;
    const applicant = this.#applicant(workload, placement.forCalls === true);
    const family = this.#families.get(workload) ?? {
      taskId,
      domain,
      cpus: placement.cpus.length,
      concurrency: workload.process.concurrency,
      path: applicant.path,
      meter: new UseMeter((keeps) => executor.readLoopDelayMs?.(keeps) ?? 0),
      processes: new Set(),
    };
    family.path = applicant.path;
    const process: HandlerProcess = new HandlerProcess(
      { id: random.id().slice(-16), workload, placement },
      {
        executor,
        clock,
        gate: this.#gate,
        admit: (name, killed) =>
          this.#admission.admit(applicant, {
            allocate: () => executor.allocateUser(name, 1),
            process: () => process,
            signal: killed,
          }),
        onUse: (isLent) => {
          // The daemon's delay does not add to the times that a gateway takes.
          if (!isLent && !this.#used.has(family)) family.meter.expectWork();
          this.#used.add(family);
        },
        // Like a worker, the process counts as one cache way.
        charge: (wayMs) => {
          const tenant = workload.policy.tenant?.name ?? DEFAULT_TENANT;
          this.#charges.push({ tenant, calls: 0, callMs: 0, wayMs });
        },
        // Workers are not metered, because the meter's estimates decide how many instances serve calls.
        onReady: (ready) => {
          if (workload.job.kind !== 'worker') family.meter.add(ready, clock.monotonicMs());
        },
      },
    );
    process.holdAwake(this.#awake.has(taskId));
    family.processes.add(process);
    this.#families.add(family);
    this.#cancelSweep ??= clock.every(SWEEP_MS, () => this.#sweep());
    void process.gone.then(() => {
      family.meter.remove(process);
      family.processes.delete(process);
      if (family.processes.size === 0) {
        this.#families.remove(family);
        this.#used.delete(family);
      }
      if (!this.#families.isEmpty) return;
      this.#cancelSweep?.();
      this.#cancelSweep = null;
    });
    return process;
  }

  /**
   * Allocates the user id of a run that has its own process, and evicts an unused process if none is free.
   * @param owner the run's function and tenant
   */
  allocateUser(runId: string, attempt: number, owner: Owned): Promise<Outcome<UidLease, string>> {
    const allocate = () => this.#deps.executor.allocateUser(runId, attempt);
    const applicant = this.#applicant(owner, false);
    return this.#admission.admit({ ...applicant, taskId: null }, { allocate });
  }

  /** Keeps the processes of exactly these versions from being frozen, besides those that are always on. */
  holdAwake(taskIds: ReadonlySet<string>): void {
    const affected = this.#awake.union(taskIds);
    this.#awake = taskIds;
    for (const taskId of affected)
      for (const process of this.#families.processes(taskId)) process.holdAwake(taskIds.has(taskId));
  }

  /** Retires the processes of a deleted task. Calls in progress finish first. */
  forgetTask(taskId: string): void {
    for (const process of this.#families.processes(taskId)) process.retire();
  }

  async stop(): Promise<void> {
    const all = this.#families.processes();
    for (const process of all) process.stop();
    await Promise.all(all.map(({ gone }) => gone));
  }

  #applicant(owner: Owned, forCalls: boolean): Applicant {
    const { taskId } = owner;
    const isFirst = !this.#families.processes(taskId).some(({ takesWork }) => takesWork);
    return {
      taskId,
      key: taskId,
      path: pathOf(taskId, owner.policy),
      isFirst,
      mayWait: forCalls,
      isEssential: isFirst || !forCalls,
      validMs: REQUEST_MS[forCalls ? 'calls' : 'runs'],
    };
  }

  #sweep(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const serving = this.#families.processes().filter(({ state }) => state === 'serving');
    const overdue = serving.filter(
      ({ owner, isUnused, usedAtMs, workload }) =>
        owner === null && isUnused && nowMs - usedAtMs >= workload.policy.scaling.idleTimeoutMs,
    );
    const last = overdue.length === 0 ? null : lastProcesses(serving);
    for (const process of overdue)
      if (
        !last?.has(process) ||
        nowMs - process.usedAtMs >= lastIdleTimeoutMs(process.workload.policy.scaling)
      )
        process.stop();
    this.#admission.sweep();
  }
}

/** Returns, for each function name, the most recently used process of its newest version on this node. */
function lastProcesses(processes: readonly HandlerProcess[]): ReadonlySet<HandlerProcess> {
  const versionOf = ({ workload }: HandlerProcess): number => workload.process.function?.version ?? 0;
  const byName = Map.groupBy(
    processes,
    ({ workload }) => `${workload.policy.tenant?.name} ${workload.process.function?.name ?? workload.taskId}`,
  );
  return new Set(
    byName
      .values()
      .map((own) =>
        own.reduce((a, b) => ((versionOf(b) - versionOf(a) || b.usedAtMs - a.usedAtMs) > 0 ? b : a)),
      ),
  );
}

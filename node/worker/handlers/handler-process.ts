/**
 * Manages one resident process: starts it, freezes it while unused, and stops it once it is retired and idle. The file
 * is long because calls, durable runs and loans all depend on the same state.
 */

import assert from 'node:assert/strict';
import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import { DEFAULT_GRACE_MS, isServer } from '../../../protocols/schema/function.ts';
import { messageOf, type Outcome } from '../../../protocols/schema/outcome.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { encodeCall } from '../../code/runtimes/protocol.ts';
import type { ManagedOptions } from '../isolation/priority/managed-process.ts';
import type { UidLease } from '../isolation/types.ts';
import type { Executor } from '../process/executor.ts';
import { EVICTED, explainAbort, type Fault } from '../process/faults.ts';
import { residentName } from '../process/instance-apis.ts';
import { type LaunchFailure, notStarted, type ProcessEnd } from '../process/launch.ts';
import type { Frozen, ResidentProcess, ServerAddress } from '../process/process-port.ts';
import { Session } from '../process/session.ts';
import type { Workload } from '../workload.ts';
import type { LoadGate } from './load-gate.ts';
import { type PipeClaim, PipeClaims, type PipeUser, type ProcessBorrower } from './process-loans.ts';
import { ProcessRest, type RestDependencies } from './process-rest.ts';
import { LOADING, type ProcessEvent, type ProcessState, transition } from './process-state.ts';
import { ResidentVolumeUser } from './volume-user.ts';

/**
 * How long a process must be unused before it is frozen. The delay avoids a freeze and a thaw between closely spaced
 * calls. A web server then still has the rest of `AFTER_RESPONSE_MS`.
 */
const FREEZE_AFTER_MS = { runs: 50, calls: 1000 };

/** A worker's bridge decides which of its processes get SIGTERM. */
const STOP_WORKER = encodeCall({ id: 'stop', event: new Uint8Array() }, 0);

export interface ProcessPlacement extends Pick<ManagedOptions, 'domainCpus'> {
  readonly cpus: readonly number[];
  /** Moves a process into its cache partition or cache class. Null if no cache ways are enforced. */
  readonly enter: ((pid: number) => Promise<void>) | null;
  readonly forCalls?: true;
  /** How many calls wait for a process of the function. It decides the order in which processes load. @default 1 */
  readonly countQueued?: () => number;
}

/** The function that uses a process for direct calls. */
export interface Owner {
  onReady(process: HandlerProcess): void;
  onOutput(process: HandlerProcess, stream: OutputStream, bytes: Buffer): void;
  /** Called when a durable run has taken the process, which then has no owner. */
  onTaken(process: HandlerProcess): void;
  /** Called when the process has ended, before its calls in progress fail. */
  onEnd(process: HandlerProcess): void;
}

/** A kind of work in progress. A process with work in progress is neither frozen nor evicted. */
export type Use = 'call' | 'run' | 'exclusive-run';

/**
 * Totals since the handler was loaded. A call counts from when it is sent until its response. The node's overhead,
 * such as the move into a cache partition, is excluded, because that time would make a CPU-bound handler appear to
 * wait for I/O.
 */
export interface Activity {
  /** Time during which at least one call was executing. */
  readonly busyMs: number;
  /** The sum of the durations of all calls. */
  readonly callMs: number;
  readonly calls: number;
}

interface ProcessOptions {
  readonly id: string;
  readonly workload: Workload;
  readonly placement: ProcessPlacement;
}

interface ProcessDependencies extends RestDependencies {
  /** Allocates the process's user id once the node has room. It gives up when `killed` aborts. */
  readonly admit: (name: string, killed: AbortSignal) => Promise<Outcome<UidLease, string>>;
  readonly gate: Pick<LoadGate, 'enter' | 'leave'>;
  readonly executor: Pick<Executor, 'launchResident'>;
  readonly onReady: (process: HandlerProcess) => void;
  /** Called when work begins or is reported. `activity` does not change while the process is unused otherwise. */
  readonly onUse?: (isLent: boolean) => void;
}

export class HandlerProcess {
  readonly id: string;
  readonly workload: Workload;
  readonly cpus: readonly number[];
  readonly createdAtMs: number;
  readonly session: Session;
  /** Absent if the function has no volume. */
  readonly volumeUser: ResidentVolumeUser | undefined;
  readonly user: Promise<Outcome<UidLease, string>>;
  readonly started: Promise<Outcome<ResidentProcess, LaunchFailure>>;
  /** Resolves when the process has ended and its user id has been released. */
  readonly gone: Promise<void>;
  readonly #clock: Clock;
  readonly #onUse: ProcessDependencies['onUse'];
  readonly #rest: ProcessRest;
  readonly #kill = new AbortController();
  readonly #uses: Record<Use, number> = { call: 0, run: 0, 'exclusive-run': 0 };
  readonly #time = { busyMs: 0, callMs: 0, atMs: 0 };
  #state: ProcessState = LOADING;
  #owner: Owner | null = null;
  readonly #borrowers = new Set<ProcessBorrower>();
  readonly #pipes = new PipeClaims({
    lend: () => (this.session.isInsideFrame ? null : this.#resident?.lendPipes()),
    takeBack: () => this.state === 'serving' && this.#resident?.takePipesBack(),
  });
  #usedAtMs: number;
  #launchedAtMs: number | null = null;
  #executing = 0;
  #overlaps = 0;
  #isInterrupted = false;
  #isEvicted = false;
  #parkedSlots = 0;
  #resident: ResidentProcess | null = null;
  #endLoading: Cancel | undefined;
  #cancelFreeze: Cancel | null = null;
  #cancelGrace: Cancel | null = null;

  constructor({ id, workload, placement }: ProcessOptions, dependencies: ProcessDependencies) {
    const { clock, gate, onReady } = dependencies;
    const createdAtMs = clock.monotonicMs();
    this.id = id;
    this.workload = workload;
    this.cpus = placement.cpus;
    this.createdAtMs = clock.nowMs();
    this.#clock = clock;
    this.#onUse = dependencies.onUse;
    this.#rest = new ProcessRest(this, dependencies);
    this.#usedAtMs = createdAtMs;
    this.session = new Session(
      { tenant: workload.policy.tenant?.name ?? DEFAULT_TENANT },
      {
        onReady: () => {
          this.#usedAtMs = clock.monotonicMs();
          this.#apply({ type: 'ready', startupMs: clock.monotonicMs() - createdAtMs });
          this.#endLoading?.();
          gate.leave(this);
          onReady(this);
          this.#owner?.onReady(this);
          this.#settle();
        },
        onRetire: () => this.retire(),
        onBusy: (isBusy) => this.noteBusy(isBusy),
        onExecuting: (change) => this.#countExecuting(change),
        hasOtherWork: () => isServer(workload.process) && this.#uses.call > 1,
        onFault: (fault) => this.kill(fault),
        onOutput: (stream, bytes) => this.#owner?.onOutput(this, stream, bytes),
      },
    );
    this.volumeUser = workload.process.volumes && new ResidentVolumeUser(this, clock);
    this.user = dependencies.admit(residentName(id), this.#kill.signal);
    this.#kill.signal.addEventListener('abort', () => gate.leave(this), { once: true });
    this.started = this.#start(placement, dependencies);
    this.gone = this.#supervise(gate, placement);
  }

  get state(): ProcessState['phase'] {
    return this.#state.phase;
  }

  get takesWork(): boolean {
    return this.state === 'loading' || this.state === 'serving';
  }

  get startupMs(): number | null {
    return this.#state.startupMs;
  }

  get fault(): Fault | null {
    return this.#state.fault ?? explainAbort(this.end, this.session.hasFullHeap);
  }

  get launchFailure(): LaunchFailure | null {
    return this.#state.launchFailure;
  }

  get end(): ProcessEnd | null {
    return this.#state.end;
  }

  get owner(): Owner | null {
    return this.#owner;
  }

  get uses(): Readonly<Record<Use, number>> {
    return this.#uses;
  }

  /** The gateway that has the pipes. Null if the daemon uses them for a call, and undefined if they are free. */
  get pipeUser(): PipeUser | null | undefined {
    return this.#pipes.user;
  }

  get runs(): number {
    return this.#uses.run + this.#uses['exclusive-run'];
  }

  /** How many of `uses.call` are parked. */
  get parkedSlots(): number {
    return this.#parkedSlots;
  }

  get isUnused(): boolean {
    return this.#uses.call + this.runs === this.#parkedSlots;
  }

  /** Whether the process does nothing, so that stopping it costs only a cold start. */
  get isIdle(): boolean {
    return this.isUnused && !this.workload.policy.alwaysOn && !this.isBusy;
  }

  /** Whether the process is idle, has its memory, and could be frozen now. */
  get mayPageOut(): boolean {
    const isResident = this.#resident?.paging?.state === 'resident';
    return isResident && this.state === 'serving' && this.isIdle && this.#rest.awakeFor.size === 0;
  }

  /** Whether the process has background work that a planned stop waits for. */
  get isBusy(): boolean {
    return this.#rest.busyMs > 0;
  }

  /** How much longer an unused web server may work after its last response. It is not positive for other processes. */
  get finishingMs(): number {
    return this.#rest.finishingMs;
  }

  get usedAtMs(): number {
    return this.#usedAtMs;
  }

  /** The monotonic time at which the process was launched, after its code was fetched. Null until then. */
  get launchedAtMs(): number | null {
    return this.#launchedAtMs;
  }

  /** The number of calls and runs that began while a durable run was using the process. */
  get overlaps(): number {
    return this.#overlaps;
  }

  /** Whether the process was signalled in order to stop a durable run. */
  get isInterrupted(): boolean {
    return this.#isInterrupted;
  }

  /** The underlying resident process, or null until it is launched. */
  get resident(): ResidentProcess | null {
    return this.#resident;
  }

  /** Null unless the process is a web server that has not been stopped. */
  get server(): ServerAddress | null {
    return this.isStopped() ? null : (this.#resident?.server ?? null);
  }

  isStopped(): boolean {
    return this.state === 'killed' || this.state === 'ended';
  }

  get activity(): Activity {
    this.#account();
    return { busyMs: this.#time.busyMs, callMs: this.#time.callMs, calls: this.session.served };
  }

  /**
   * Assigns the process to a function for direct calls. Precondition: the process has no owner and is executing no
   * durable run.
   */
  assign(owner: Owner): void {
    this.#owner = owner;
  }

  /** Counts a call that a gateway executes, which bypasses the session, until the returned function is called. */
  beginRequest(): Cancel {
    this.#countExecuting(1);
    return () => {
      this.#countExecuting(-1);
      this.session.served += 1;
    };
  }

  acquire(use: Use): void {
    if (this.runs > 0) this.#overlaps++;
    this.#uses[use]++;
    this.#onUse?.(false);
    this.#wake();
    if (use !== 'call') this.disown();
  }

  /** Takes the process from its owner, for a durable run. */
  disown(): void {
    const owner = this.#owner;
    this.#owner = null;
    owner?.onTaken(this);
  }

  /** @param unusedMs how long ago the work ended */
  release(use: Use, unusedMs = 0): void {
    this.#usedAtMs = Math.max(this.#usedAtMs, this.#clock.monotonicMs() - unusedMs);
    assert(this.#uses[use] > (use === 'call' ? this.#parkedSlots : 0), `the process has no ${use} to end`);
    this.#uses[use]--;
    this.#settle();
  }

  /**
   * Lets the process rest although a gateway has a slot on it. The gateway may begin a call at any time, so any other
   * use, and an eviction, first recall that slot. Returns a function that ends the parking.
   */
  park(unusedMs: number, onFrozen: (frozen: Frozen) => void): (hasCall: boolean) => void {
    this.#usedAtMs = Math.max(this.#usedAtMs, this.#clock.monotonicMs() - unusedMs);
    assert(this.#uses.call === 1, 'only the last slot of a process can be parked');
    this.#parkedSlots = 1;
    this.#rest.onFrozen = onFrozen;
    this.#settle();
    return (hasCall) => {
      this.#parkedSlots = 0;
      this.#rest.onFrozen = undefined;
      if (!hasCall) return;
      this.#onUse?.(true);
      this.#wake();
    };
  }

  /** The process has said whether it has background work. While it has, it is not frozen. */
  noteBusy(isBusy: boolean): void {
    const wasBusy = this.isBusy;
    this.#rest.noteBusy(isBusy);
    if (!wasBusy || isBusy) return;
    this.#rest.end();
    this.#settle();
  }

  /** Freezes the process at once, and moves its memory to swap. Precondition: `mayPageOut`. See `Paging.pageOut`. */
  pageOut(): Promise<boolean> {
    assert(this.mayPageOut && this.#resident?.paging, 'the process cannot be paged out');
    this.#rest.freeze(this.#resident);
    return this.#resident.paging.pageOut();
  }

  /** While this is set, the process is not frozen. */
  holdAwake(isHeld: boolean, reason: 'function' | 'volume' = 'function'): void {
    if (isHeld === this.#rest.awakeFor.has(reason)) return;
    if (!this.#rest.awakeFor.delete(reason)) this.#rest.awakeFor.add(reason);
    if (this.isStopped()) return;
    this.#wake();
    this.#settle();
  }

  /** Tells the borrower when the process changes its state, until the returned function is called. */
  addBorrower(borrower: ProcessBorrower): Cancel {
    this.#borrowers.add(borrower);
    return () => void this.#borrowers.delete(borrower);
  }

  /**
   * Gives the pipes to a gateway, or with null to the daemon, until all of its claims are released. Returns null if
   * another has them, or if they cannot be handed over now.
   */
  claimPipes(user: PipeUser | null): PipeClaim | null {
    return this.#pipes.claim(user);
  }

  /** Adds the activity that a borrower reports. The daemon does not see the calls of a lent process. */
  addActivity({ busyMs, callMs, calls }: Activity): void {
    this.#time.busyMs += busyMs;
    this.#time.callMs += callMs;
    this.session.served += calls;
    this.#onUse?.(true);
  }

  /** Moves the process and its descendants into a cache partition. Returns the reason for a failure, or null. */
  async place({ enter }: Pick<ProcessPlacement, 'enter'>): Promise<string | null> {
    const started = await this.started;
    if (!started.ok) return started.error.message;
    if (enter === null) return null;
    try {
      // A child inherits its parent's cache partition. The second pass moves children forked before their parent was
      // moved.
      const first = await started.value.members();
      for (const pid of first) await enter(pid);
      for (const pid of await started.value.members()) if (!first.includes(pid)) await enter(pid);
      return null;
    } catch (error) {
      return `the process could not be moved into its partition: ${messageOf(error)}`;
    }
  }

  /** Retires the process because it is about to be signalled. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.retire();
  }

  retire(): void {
    this.#apply({ type: 'retire' });
    this.#settle();
  }

  /** Whether the process has received SIGTERM from `stop`, and is within its grace period. */
  get isStopping(): boolean {
    return this.#cancelGrace !== null && !this.#kill.signal.aborted;
  }

  /** A planned end. A running web server or worker gets SIGTERM and its grace period; any other process is killed at once. */
  stop(fault: Fault | null = null): void {
    if (this.isStopped()) return;
    this.#isEvicted ||= fault === EVICTED;
    if (fault === EVICTED && (this.#parkedSlots > 0 || this.isBusy)) return void this.retire();
    const { workload } = this;
    const resident = this.#resident;
    const { graceMs = DEFAULT_GRACE_MS } = workload.process;
    const isWorker = workload.job.kind === 'worker';
    const hasGrace =
      isWorker || (isServer(workload.process) && hasBehaviour(workload.process, 'gracefulStop'));
    const isGraceful = hasGrace && this.startupMs !== null && graceMs > 0;
    this.#apply({ type: 'kill', fault });
    this.#cancelFreeze?.();
    if (isGraceful && isWorker) resident?.send(STOP_WORKER);
    else if (isGraceful) this.#wake();
    if (isGraceful && (isWorker || resident?.terminate?.() === true))
      this.#cancelGrace = this.#clock.after(graceMs, () => this.kill());
    else this.kill();
  }

  kill(fault: Fault | null = null): void {
    this.#apply({ type: 'kill', fault });
    this.#cancelFreeze?.();
    this.#kill.abort();
  }

  /** Asks the gateways to return the process. */
  recall(): void {
    for (const borrower of this.#borrowers) borrower.onRecall();
  }

  #apply(event: ProcessEvent): void {
    this.#state = transition(this.#state, event);
    this.recall();
  }

  #countExecuting(change: 1 | -1): void {
    this.#account();
    this.#executing += change;
  }

  /** Adds the time since the last update to the activity totals. */
  #account(): void {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - this.#time.atMs;
    this.#time.busyMs += Math.min(1, this.#executing) * elapsedMs;
    this.#time.callMs += this.#executing * elapsedMs;
    this.#time.atMs = nowMs;
  }

  #settle(): void {
    if (!this.isUnused) return;
    if (this.state === 'retired' && this.#parkedSlots === 0) this.#stopWhenDone();
    if (this.state !== 'serving' || this.#resident === null || this.#cancelFreeze !== null) return;
    // A new call does not reset the freeze timer, which avoids one timer per call. When the timer fires, the remaining
    // time is computed again.
    const leftMs =
      this.#usedAtMs + FREEZE_AFTER_MS[this.#owner ? 'calls' : 'runs'] - this.#clock.monotonicMs();
    if (leftMs <= 0) this.#rest.begin(this.#resident);
    else
      this.#cancelFreeze = this.#clock.after(leftMs, () => {
        this.#cancelFreeze = null;
        this.#settle();
      });
  }

  #stopWhenDone(): void {
    const { busyMs } = this.#rest;
    this.#cancelFreeze?.();
    if (busyMs <= 0) this.stop(this.#isEvicted ? EVICTED : null);
    else this.#cancelFreeze = this.#clock.after(busyMs, () => this.#settle());
  }

  #wake(): void {
    if (this.#parkedSlots > 0) this.recall();
    this.#rest.end();
    this.#resident?.thaw();
  }

  async #start(
    placement: ProcessPlacement,
    { executor, gate }: ProcessDependencies,
  ): Promise<Outcome<ResidentProcess, LaunchFailure>> {
    const user = await this.user;
    if (!user.ok) return notStarted(user.error);
    if (!this.#kill.signal.aborted) await gate.enter(this, placement.countQueued);
    // A worker never serves a call, so its priority may be lowered for good.
    const forCalls = placement.forCalls === true && this.workload.job.kind !== 'worker';
    const launch = {
      ...this.workload,
      name: residentName(this.id),
      attempt: 1,
      ...placement,
      forCalls,
      user: user.value,
      volumeUser: this.volumeUser,
      filePath: null,
      outputLimitBytes: 0,
    };
    return (
      executor.launchResident?.(launch, this.session, this.#kill.signal) ??
      notStarted('this node cannot start resident processes')
    );
  }

  async #supervise(gate: ProcessDependencies['gate'], { forCalls }: ProcessPlacement): Promise<void> {
    const started = await this.started;
    if (started.ok) {
      this.#resident = started.value;
      this.#launchedAtMs = this.#clock.monotonicMs();
      if (forCalls && this.startupMs === null) this.#endLoading = started.value.priority?.begin('reserved');
      this.session.connect(started.value);
      this.#settle();
      // Retire the process as soon as it exits, so that it gets no call during the cleanup.
      await (started.value.exited ?? started.value.ended);
      this.#apply({ type: 'retire' });
      this.#rest.end();
      this.#apply({ type: 'end', end: await started.value.ended, launchFailure: null });
    } else this.#apply({ type: 'end', end: null, launchFailure: started.error });
    gate.leave(this);
    this.#cancelFreeze?.();
    this.#cancelGrace?.();
    for (const borrower of this.#borrowers) borrower.onEnd({ fault: this.fault, end: this.end });
    this.#owner?.onEnd(this);
    this.session.close();
    const user = await this.user;
    if (user.ok) await user.value.release(this.end?.isGone);
  }
}

/**
 * Admits new processes while the node has memory, process slots and user ids for them. If one of these runs short,
 * other processes give way in fair-share order, and a health warning names the resource. For memory, an idle process is
 * paged out instead if the node has swap.
 */

import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import { AFTERMATH_MS } from '../../../protocols/schema/problem-codes.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { UidLease } from '../isolation/types.ts';
import { type Executor, NO_USERS } from '../process/executor.ts';
import type { Families } from './families.ts';
import type { HandlerProcess } from './handler-process.ts';
import { type Progress, type Request, ScarceResource } from './scarce-resource.ts';
import { SwapSpace } from './swap-space.ts';

/**
 * Fractions of the node's memory: the minimum that must stay available, and the maximum that unused processes may
 * occupy.
 */
const MIN_AVAILABLE_SHARE = 0.1;
const MAX_UNUSED_SHARE = 0.5;
const RETRY_MS = 100;
/** How long a request may wait while processes are ending for it, also those of another node of this machine. */
const PATIENCE_MS = 25_000;
/** After an allocation has failed, user ids count as used up for this long. */
const NO_USERS_MS = 1000;

export const NO_MEMORY = 'the node has too little free memory for another handler process';
export const NO_SLOTS = 'the node has too few file descriptors or process ids for another handler process';

export interface Applicant extends Request {
  /** The function that gets the process. Null for a run that only needs a user id. */
  readonly taskId: string | null;
  /** Whether the function has no other process on this node. Only then may it use the memory reserve. */
  readonly isFirst: boolean;
  /** Whether it may wait for the calls of other processes. A dispatch must be accepted or refused promptly. */
  readonly mayWait: boolean;
}

export interface AdmissionDependencies {
  readonly executor: Pick<
    Executor,
    'allocateUser' | 'readMemory' | 'readSwap' | 'readFreeSlots' | 'countOwedUsers'
  >;
  readonly families: Families;
  readonly clock: Clock;
}

interface Start {
  readonly allocate: () => ReturnType<Executor['allocateUser']>;
  /** Returns the resident process that gets the user id. */
  readonly process?: () => HandlerProcess;
  readonly signal?: AbortSignal;
}

const PROBLEMS = { memory: NO_MEMORY, slots: NO_SLOTS, users: NO_USERS.message };
type Refusal = { readonly lacks: keyof typeof PROBLEMS; readonly progress: Progress };

export class Admission {
  readonly #deps: AdmissionDependencies;
  readonly #swap: SwapSpace;
  readonly #memory: ScarceResource<HandlerProcess>;
  readonly #slots: ScarceResource<HandlerProcess>;
  readonly #users: ScarceResource<HandlerProcess>;
  /** The processes that have a user id, until they have released it. */
  readonly #admitted = new Set<HandlerProcess>();
  /** The number of requests that have passed the checks, and are not among the admitted processes yet. */
  #allocating = 0;
  #onRelease = new AbortController();

  constructor(dependencies: AdmissionDependencies) {
    const { families, clock } = dependencies;
    const holders = () =>
      [...this.#admitted].map((process) => ({
        process,
        path: families.get(process.workload)?.path ?? [],
        size: 1,
      }));
    this.#deps = dependencies;
    this.#swap = new SwapSpace({ ...dependencies, processes: () => this.#admitted });
    this.#memory = new ScarceResource({
      holders: () =>
        holders().map(({ process, path }) => ({
          process,
          path,
          size: families.memoryOf(process) || families.sizeOf(process.workload.taskId),
          paging: process.resident?.paging?.state,
          isSpared: this.#swap.spares(process),
        })),
      pageOut: (process) => this.#swap.take(process),
      clock,
    });
    this.#slots = new ScarceResource({ holders, clock });
    this.#users = new ScarceResource({ holders, clock });
  }

  /** Whether memory has ever been too short to keep all idle processes, even in swap. */
  get hasBeenFull(): boolean {
    return this.#memory.hasStopped || this.#swap.hasBeenFull;
  }

  /** Names what has run short lately, with its remedy. */
  shortages(): string[] {
    const remedies = [
      [this.#memory, 'memory (add memory or nodes)'],
      [this.#slots, "process slots (raise the node's limit on open files, or kernel.pid_max and pids.max)"],
      [this.#users, 'user ids (widen --run-uids)'],
    ] as const;
    const sinceMs = this.#deps.clock.monotonicMs() - AFTERMATH_MS;
    return remedies.flatMap(([{ shortAtMs }, text]) => (shortAtMs > sinceMs ? text : []));
  }

  get healthWarning(): string | null {
    const short = this.shortages();
    return short.length === 0
      ? null
      : `handler processes are stopped or refused for lack of ${short.join(' and ')}`;
  }

  /** Whether a start is worth trying now. If memory or slots are short, this begins to free them for a later try. */
  mayStart(applicant: Applicant): boolean {
    const refusal = this.#check(applicant);
    if (refusal !== null)
      return applicant.isFirst && (refusal.progress === 'retiring' || refusal.lacks === 'slots');
    const lacksUsers = this.#deps.clock.monotonicMs() - this.#users.shortAtMs < NO_USERS_MS;
    return applicant.isFirst || !lacksUsers || this.#users.canReclaim(applicant, 1);
  }

  /** Allocates a user id once there is room for the applicant. A failure says what is missing. */
  async admit(
    applicant: Applicant,
    { allocate, process, signal }: Start,
  ): Promise<Outcome<UidLease, string>> {
    const { clock } = this.#deps;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const released = this.#onRelease.signal;
      let refusal = this.#check(applicant);
      if (refusal === null) {
        const before = this.#users.reservedBefore(applicant);
        this.#allocating++;
        using allocating = new DisposableStack();
        allocating.defer(() => this.#allocating--);
        const allocated = await (before > 0 ? fail(NO_USERS) : allocate());
        if (allocated.ok && process !== undefined) this.#track(process());
        if (allocated.ok || allocated.error.code !== 'NO_USERS') {
          for (const resource of [this.#memory, this.#slots, this.#users]) resource.withdraw(applicant);
          return allocated.ok ? allocated : fail(allocated.error.message);
        }
        if (released.aborted) continue;
        refusal = { lacks: 'users', progress: this.#users.reclaim(applicant, 1, before + 1) };
      }
      if (signal?.aborted || clock.monotonicMs() - sinceMs >= patienceMs(applicant, refusal))
        return fail(PROBLEMS[refusal.lacks]);
      await pause(clock, RETRY_MS, AbortSignal.any([released, ...(signal ? [signal] : [])]));
      if (signal?.aborted) return fail(PROBLEMS[refusal.lacks]);
    }
  }

  /** Counts a process from when it has its user id until it is gone. */
  #track(process: HandlerProcess): void {
    this.#admitted.add(process);
    void process.gone.then(() => {
      this.#admitted.delete(process);
      const released = this.#onRelease;
      this.#onRelease = new AbortController();
      released.abort(null);
    });
  }

  /** Evicts unused processes while memory is short, and frees the user ids that another node of this machine lacks. */
  sweep(): void {
    const { executor, families } = this.#deps;
    const all = [...this.#admitted];
    const owed = (executor.countOwedUsers?.() ?? 0) - all.filter(({ takesWork }) => !takesWork).length;
    if (owed > 0) this.#users.shed(owed, true);
    const memory = executor.readMemory?.();
    if (memory === undefined) return;
    this.#swap.sweep();
    const unused = all.filter(({ isIdle, state }) => isIdle && state === 'serving');
    const unusedBytes = unused.reduce((sum, process) => sum + families.memoryOf(process), 0);
    const missingBytes = memory.totalBytes * MIN_AVAILABLE_SHARE - memory.availableBytes;
    if (missingBytes > 0) this.#swap.hurry();
    const excessBytes = Math.max(missingBytes, unusedBytes - memory.totalBytes * MAX_UNUSED_SHARE);
    if (excessBytes > 0) this.#memory.shed(excessBytes, false);
  }

  #check(applicant: Applicant): Refusal | null {
    const { executor, families } = this.#deps;
    if (applicant.taskId === null) return null;
    const size = families.sizeOf(applicant.taskId);
    const missingBytes = this.#missingBytes(applicant, size);
    if (missingBytes > 0) {
      this.#swap.hurry();
      return { lacks: 'memory', progress: this.#memory.reclaim(applicant, size, missingBytes) };
    }
    const free = executor.readFreeSlots?.(this.#admitted.size + this.#allocating) ?? Number.POSITIVE_INFINITY;
    const missing = 1 + this.#slots.reservedBefore(applicant) - free;
    return missing > 0 ? { lacks: 'slots', progress: this.#slots.reclaim(applicant, 1, missing) } : null;
  }

  #missingBytes(applicant: Applicant, size: number): number {
    const { executor, families } = this.#deps;
    const memory = executor.readMemory?.();
    if (memory === undefined) return 0;
    let bytes =
      size * (1 + this.#allocating) + this.#memory.reservedBefore(applicant) - memory.availableBytes;
    if (!applicant.isFirst) bytes += memory.totalBytes * MIN_AVAILABLE_SHARE;
    // New processes will grow to the size of their function's other processes. The kernel's figure for available
    // memory does not include that growth yet, so add it.
    for (const process of this.#admitted)
      if (process.takesWork && process.session.served === 0 && !process.resident?.paging?.swappedBytes)
        bytes += Math.max(0, families.sizeOf(process.workload.taskId) - families.memoryOf(process));
    return bytes;
  }
}

function patienceMs({ mayWait, isFirst }: Applicant, { lacks, progress }: Refusal): number {
  if (!mayWait) return lacks === 'users' && progress === 'evicting' ? PATIENCE_MS : 0;
  // Another node on this machine may be stopping a process to free a user id. This node cannot observe that.
  return progress !== 'none' || (isFirst && lacks === 'users') ? PATIENCE_MS : 0;
}

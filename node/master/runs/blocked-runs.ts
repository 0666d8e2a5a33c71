/**
 * Tracks queued runs that cannot be placed yet: they wait for parent runs, for their retry time, for a build, or are
 * suspected of crashing nodes. Also ends any queued run whose deadline has passed.
 */

import { isTerminal, MAX_ATTEMPT_ERROR, type Run, runsBefore } from '../../../protocols/schema/run.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { STEP_MS } from '../../base/lib/guarded-clock.ts';
import { Heap, type HeapItem } from '../../base/lib/heap.ts';
import { type Clock, certainMs } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

export interface BlockedRunsDependencies {
  readonly stateStore: Pick<StateStore, 'run'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs' | 'certainMs'>;
  /** Returns a reason for the run to wait that this module does not track itself, or null. This callback is polled. */
  readonly blockReason: (run: Run) => string | null;
  /** Called when a run is no longer blocked, and waits only for capacity. */
  readonly onReady: (run: Run) => void;
}

interface ScheduledCheck extends HeapItem {
  readonly runId: string;
  readonly atMs: number;
}

/** The time by which the run must be placed. */
const deadlineOf = ({
  spec: { startByMs = Number.POSITIVE_INFINITY, finishByMs = startByMs },
}: Run): number => Math.min(startByMs, finishByMs);

/** A run that is late only by an unconfirmed clock neither starts nor expires. */
const isInDoubt = (run: Run, clock: BlockedRunsDependencies['clock']): boolean =>
  deadlineOf(run) <= clock.nowMs() && deadlineOf(run) > certainMs(clock);

/** When the run may be retried. A time further away than the whole back-off comes from a clock that was ahead. */
function retryTimeOf({ spec, retried = 1, notBeforeMs = 0 }: Run, nowMs: number): number {
  const backOffMs = (spec.retry?.backoffMs ?? Number.POSITIVE_INFINITY) * 2 ** (retried - 1);
  return notBeforeMs > nowMs + backOffMs + STEP_MS ? nowMs : notBeforeMs;
}

/** The error message for a missed deadline. For a requeued run, it includes the outcome of the last attempt. */
function missedDeadline({ spec, attempts, earlierAttempts, error }: Run): string {
  if (attempts === 0) return 'it did not start before its deadline';
  const missed = `the deadline passed before attempt ${attempts + 1} could start`;
  const last = earlierAttempts?.at(-1);
  // Feature level 1 keeps no attempt records.
  if (last === undefined)
    return error === null
      ? missed
      : `${missed}; ${error
          .slice(0, MAX_ATTEMPT_ERROR)
          .toWellFormed()
          .replace(/, and it is tried again$/, '')}`;
  const { attempt, state, result } = last;
  const ending =
    { lost: 'was lost', timed_out: 'reached its time limit' }[state as string] ??
    `failed with exit status ${result?.exitStatus}`;
  const cause = last.error === null ? '' : ` (${last.error})`;
  const output = result === null ? '' : `; see "fsched logs ${spec.id} --attempt ${attempt}"`;
  return `attempt ${attempt} ${ending}${cause}, and ${missed}${output}`;
}

export class BlockedRuns {
  readonly #deps: BlockedRunsDependencies;
  /** When to check each run again. The run may have been placed or have finished by then. */
  readonly #checks = new Heap<ScheduledCheck>((left, right) => left.atMs < right.atMs);
  readonly #blocked = new Map<string, Run>();
  /** The ids of the waiting runs, by parent run. */
  readonly #childrenOf = new Map<string, Set<string>>();
  /** The ids of the unfinished parents, by waiting run. */
  readonly #parentsOf = new Map<string, Set<string>>();
  /** The number of blocked runs by tenant, including sub-tenants. It is cached because every submission reads it. */
  readonly #counts = new Map<string, number>();
  #checkedAtMs = 0;

  constructor(dependencies: BlockedRunsDependencies) {
    this.#deps = dependencies;
  }

  /** Returns true, and tracks the run, if a queued run must not be placed yet. */
  block(run: Run): boolean {
    const { id } = run.spec;
    const nowMs = this.#deps.clock.nowMs();
    const deadline = deadlineOf(run);
    const notBeforeMs = retryTimeOf(run, nowMs);
    if (Number.isFinite(deadline)) this.#scheduleCheck(id, deadline);
    if (notBeforeMs > nowMs) this.#scheduleCheck(id, notBeforeMs);
    else if (this.#deps.blockReason(run) !== null) this.#scheduleCheck(id, nowMs + 1);
    else if (!this.#waitsForParents(run) && !isInDoubt(run, this.#deps.clock)) {
      this.#drop(id);
      return false;
    }
    // The check above may have ended the run, and nothing would ever remove a finished run from `#blocked`.
    if (this.#deps.stateStore.run(id)?.state !== 'queued') return true;
    if (!this.#blocked.has(id)) this.#count(run, 1);
    this.#blocked.set(id, run);
    return true;
  }

  /** Forgets a finished run, and checks the runs that waited for it. */
  onFinished(runId: string): void {
    this.#drop(runId);
    const waiting = this.#childrenOf.get(runId) ?? [];
    this.#childrenOf.delete(runId);
    const hasSucceeded = this.#deps.stateStore.run(runId)?.state === 'succeeded';
    for (const id of waiting) {
      const parents = this.#parentsOf.get(id);
      const isParentFailure = !hasSucceeded && this.#blocked.get(id)?.spec.after?.succeeded;
      if (!isParentFailure) parents?.delete(runId);
      if (isParentFailure || parents?.size === 0) this.#recheck(id);
    }
  }

  /** Handles the checks and deadlines that are due. Call it periodically. */
  checkDue(): void {
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs < this.#checkedAtMs - STEP_MS) this.#advanceChecks(nowMs);
    this.#checkedAtMs = nowMs;
    for (let due = this.#checks.first; due && due.atMs <= nowMs; due = this.#checks.first) {
      this.#checks.remove(due);
      const run = this.#deps.stateStore.run(due.runId);
      if (run?.state !== 'queued') continue;
      const deadline = deadlineOf(run);
      if (deadline > nowMs) this.#recheck(due.runId);
      else if (deadline <= certainMs(this.#deps.clock)) this.#end(run, 'timed_out', missedDeadline(run));
      else this.#scheduleCheck(due.runId, nowMs + 1);
    }
  }

  /** Why the run is blocked, as a clause; null if it is not. */
  reasonFor(run: Run): string | null {
    const { spec } = run;
    if (!this.#blocked.has(spec.id)) return null;
    const nowMs = this.#deps.clock.nowMs();
    if (isInDoubt(run, this.#deps.clock))
      return "its deadline has passed by the master's clock, which is not confirmed yet";
    const waitMs = retryTimeOf(run, nowMs) - nowMs;
    if (waitMs > 0) return `it will be retried in ${Math.ceil(waitMs / 1000)} s`;
    const [first = spec.after?.runId, ...others] = this.#parentsOf.get(spec.id) ?? [];
    const which = others.length === 0 ? `${first} has` : `${first} and ${others.length} more have`;
    return this.#deps.blockReason(run) ?? `run ${which} to finish first`;
  }

  /** The number of blocked runs of a tenant and its sub-tenants. */
  within(tenant: string): number {
    return this.#counts.get(tenant) ?? 0;
  }

  #count({ spec }: Run, by: 1 | -1): void {
    for (const name of lineageOf(tenantOf(spec))) this.#counts.set(name, this.within(name) + by);
  }

  #drop(runId: string): void {
    const run = this.#blocked.get(runId);
    if (run === undefined) return;
    this.#blocked.delete(runId);
    this.#count(run, -1);
    for (const id of this.#parentsOf.get(runId) ?? []) this.#childrenOf.get(id)?.delete(runId);
    this.#parentsOf.delete(runId);
  }

  #scheduleCheck(runId: string, atMs: number): void {
    this.#checks.add({ runId, atMs, place: -1 });
  }

  /** Makes all checks due, because those that were set before the clock went back may now be far away. */
  #advanceChecks(nowMs: number): void {
    const ids = new Set<string>();
    for (let check = this.#checks.first; check; check = this.#checks.first) {
      this.#checks.remove(check);
      ids.add(check.runId);
    }
    for (const id of ids) {
      const run = this.#deps.stateStore.run(id);
      // A blocked run gets its deadline check again from `block`.
      if (run && !this.#blocked.has(id) && Number.isFinite(deadlineOf(run)))
        this.#scheduleCheck(id, deadlineOf(run));
      else this.#scheduleCheck(id, nowMs);
    }
  }

  #recheck(runId: string): void {
    const run = this.#deps.stateStore.run(runId);
    if (run?.state === 'queued' && this.#blocked.has(runId) && !this.block(run)) this.#deps.onReady(run);
  }

  /**
   * Whether the run has an unfinished parent run. Also cancels the run, and returns true, if a required parent did not
   * succeed.
   */
  #waitsForParents(run: Run): boolean {
    const { after, id } = run.spec;
    if (after === undefined) return false;
    // At feature level 1, a finished parent run can be evicted from the run table. The parent then counts as
    // successful only if this master saw the parent succeed, or if the waiting run has started before.
    const unconfirmed =
      after.succeeded && run.attempts === 0 ? [...(this.#parentsOf.get(id) ?? runsBefore(after))] : [];
    const expired = unconfirmed.find((each) => this.#deps.stateStore.run(each) === undefined);
    if (expired !== undefined) {
      this.#end(
        run,
        'cancelled',
        `its parent run ${expired} has expired and is not known to have succeeded; submit both again`,
      );
      return true;
    }
    const others = runsBefore(after).flatMap((each) => this.#deps.stateStore.run(each) ?? []);
    const failed = others.find((other) => isTerminal(other) && other.state !== 'succeeded');
    if (after.succeeded && failed !== undefined) {
      this.#end(run, 'cancelled', `its parent run ${failed.spec.id} did not succeed`);
      return true;
    }
    const parents = others.filter((other) => !isTerminal(other)).map(({ spec }) => spec.id);
    if (parents.length === 0) return false;
    this.#parentsOf.set(id, new Set(parents));
    for (const each of parents) this.#childrenOf.set(each, (this.#childrenOf.get(each) ?? new Set()).add(id));
    return true;
  }

  #end(run: Run, state: 'timed_out' | 'cancelled', reason: string): void {
    const atMs = Math.max(this.#deps.clock.nowMs(), run.spec.createdAtMs);
    void this.#deps.propose({ type: 'run-expire', runId: run.spec.id, state, reason, atMs });
  }
}

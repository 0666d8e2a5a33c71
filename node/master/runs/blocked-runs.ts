/**
 * Tracks queued runs that cannot be placed yet: they wait for parent runs, for their retry time, for a build, or are
 * suspected of crashing nodes. Also ends any queued run whose deadline has passed.
 */
import { isTerminal, MAX_ATTEMPT_ERROR, type Run, runsBefore } from '../../../protocols/schema/run.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { Heap, type Heaped } from '../../lib/heap.ts';
import type { Clock } from '../../lib/ports.ts';
import type { StateStore } from '../../state/state-store.ts';
import type { Propose } from '../propose.ts';

export interface BlockedRunsDependencies {
  readonly stateStore: Pick<StateStore, 'run'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Any other reason for the run to wait; null if there is none. It is polled. */
  readonly holds: (run: Run) => string | null;
  /** Called when the run waits only for capacity. */
  readonly onReady: (run: Run) => void;
}

interface Moment extends Heaped {
  readonly runId: string;
  readonly atMs: number;
}

/** The time by which the run must be placed. */
const deadlineOf = ({
  spec: { startByMs = Number.POSITIVE_INFINITY, finishByMs = startByMs },
}: Run): number => Math.min(startByMs, finishByMs);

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
  readonly #moments = new Heap<Moment>((left, right) => left.atMs < right.atMs);
  readonly #deferred = new Map<string, Run>();
  /** The ids of the waiting runs, by parent run. */
  readonly #after = new Map<string, Set<string>>();
  /** The ids of the unfinished parents, by waiting run. */
  readonly #before = new Map<string, Set<string>>();
  /** The number of blocked runs by tenant, including sub-tenants. It is cached because every submission reads it. */
  readonly #counts = new Map<string, number>();

  constructor(dependencies: BlockedRunsDependencies) {
    this.#deps = dependencies;
  }

  /** Returns true, and tracks the run, if a queued run must not be placed yet. */
  take(run: Run): boolean {
    const { id } = run.spec;
    const [nowMs, deadline] = [this.#deps.clock.nowMs(), deadlineOf(run)];
    if (Number.isFinite(deadline)) this.#lookAt(id, deadline);
    const { notBeforeMs = 0 } = run;
    if (notBeforeMs > nowMs) this.#lookAt(id, notBeforeMs);
    else if (this.#deps.holds(run) !== null) this.#lookAt(id, nowMs + 1);
    else if (!this.#waitsForOthers(run)) {
      this.#drop(id);
      return false;
    }
    // The check above may have ended the run, and nothing would remove its entry afterwards.
    if (this.#deps.stateStore.run(id)?.state !== 'queued') return true;
    if (!this.#deferred.has(id)) this.#count(run, 1);
    this.#deferred.set(id, run);
    return true;
  }

  /** Forgets a finished run, and checks the runs that waited for it. */
  over(runId: string): void {
    this.#drop(runId);
    const waiting = this.#after.get(runId) ?? [];
    this.#after.delete(runId);
    const hasSucceeded = this.#deps.stateStore.run(runId)?.state === 'succeeded';
    for (const id of waiting) {
      const before = this.#before.get(id);
      const isInVain = !hasSucceeded && this.#deferred.get(id)?.spec.after?.succeeded;
      if (!isInVain) before?.delete(runId);
      if (isInVain || before?.size === 0) this.#lookAgain(id);
    }
  }

  /** Handles the checks and deadlines that are due. Call it periodically. */
  look(): void {
    const nowMs = this.#deps.clock.nowMs();
    for (let due = this.#moments.first; due && due.atMs <= nowMs; due = this.#moments.first) {
      this.#moments.remove(due);
      const run = this.#deps.stateStore.run(due.runId);
      if (run?.state !== 'queued') continue;
      if (deadlineOf(run) <= nowMs) this.#end(run, 'timed_out', missedDeadline(run));
      else this.#lookAgain(due.runId);
    }
  }

  /** Why the run is blocked, as a clause; null if it is not. */
  whyOf(run: Run): string | null {
    const { spec, notBeforeMs = 0 } = run;
    if (!this.#deferred.has(spec.id)) return null;
    const waitMs = notBeforeMs - this.#deps.clock.nowMs();
    if (waitMs > 0) return `it will be retried in ${Math.ceil(waitMs / 1000)} s`;
    const [first = spec.after?.runId, ...others] = this.#before.get(spec.id) ?? [];
    const which = others.length === 0 ? `${first} has` : `${first} and ${others.length} more have`;
    return this.#deps.holds(run) ?? `run ${which} to finish first`;
  }

  /** The number of blocked runs of a tenant and its sub-tenants. */
  within(tenant: string): number {
    return this.#counts.get(tenant) ?? 0;
  }

  #count({ spec }: Run, by: 1 | -1): void {
    for (const name of lineageOf(tenantOf(spec))) this.#counts.set(name, this.within(name) + by);
  }

  #drop(runId: string): void {
    const run = this.#deferred.get(runId);
    if (run === undefined) return;
    this.#deferred.delete(runId);
    this.#count(run, -1);
    for (const id of this.#before.get(runId) ?? []) this.#after.get(id)?.delete(runId);
    this.#before.delete(runId);
  }

  #lookAt(runId: string, atMs: number): void {
    this.#moments.add({ runId, atMs, place: -1 });
  }

  #lookAgain(runId: string): void {
    const run = this.#deps.stateStore.run(runId);
    if (run?.state === 'queued' && this.#deferred.has(runId) && !this.take(run)) this.#deps.onReady(run);
  }

  /** Whether a parent is unfinished. Also cancels the run, and returns true, if a required parent did not succeed. */
  #waitsForOthers(run: Run): boolean {
    const { after, id } = run.spec;
    if (after === undefined) return false;
    // Feature level 1 can evict a parent. Its success then counts only if this master saw it, or if the run has
    // started before.
    const unconfirmed =
      after.succeeded && run.attempts === 0 ? [...(this.#before.get(id) ?? runsBefore(after))] : [];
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
    const before = others.filter((other) => !isTerminal(other)).map(({ spec }) => spec.id);
    if (before.length === 0) return false;
    this.#before.set(id, new Set(before));
    for (const each of before) this.#after.set(each, (this.#after.get(each) ?? new Set()).add(id));
    return true;
  }

  #end(run: Run, state: 'timed_out' | 'cancelled', reason: string): void {
    const atMs = Math.max(this.#deps.clock.nowMs(), run.spec.createdAtMs);
    void this.#deps.propose({ type: 'run-expire', runId: run.spec.id, state, reason, atMs });
  }
}

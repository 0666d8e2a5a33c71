/**
 * Creates the runs of schedules when they are due. Each due time gets one run, even across a change of master: one log
 * entry both creates the run and advances the schedule, and the run's idempotency key identifies the due time. A
 * temporary failure, such as a full queue, is retried until the next time is due. A permanent failure, such as a
 * deleted function, skips the due time and records the reason in the schedule.
 */

import type { Answer, ApiFailure } from '../../../protocols/schema/outcome.ts';
import { isTerminal, type Run } from '../../../protocols/schema/run.ts';
import { occurrenceKey, type Schedule, type ScheduleState } from '../../../protocols/schema/schedule.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { plural } from '../../base/lib/format.ts';
import { CONFIRM_MS } from '../../base/lib/guarded-clock.ts';
import { type Cancel, type Clock, certainMs, type Logger } from '../../base/lib/ports.ts';
import { scheduledEvent } from '../../base/lib/scheduled-event.ts';
import { selectByWeight } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';
import type { RunService } from '../runs/run-service.ts';
import type { SchedulingLoop } from '../runs/scheduling-loop.ts';
import { dueStep, ON_TIME_MS } from './due-times.ts';

/** Cron expressions have a resolution of one minute, and a run is created within a second of its due time. */
const PERIOD_MS = 1_000;
/** The number of runs that are proposed together, and so share a commit. */
const BATCH_SIZE = 32;
const RETRY_SECONDS = 5;
/** Ends the reason of a skip that the overlap policy asks for. */
export const UNFINISHED = 'had not finished yet';
/** The most runs of one schedule that wait to start. */
export const MAX_BACKLOG = 100;
/** After a longer outage, missed times wait until the clock is confirmed, because the outage may be a wrong clock. */
const LONG_OUTAGE_MS = 86_400_000;

export interface CronRunnerDependencies {
  readonly stateStore: Pick<StateStore, 'schedules' | 'run' | 'taskNamed'>;
  readonly runs: Pick<RunService, 'submit'>;
  readonly scheduler: Pick<SchedulingLoop, 'backlogOf' | 'queueRoom'>;
  /** Submits the run of a schedule that has a command. */
  readonly exec: (
    schedule: Schedule,
    argv: readonly string[],
    idempotencyKey: string,
  ) => Promise<Answer<Run>>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface PendingRetry {
  readonly message: string;
  /** When to retry, by the monotonic clock. */
  readonly retryAtMs: number;
}

export class CronRunner {
  readonly #deps: CronRunnerDependencies;
  /** The temporary failures of schedules whose run is due. */
  readonly #retries = new Map<string, PendingRetry>();
  #stop: Cancel | null = null;
  #isBusy = false;
  /** By the monotonic clock. Schedules wait no longer than this, even if the other members never agree. */
  readonly #waitUntilMs: number;

  constructor(dependencies: CronRunnerDependencies) {
    this.#deps = dependencies;
    this.#waitUntilMs = dependencies.clock.monotonicMs() + CONFIRM_MS;
  }

  start(): void {
    const { clock } = this.#deps;
    // Ticks are aligned to whole seconds, so that a run is created as soon as its minute begins.
    this.#stop = clock.after(PERIOD_MS - (clock.nowMs() % PERIOD_MS), () => {
      this.start();
      void this.#tick();
    });
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  /** Why the run that is due has not been created yet; null if nothing is failing. */
  lastErrorOf(scheduleId: string): string | null {
    return this.#retries.get(scheduleId)?.message ?? null;
  }

  async #tick(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const ids = this.#dueIds();
      for (let at = 0; at < ids.length && this.#stop !== null; at += BATCH_SIZE)
        await Promise.all(ids.slice(at, at + BATCH_SIZE).map((id) => this.#settle(id)));
    } finally {
      this.#isBusy = false;
    }
  }

  /** The schedules that are due, except those that are waiting to retry or for the clock to be confirmed. */
  #dueIds(): readonly string[] {
    const { stateStore, clock } = this.#deps;
    const due = stateStore.schedules.all().filter((state) => dueStep(state, clock.nowMs()) !== null);
    const ids = new Set(due.map(({ schedule }) => schedule.id));
    for (const id of this.#retries.keys()) if (!ids.has(id)) this.#retries.delete(id);
    const nowMs = clock.monotonicMs();
    const isInDoubt = nowMs < this.#waitUntilMs && clock.nowMs() - certainMs(clock) > LONG_OUTAGE_MS;
    // With `missed: skip`, waiting would lose the run.
    return selectByWeight(due, due.length, ({ schedule }) => tenantOf(schedule))
      .filter(({ schedule }) => !isInDoubt || schedule.missed === 'skip')
      .map(({ schedule }) => schedule.id)
      .filter((id) => (this.#retries.get(id)?.retryAtMs ?? nowMs) <= nowMs);
  }

  async #settle(id: string): Promise<void> {
    const { stateStore, clock, logger } = this.#deps;
    // The schedule may have been paused or deleted while earlier batches were processed.
    const state = stateStore.schedules.get(id);
    const step = state && dueStep(state, clock.nowMs());
    if (!state || !step) return;
    const { schedule } = state;
    const reason = step.isMissed
      ? (this.lastErrorOf(id) ?? 'there was no master to create its run in time')
      : this.#overlap(state);
    try {
      const failure =
        reason === null
          ? (this.#backlogFailure(schedule) ?? (await this.#run(schedule, step.dueAtMs)))
          : null;
      if (failure?.retryAfterSeconds !== undefined) return this.#defer(id, failure);
      this.#retries.delete(id);
      const skipped = reason ?? failure?.message;
      if (skipped !== undefined) await this.#skip(schedule, step.dueAtMs, skipped);
    } catch (error) {
      // An error in one schedule must not crash this master, because the same error would then crash each later
      // master.
      logger.error(
        { err: error, schedule: schedule.name, tenant: schedule.tenant },
        'schedule could not be processed',
      );
      this.#defer(id, { message: 'the master failed to create its run; its log has the cause' });
    }
  }

  /** Why the overlap policy skips this run; null if it does not. */
  #overlap({ schedule, lastRun }: ScheduleState): string | null {
    const last = lastRun && this.#deps.stateStore.run(lastRun.runId);
    return schedule.overlap === 'skip' && last && !isTerminal(last)
      ? `run ${last.spec.id} ${UNFINISHED}`
      : null;
  }

  /**
   * Why the schedule may queue no further run; null if it may. It leaves as much of its tenant's queue as it takes. With
   * `missed: all`, a due time waits for room instead of being skipped.
   */
  #backlogFailure(schedule: Schedule): ApiFailure | null {
    const { scheduler } = this.#deps;
    const backlog = scheduler.backlogOf(schedule.id);
    const isAtLimit = backlog >= MAX_BACKLOG;
    if (backlog === 0 || (!isAtLimit && backlog < scheduler.queueRoom(tenantOf(schedule)))) return null;
    const limit = isAtLimit ? 'which is the limit' : 'and the rest of the queue is reserved for other work';
    const message = `the schedule has ${plural(backlog, 'run')} waiting to start, ${limit}; "fsched runs RUN" shows why a run waits`;
    const isSkipped = isAtLimit && schedule.missed !== 'all';
    return { code: 'QUEUE_FULL', message, ...(!isSkipped && { retryAfterSeconds: RETRY_SECONDS }) };
  }

  /**
   * Creates the run for a due time. Returns null on success, or else the failure.
   *
   * After a `clock-rewind`, the due time may already have a run from when the clock was wrong, which does not advance
   * the schedule. It gets another run only if it is on time, so that catching up never repeats runs.
   */
  async #run(schedule: Schedule, dueAtMs: number): Promise<ApiFailure | null> {
    const { stateStore, clock } = this.#deps;
    const isOpen = (): boolean => (stateStore.schedules.get(schedule.id)?.settledAtMs ?? dueAtMs) < dueAtMs;
    const key = occurrenceKey(schedule.id, dueAtMs);
    let answer = await this.#submit(schedule, dueAtMs, key);
    if (answer.ok && isOpen() && clock.nowMs() - dueAtMs <= ON_TIME_MS)
      answer = await this.#submit(schedule, dueAtMs, `${key} ${answer.value.spec.id}`);
    if (!answer.ok) return answer.error;
    const message = `run ${answer.value.spec.id} was created for this time before the clock was set back`;
    return isOpen() ? { code: 'CONFLICT', message } : null;
  }

  #submit(schedule: Schedule, dueAtMs: number, idempotencyKey: string): Promise<Answer<Run>> {
    const { tenant, argv } = schedule;
    if (argv !== undefined) return this.#deps.exec(schedule, argv, idempotencyKey);
    const parameters = schedule.eventBridge
      ? scheduledEvent(schedule, dueAtMs)
      : (schedule.parameters ?? this.#tickOf(schedule, dueAtMs));
    return this.#deps.runs.submit({
      ...schedule.options,
      functionName: schedule.functionName,
      parameters,
      ...(tenant !== undefined && { tenant }),
      secrets: [],
      maxSlowdown: schedule.maxSlowdown,
      ...(schedule.timeLimitMs !== undefined && { timeLimitMs: schedule.timeLimitMs }),
      idempotencyKey,
      asyncEvent: {},
    });
  }

  /** The event by which Fetch handlers know a schedule from other callers (node/code/runtimes/fetch/jobs.ts). */
  #tickOf(schedule: Schedule, scheduledTime: number): string | null {
    const task = this.#deps.stateStore.taskNamed(schedule.functionName, tenantOf(schedule));
    return task?.deployment?.handler?.fetch ? JSON.stringify({ cron: schedule.cron, scheduledTime }) : null;
  }

  async #skip(schedule: Schedule, dueAtMs: number, reason: string): Promise<void> {
    const { propose, logger } = this.#deps;
    const outcome = await propose({ type: 'schedule-skip', id: schedule.id, dueAtMs, reason });
    // If the skip was not committed, the next tick finds the schedule still due.
    if (outcome.ok)
      logger.info(
        { schedule: schedule.name, tenant: schedule.tenant, dueAtMs, reason },
        'scheduled run skipped',
      );
  }

  #defer(id: string, { message, retryAfterSeconds = RETRY_SECONDS }: Omit<ApiFailure, 'code'>): void {
    const retryAtMs = this.#deps.clock.monotonicMs() + retryAfterSeconds * 1000;
    this.#retries.set(id, { message, retryAtMs });
  }
}

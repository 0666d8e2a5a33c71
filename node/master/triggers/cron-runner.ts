/**
 * Has the runs of schedules made when they are due. A due time gets one run, whoever is master: the run and the mark that
 * it was made are one entry of the log, and a run that was made just before the master changed is known by its key.
 * What can't be made now, because the queue is full, is tried until the next time is due; what can't be made at all,
 * because the function is gone, is given up, and the schedule says why.
 */
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import { isTerminal } from '../../../protocols/schema/run.ts';
import { keyOfDue, type Schedule, type ScheduleState } from '../../../protocols/schema/schedule.ts';
import type { Cancel, Clock, Logger } from '../../lib/ports.ts';
import { scheduledEvent } from '../../lib/scheduled-event.ts';
import type { StateStore } from '../../state/state-store.ts';
import type { Propose } from '../propose.ts';
import type { RunService } from '../runs/run-service.ts';
import { dueStep } from './due-times.ts';

/** No expression tells times more exactly than whole minutes; so their runs are made within a second. */
const PERIOD_MS = 1_000;
/** Runs that are proposed together, and so share a commit. */
const TOGETHER = 32;
const RETRY_SECONDS = 5;

export interface CronRunnerDependencies {
  readonly stateStore: Pick<StateStore, 'schedules' | 'run'>;
  readonly runs: Pick<RunService, 'submit'>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Trouble {
  readonly message: string;
  /** Clock.monotonicMs() */
  readonly againAtMs: number;
}

export class CronRunner {
  readonly #deps: CronRunnerDependencies;
  /** Of schedules whose run is due and can't be made yet. */
  readonly #troubles = new Map<string, Trouble>();
  #stop: Cancel | null = null;
  #isBusy = false;

  constructor(dependencies: CronRunnerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock } = this.#deps;
    // With each full second, so that a run is made as soon as its minute begins.
    this.#stop = clock.after(PERIOD_MS - (clock.nowMs() % PERIOD_MS), () => {
      this.start();
      void this.#look();
    });
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  /** Why the run that is due isn't made yet; null: none is, or nothing is in its way. */
  troubleOf(scheduleId: string): string | null {
    return this.#troubles.get(scheduleId)?.message ?? null;
  }

  async #look(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const ids = this.#dueIds();
      for (let at = 0; at < ids.length && this.#stop !== null; at += TOGETHER)
        await Promise.all(ids.slice(at, at + TOGETHER).map((id) => this.#settle(id)));
    } finally {
      this.#isBusy = false;
    }
  }

  /** Without those that are to be tried again later. */
  #dueIds(): readonly string[] {
    const { stateStore, clock } = this.#deps;
    const due = stateStore.schedules.all().filter((state) => dueStep(state, clock.nowMs()) !== null);
    const ids = new Set(due.map(({ schedule }) => schedule.id));
    for (const id of this.#troubles.keys()) if (!ids.has(id)) this.#troubles.delete(id);
    const nowMs = clock.monotonicMs();
    return [...ids].filter((id) => (this.#troubles.get(id)?.againAtMs ?? nowMs) <= nowMs);
  }

  async #settle(id: string): Promise<void> {
    const { stateStore, clock, logger } = this.#deps;
    // Others went first: it may be paused by now, or gone.
    const state = stateStore.schedules.get(id);
    const step = state && dueStep(state, clock.nowMs());
    if (!state || !step) return;
    const { schedule } = state;
    const reason = step.isMissed
      ? (this.troubleOf(id) ?? 'there was no master to create its run in time')
      : this.#overlap(state);
    try {
      const failure = reason === null ? await this.#run(schedule, step.dueAtMs) : null;
      if (failure?.retryAfterSeconds !== undefined) return this.#defer(id, failure);
      this.#troubles.delete(id);
      const skipped = reason ?? failure?.message;
      if (skipped !== undefined) await this.#skip(schedule, step.dueAtMs, skipped);
    } catch (error) {
      // A mistake with one of them must not end the master, and the next one after it.
      logger.error(
        { err: error, schedule: schedule.name, tenant: schedule.tenant },
        'schedule could not be processed',
      );
      this.#defer(id, { message: 'the master failed to create its run; its log has the cause' });
    }
  }

  /** Why there is to be no run beside the last one; null: there may be. */
  #overlap({ schedule, lastRun }: ScheduleState): string | null {
    const last = lastRun && this.#deps.stateStore.run(lastRun.runId);
    return schedule.overlap === 'skip' && last && !isTerminal(last)
      ? `run ${last.spec.id} had not finished yet`
      : null;
  }

  /** Null: it is made. */
  async #run(schedule: Schedule, dueAtMs: number): Promise<ApiFailure | null> {
    const { tenant } = schedule;
    const parameters = schedule.eventBridge ? scheduledEvent(schedule, dueAtMs) : schedule.parameters;
    const answer = await this.#deps.runs.submit({
      ...schedule.options,
      functionName: schedule.functionName,
      parameters,
      ...(tenant !== undefined && { tenant }),
      secrets: [],
      maxSlowdown: schedule.maxSlowdown,
      ...(schedule.timeLimitMs !== undefined && { timeLimitMs: schedule.timeLimitMs }),
      idempotencyKey: keyOfDue(schedule.id, dueAtMs),
    });
    return answer.ok ? null : answer.error;
  }

  async #skip(schedule: Schedule, dueAtMs: number, reason: string): Promise<void> {
    const { propose, logger } = this.#deps;
    const outcome = await propose({ type: 'schedule-skip', id: schedule.id, dueAtMs, reason });
    // Where it isn't committed the next look finds it due as before.
    if (outcome.ok)
      logger.info(
        { schedule: schedule.name, tenant: schedule.tenant, dueAtMs, reason },
        'scheduled run skipped',
      );
  }

  #defer(id: string, { message, retryAfterSeconds = RETRY_SECONDS }: Omit<ApiFailure, 'code'>): void {
    const againAtMs = this.#deps.clock.monotonicMs() + retryAfterSeconds * 1000;
    this.#troubles.set(id, { message, againAtMs });
  }
}

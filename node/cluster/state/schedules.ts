/**
 * The table of schedules. Each schedule records the time up to which its due times are settled (run or skipped), so
 * that a due time is handled only once.
 */

import type { Command } from '../../../protocols/schema/command.ts';
import { parseOccurrenceKey, type Schedule, type ScheduleState } from '../../../protocols/schema/schedule.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { Records } from './table.ts';

type Step<T extends Command['type']> = Extract<Command, { type: T }>;

export class ScheduleTable extends Records<'schedule'> {
  constructor() {
    super('schedule', 'state');
  }

  get(id: string): ScheduleState | undefined {
    return this.byKey.get(id);
  }
  named(name: string, tenant: string): ScheduleState | undefined {
    return this.all().find(({ schedule }) => schedule.name === name && tenantOf(schedule) === tenant);
  }

  put(state: ScheduleState): void {
    this.byKey.set(state.schedule.id, state);
  }

  /** Returns false if the name or the id is taken. */
  create(schedule: Schedule): boolean {
    // Log entries from before the feature `tenantNames` had cluster-wide names, and must replay with the same result.
    const existing = schedule.tenantScoped
      ? this.named(schedule.name, tenantOf(schedule))
      : this.all().find((state) => state.schedule.name === schedule.name);
    if (this.byKey.has(schedule.id) || existing) return false;
    this.put({
      schedule,
      paused: false,
      settledAtMs: schedule.createdAtMs,
      lastRun: null,
      lastSkipped: null,
    });
    return true;
  }

  /** Pauses or resumes a schedule. Returns false for an unknown id. */
  pause({ id, paused, atMs }: Step<'schedule-pause'>): boolean {
    const state = this.byKey.get(id);
    if (!state) return false;
    // Resuming skips the times that passed during the pause. A schedule that was not paused keeps its due times.
    const settledAtMs = state.paused && !paused ? Math.max(state.settledAtMs, atMs) : state.settledAtMs;
    this.put({ ...state, paused, settledAtMs });
    return true;
  }

  /** Settles the due time that a new run's idempotency key names, if any. Keys chosen by clients are ignored. */
  recordRun(key: string, runId: string): void {
    const due = parseOccurrenceKey(key);
    const state = due && this.byKey.get(due.scheduleId);
    if (!state) return;
    const { dueAtMs } = due;
    const settledAtMs = Math.max(state.settledAtMs, dueAtMs);
    this.put({ ...state, settledAtMs, lastRun: { runId, dueAtMs } });
  }

  /** Records a due time as skipped. Returns false if that time is already settled. */
  skip({ id, dueAtMs, reason }: Step<'schedule-skip'>): boolean {
    const state = this.byKey.get(id);
    if (!state || dueAtMs <= state.settledAtMs) return false;
    this.put({ ...state, settledAtMs: dueAtMs, lastSkipped: { dueAtMs, reason } });
    return true;
  }

  rewind({ atMs, afterMs }: Step<'clock-rewind'>): void {
    for (const state of this.all())
      if (state.settledAtMs > afterMs) this.put({ ...state, settledAtMs: atMs });
  }

  delete(id: string): boolean {
    return this.byKey.delete(id);
  }
}

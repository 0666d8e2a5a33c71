/**
 * The queued runs of each schedule. Only the oldest of them is in the run queue, and the next joins the end of the
 * queue when that one has been placed. A backlog therefore takes turns with other work, instead of preceding it.
 */
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { scheduleIdOf } from '../scheduler/demand.ts';

export class ScheduleBacklog {
  /** Run ids, oldest first, by schedule id. */
  readonly #queued = new Map<string, Set<string>>();

  /** Follows a run's committed state. A retry is no part of the backlog, so that its back-off delays no other run. */
  track({ spec, state, attempts }: Pick<Run, 'spec' | 'state' | 'attempts'>): void {
    const scheduleId = scheduleIdOf(spec);
    if (scheduleId === null) return;
    const queued = this.#queued.get(scheduleId) ?? new Set<string>();
    if (state === 'queued' && attempts === 0) queued.add(spec.id);
    else queued.delete(spec.id);
    if (queued.size > 0) this.#queued.set(scheduleId, queued);
    else this.#queued.delete(scheduleId);
  }

  /** Why a new or queued run must stay out of the run queue; null if it may enter. */
  holds({ spec, attempts }: { readonly spec: RunSpec; readonly attempts: number }): string | null {
    const [oldest = spec.id] = this.#queued.get(scheduleIdOf(spec) ?? '') ?? [];
    return oldest === spec.id || attempts > 0
      ? null
      : `run ${oldest} of the same schedule has to start first`;
  }

  lengthOf(scheduleId: string): number {
    return this.#queued.get(scheduleId)?.size ?? 0;
  }
}

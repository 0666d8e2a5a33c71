/** Creates, shows, pauses and deletes schedules. `CronRunner` creates their runs. */

import { isDeepStrictEqual } from 'node:util';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { RunState } from '../../../protocols/schema/run.ts';
import {
  MAX_SCHEDULED_PARAMETERS_BYTES,
  type Schedule,
  type ScheduleState,
} from '../../../protocols/schema/schedule.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { parseCron } from '../../base/lib/cron.ts';
import type { Random } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { limitRefusal } from '../access/cluster-limits.ts';
import { trustOfRun } from '../access/trusted-code.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { checkCommand } from '../inputs/command.ts';
import { prepareCall } from '../inputs/function-call.ts';
import { resolveFunction, resolveSchedule, unknownName } from '../names.ts';
import { unavailable } from '../propose.ts';
import type { ScheduleRequest } from '../requests.ts';
import type { CronRunner } from './cron-runner.ts';
import { nextDue } from './due-times.ts';

export interface ScheduleView extends ScheduleState {
  /** The next due time; null while the schedule is paused, or if it will never be due again. */
  readonly nextAtMs: number | null;
  /** The state of the last run; null if the schedule has had no run, or if that run is no longer in memory. */
  readonly lastRunState: RunState | null;
  /** Why the run that is due has not been created yet. Always null on a node that is not master. */
  readonly trouble: string | null;
}

export interface ScheduleServiceDependencies extends ServiceDependencies {
  readonly cronRunner: Pick<CronRunner, 'lastErrorOf'>;
  readonly random: Random;
}

export class ScheduleService {
  readonly #deps: ScheduleServiceDependencies;
  /** Concurrent requests would all pass the limit before the first is committed. */
  readonly #creations = new TenantMutex();

  constructor(dependencies: ScheduleServiceDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Idempotent: a repeated request returns the existing schedule.
   * @param createdBy the display name of the caller
   */
  create(request: ScheduleRequest, createdBy: string): Promise<Answer<ScheduleView>> {
    return this.#creations.take(tenantOf(request), () => this.#create(request, createdBy));
  }

  async #create(
    { untrusted, ...request }: ScheduleRequest,
    createdBy: string,
  ): Promise<Answer<ScheduleView>> {
    const { stateStore, random, clock, propose } = this.#deps;
    const name = { tenant: tenantOf(request), name: request.name };
    const same = resolveSchedule(stateStore, name);
    if (same.ok) return this.#sameOrConflict(same.value, request);
    const refusal =
      checkSchedule(request, clock.nowMs()) ?? checkCommandSchedule(request) ?? this.#checkState(request);
    if (refusal) return refusal;
    const task = resolveFunction(stateStore, { ...name, name: request.functionName });
    const isShaped = untrusted === true && request.argv !== undefined;
    const trust = task.ok ? trustOfRun(task.value, isShaped, this.#deps) : task;
    if (!trust.ok) return trust;
    const schedule: Schedule = {
      ...request,
      ...trust.value,
      id: random.id(),
      createdAtMs: clock.nowMs(),
      createdBy,
      tenantScoped: true,
    };
    const outcome = await propose({ type: 'schedule-put', schedule });
    if (!outcome.ok) return unavailable(outcome.error);
    const created = resolveSchedule(stateStore, name);
    if (created.ok) return this.#sameOrConflict(created.value, request);
    if (outcome.value.ok) return created;
    return conflict(`the schedule name ${request.name} is taken: try again`);
  }

  async pause(name: QualifiedName, paused: boolean): Promise<Answer<ScheduleView>> {
    const { stateStore, clock, propose } = this.#deps;
    const found = resolveSchedule(stateStore, name);
    if (!found.ok) return found;
    const { id } = found.value.schedule;
    const outcome = await propose({ type: 'schedule-pause', id, paused, atMs: clock.nowMs() });
    if (!outcome.ok) return unavailable(outcome.error);
    const state = stateStore.schedules.get(id);
    return state ? succeed(this.#view(state)) : unknownName('schedule', name);
  }

  /** Deletes a schedule. Runs that it has already created continue. */
  async delete(name: QualifiedName): Promise<Answer<ScheduleView>> {
    const found = resolveSchedule(this.#deps.stateStore, name);
    if (!found.ok) return found;
    const outcome = await this.#deps.propose({ type: 'schedule-delete', id: found.value.schedule.id });
    return outcome.ok ? succeed(this.#view(found.value)) : unavailable(outcome.error);
  }

  #view(state: ScheduleState): ScheduleView {
    return viewSchedule(state, this.#deps.stateStore, this.#deps.cronRunner);
  }

  #sameOrConflict(state: ScheduleState, wanted: ScheduleRequest): Answer<ScheduleView> {
    const { schedule } = state;
    const isSame = Object.entries({
      timeLimitMs: undefined,
      options: undefined,
      argv: undefined,
      ...wanted,
    }).every(([key, value]) => isDeepStrictEqual(schedule[key as keyof ScheduleRequest], value));
    if (isSame) return succeed(this.#view(state));
    const message = `a different schedule ${schedule.name} exists: delete it first, or choose another name`;
    return fail({ code: 'CONFLICT', message });
  }

  /** Checks the request against the cluster state: the function and the schedule limit. */
  #checkState(request: ScheduleRequest): Answer<never> | null {
    const { stateStore } = this.#deps;
    const found = resolveFunction(stateStore, { tenant: tenantOf(request), name: request.functionName });
    if (!found.ok) return found;
    const call =
      request.argv === undefined
        ? prepareCall(stateStore, found.value, request)
        : checkCommand(found.value, request.argv);
    if (call?.ok === false) return call;
    const full = limitRefusal(stateStore, 'schedules', tenantOf(request));
    return full === null ? null : conflict(full);
  }
}

export function checkSchedule(
  { cron, timezone, parameters }: Pick<Schedule, 'cron' | 'timezone' | 'parameters'>,
  nowMs: number,
): Answer<never> | null {
  const expression = parseCron({ cron, timezone });
  if (!expression.ok) return fail({ code: 'BAD_REQUEST', message: expression.error });
  if (expression.value.after(nowMs) === null) {
    const message = `${JSON.stringify(cron)} never matches: there is no such day`;
    return fail({ code: 'UNPROCESSABLE', message });
  }
  if (parameters !== null && Buffer.byteLength(parameters) > MAX_SCHEDULED_PARAMETERS_BYTES) {
    const message = `parameters of a schedule are at most ${MAX_SCHEDULED_PARAMETERS_BYTES / 1024} KiB as JSON; put larger input into the task's file`;
    return fail({ code: 'TOO_LARGE', message });
  }
  return null;
}

export function checkCommandSchedule({
  argv,
  parameters,
  maxSlowdown,
  options,
}: Partial<ScheduleRequest>): Answer<never> | null {
  if (argv === undefined) return null;
  if ((parameters ?? maxSlowdown ?? options) !== undefined) {
    const message =
      'a scheduled command takes a time limit, but no parameters, slowdown target or other run options';
    return fail({ code: 'BAD_REQUEST', message });
  }
  if (Buffer.byteLength(argv.join(' ')) <= MAX_SCHEDULED_PARAMETERS_BYTES) return null;
  const message = `a scheduled command is at most ${MAX_SCHEDULED_PARAMETERS_BYTES / 1024} KiB: deploy it as a script`;
  return fail({ code: 'TOO_LARGE', message });
}

export function viewSchedule(
  state: ScheduleState,
  stateStore: Pick<StateStore, 'run'>,
  cronRunner: Pick<CronRunner, 'lastErrorOf'> | null,
): ScheduleView {
  return {
    ...state,
    nextAtMs: state.paused ? null : nextDue(state),
    lastRunState: (state.lastRun && stateStore.run(state.lastRun.runId)?.state) ?? null,
    trouble: cronRunner?.lastErrorOf(state.schedule.id) ?? null,
  };
}

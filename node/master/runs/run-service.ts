/** Handles run requests: validates them, resolves idempotency keys, predicts the cache ways and admits the run. */

import { parseAlias } from '../../../protocols/schema/alias.ts';
import { MAX_WAYS, type Needs } from '../../../protocols/schema/fields.ts';
import { type Answer, fail, notFound, succeed, unprocessable } from '../../../protocols/schema/outcome.ts';
import {
  type Mode,
  type Run,
  type RunChoice,
  type RunSpec,
  runsBefore,
} from '../../../protocols/schema/run.ts';
import { pickRunOptions } from '../../../protocols/schema/run-options.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Trust } from '../../../protocols/schema/trust.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import type { SecretService } from '../access/secret-service.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import { shapesCode, trustOfRun } from '../access/trusted-code.ts';
import type { ArchiveWriter } from '../archive/writer.ts';
import { type CallRequest, type FunctionCall, prepareCall } from '../inputs/function-call.ts';
import { predictedSize } from '../inputs/input-size.ts';
import { drawFunction } from '../names.ts';
import type { ExecuteRequest, RunRequest, SubmitRequest } from '../requests.ts';
import { slowdownLimit } from '../sizing/guarantee-needs.ts';
import { recordedChoice, type WayPlan, type WayPlanner } from '../sizing/way-planner.ts';
import { poolIfFractional, withCpuShare } from './cpu-share.ts';
import { backlogRefusal } from './event-backlog.ts';
import { asRequested, eventFieldsOf } from './event-spec.ts';
import { type EventStore, eventLimitOf } from './event-store.ts';
import { resolveKey, resolveTenantKey } from './idempotency-keys.ts';
import { afterDigestOf, comparedOptions } from './option-checks.ts';
import { type Compare, comparedInput, firstDifference, sameOrConflict } from './run-comparison.ts';
import type { SchedulingLoop } from './scheduling-loop.ts';
import { redirectionOf } from './serving-version.ts';

export interface RunServiceOptions {
  readonly timeLimitMs: number;
}

export interface RunServiceDependencies {
  readonly stateStore: StateStore;
  readonly history: Pick<RunHistory, 'withKeys'>;
  readonly writer: Pick<ArchiveWriter, 'holdParents'>;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly scheduler: Pick<SchedulingLoop, 'admit'>;
  readonly planner: Pick<WayPlanner, 'plan'>;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly events: Pick<EventStore, 'admit'>;
  readonly clock: Clock;
  readonly random: Random;
}

type SpecFields = Pick<RunSpec, 'idempotencyKey' | 'traceparent'> & { readonly timeLimitMs?: number | null };

/** A run's cache allocation and the reason for it. */
interface CacheAllocation {
  readonly mode: Mode;
  readonly ways: number;
  readonly choice: RunChoice | null;
  /** See `RunSpec.sensitive`. */
  readonly sensitive: boolean;
  /** Set for a best-effort run, which releases its cache ways when cache is scarce. See `RunSpec.yields`. */
  readonly yields?: true;
}

const share = (plan: WayPlan): CacheAllocation => ({
  mode: plan.mode,
  ways: plan.ways,
  choice: recordedChoice(plan),
  sensitive: plan.sensitive,
  ...(plan.yields && { yields: true }),
});

/**
 * The fields in which a benchmark run differs from an ordinary run. `ways` is the number of cache ways that the
 * benchmark run reserves.
 */
export type MeasurePlan = Pick<RunSpec, 'ways' | 'measure' | 'pinnedTo' | 'timeLimitMs'> &
  Partial<Pick<RunSpec, 'idempotencyKey' | 'yields'>>;

export class RunService {
  readonly #options: RunServiceOptions;
  readonly #deps: RunServiceDependencies;

  constructor(options: RunServiceOptions, dependencies: RunServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * Returns null, and runs nothing, if the task's cache needs are unknown and the request does not set `unmeasured`.
   */
  async run(request: RunRequest): Promise<Answer<Run | null>> {
    const changed: Compare = (spec) =>
      firstDifference({
        task_id: spec.taskId === request.taskId,
        command: [
          spec.command,
          this.#deps.stateStore.task(spec.taskId)?.deployment?.handler?.runtime,
        ].includes(request.command ?? spec.command),
        ...comparedInput(spec, this.#deps.stateStore.task(spec.taskId), request),
        race: request.race === spec.race,
      });
    // Resolve the idempotency key first, because the task may have been deleted since the original request.
    const { within = null } = request;
    const keyed = await resolveKey(this.#deps.history, request.idempotencyKey, {
      namespace: within,
      owns: (owner) => within === null || isWithin(owner, within),
    });
    if (!keyed.ok) return keyed;
    const { key, run: repeated } = keyed.value;
    if (repeated) return sameOrConflict(repeated, changed);
    const held = await this.#deps.writer.holdParents(request);
    if (!held.ok) return held;
    using _parents = held.value;
    const task = findVisibleTask(this.#deps.stateStore, request);
    if (!task) return unknownTask(request.taskId);
    const call = this.#prepare(task, request);
    if (!call.ok) return call;
    const plan = this.#plan(task, call.value, slowdownLimit(task, request));
    if (plan.mode === 'INOP' && request.unmeasured !== true) return succeed(null);
    const spec = this.#spec(task, call.value, { ...request, idempotencyKey: key }, plan);
    const exact: RunSpec = {
      ...spec,
      isExact: true,
      ...(request.race && { race: true }),
    };
    return await this.#admit(exact, task, request, changed);
  }

  /** Like `run`, but a function that was never benchmarked also runs, with an equal share of a domain's cache ways. */
  submit(request: SubmitRequest): Promise<Answer<Run>> {
    return this.#submit(request, (admit) => admit());
  }

  /** Makes the checks of `submit` without creating a run. */
  validate(request: SubmitRequest): Promise<Answer<unknown>> {
    return this.#submit(request, async () => succeed(null));
  }

  async #submit<T>(
    request: SubmitRequest,
    onValid: (admit: () => Promise<Answer<Run>>) => Promise<Answer<T>>,
  ): Promise<Answer<Run | T>> {
    const { stateStore } = this.#deps;
    const { tenant = DEFAULT_TENANT, timeLimitMs = null, within } = request;
    const resolved =
      request.taskId === undefined
        ? drawFunction(stateStore, { tenant, name: request.functionName }, this.#deps.random)
        : pinnedTask(stateStore, request.taskId);
    // A retry may resolve to another version: after a deploy, a move of the alias or another random choice between the
    // alias's versions. The name of a deleted task is no longer known.
    const isRequested = (task: Task | undefined) =>
      [undefined, request.functionName, parseAlias(request.functionName)?.functionName].includes(
        task?.name,
      ) ||
      (resolved.ok && task?.id === resolved.value.id);
    const changed: Compare = (spec) =>
      firstDifference({
        tenant: tenantOf(spec) === tenant,
        caller: spec.startedBy === undefined || spec.startedBy === request.startedBy,
        function_name: isRequested(stateStore.task(spec.taskId)),
        ...comparedInput(spec, stateStore.task(spec.taskId), request),
        time_limit_seconds: timeLimitMs === null || timeLimitMs === spec.timeLimitMs,
        ...comparedOptions(asRequested(spec, request), request),
      });
    const keyed = await resolveTenantKey(this.#deps.history, request.idempotencyKey, tenant);
    if (!keyed.ok) return keyed;
    const { key, run: repeated } = keyed.value;
    if (repeated) return sameOrConflict(repeated, changed);
    const held = await this.#deps.writer.holdParents(request);
    if (!held.ok) return held;
    using _parents = held.value;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    if (!resolved.ok) return resolved;
    const serving = servingTask(resolved.value, request, stateStore);
    if (!serving.ok) return serving;
    const task = serving.value;
    const missing = runsBefore(request.after).find((id) => {
      const run = stateStore.run(id);
      return run === undefined || (within !== undefined && !isWithin(tenantOf(run.spec), within));
    });
    if (missing !== undefined) return notFound(`there is no run ${missing}, which "after" refers to`);
    if (request.requiresHandler && !task.deployment?.handler) {
      const message = `${task.name} is a plain program and has no return value: run it with POST /submit`;
      return unprocessable(message);
    }
    const call = this.#prepare(task, request, eventLimitOf(task, request));
    if (!call.ok) return call;
    return await onValid(async () => {
      const plan = this.#plan(task, call.value, slowdownLimit(task, request));
      const planned = this.#spec(task, call.value, { ...request, idempotencyKey: key }, plan);
      const own = {
        ...planned,
        ...pickRunOptions(request),
        ...afterDigestOf(request),
        ...needsOf(task, request.needs),
        ...qualifierOf(task, request.functionName),
        ...request.item,
        ...(request.callers && { callers: request.callers }),
        ...(request.startedBy && { startedBy: request.startedBy }),
      };
      const whole = { ...own, ...eventFieldsOf(request, task, own, stateStore) };
      const refusal = backlogRefusal(whole, stateStore);
      if (refusal !== null) return fail(refusal);
      return this.#deps.events.admit(whole, (spec) => this.#admit(spec, task, request, changed));
    });
  }

  /** Describes a call of a handler with its predicted cache ways, to size a block. No run is created. */
  typicalCall(task: Task, sampledSize: number | null): RunSpec {
    const inputSize = predictedSize(this.#deps.stateStore.profiles(task.id), sampledSize);
    const call = {
      command: task.command ?? '',
      inputSize: inputSize ?? 0,
      parameters: null,
      ...(inputSize === null && { sizeGuess: { field: null } }),
    };
    return poolIfFractional(this.#spec(task, call, { idempotencyKey: null }, this.#plan(task, call, null)));
  }

  /** Submits one measurement run of a benchmark. */
  async measure(
    request: ExecuteRequest & Pick<RunSpec, 'command' | 'inputSize'>,
    plan: MeasurePlan,
  ): Promise<Answer<Run>> {
    const task = this.#deps.stateStore.task(request.taskId);
    if (!task) return unknownTask(request.taskId);
    const held = await this.#deps.writer.holdParents(request);
    if (!held.ok) return held;
    using _parents = held.value;
    const call = this.#prepare(task, request);
    if (!call.ok) return call;
    const spec = this.#spec(
      task,
      call.value,
      { ...request, idempotencyKey: null },
      { mode: 'INOP', ways: plan.ways, choice: null, sensitive: true },
    );
    return await this.#deps.scheduler.admit({ ...spec, ...plan, purpose: 'benchmark' });
  }

  #prepare(task: Task, request: CallRequest & Trust, maxEventBytes?: number): Answer<FunctionCall & Trust> {
    const call = prepareCall(this.#deps.stateStore, task, request, maxEventBytes);
    if (!call.ok) return call;
    const trust = trustOfRun(task, shapesCode(task, request), this.#deps);
    return trust.ok ? succeed({ ...call.value, ...trust.value }) : trust;
  }

  #plan(
    task: Task,
    { command, inputSize, sizeGuess }: FunctionCall,
    maxSlowdown: number | null,
  ): CacheAllocation {
    const { planner } = this.#deps;
    return share(
      planner.plan(task, { command, inputSize, maxSlowdown, ...(sizeGuess && { isGuessed: true }) }),
    );
  }

  #spec(
    task: Task,
    { sizeGuess, ...call }: FunctionCall & Trust,
    request: SpecFields,
    share: CacheAllocation,
  ): RunSpec {
    return {
      id: this.#deps.random.id(),
      taskId: task.id,
      ...call,
      ...(sizeGuess && { sizeGuess }),
      droppedParameters: null,
      secrets: [],
      purpose: 'run',
      ...share,
      ways: Math.min(share.ways, maxWays(this.#deps.stateStore, tenantOf(task))),
      pinnedTo: null,
      measure: null,
      timeLimitMs: request.timeLimitMs ?? task.settings?.timeLimitMs ?? this.#options.timeLimitMs,
      idempotencyKey: request.idempotencyKey,
      createdAtMs: this.#deps.clock.nowMs(),
      ...(task.tenant !== undefined && { tenant: task.tenant }),
      ...needsOf(task),
      ...(request.traceparent !== undefined && { traceparent: request.traceparent }),
    };
  }

  /**
   * Admits a run. Concurrent requests with the same idempotency key can both reach this method. The state machine
   * accepts the first request, and the second request receives the first one's run.
   */
  async #admit(
    spec: RunSpec,
    task: Task,
    request: Pick<SubmitRequest, 'secrets' | 'maxSlowdown'>,
    changed: Compare,
  ): Promise<Answer<Run>> {
    const sealed = await this.#deps.secretService.seal(`run ${spec.id}`, request.secrets);
    if (!sealed.ok) return sealed;
    const admitted = await this.#deps.scheduler.admit(
      withCpuShare({ ...spec, secrets: sealed.value }, task, slowdownLimit(task, request)),
    );
    if (!admitted.ok || admitted.value.spec.id === spec.id) return admitted;
    return sameOrConflict(admitted.value, changed);
  }
}

function pinnedTask(stateStore: Pick<StateStore, 'task'>, id: string): Answer<Task> {
  const task = stateStore.task(id);
  return task ? succeed(task) : unknownTask(id);
}

/**
 * An array keeps the version that it was submitted to, which may have been replaced. Only an event can wait for its
 * alias to move. A trigger keeps its message after `UNAVAILABLE`, and an array fails its items after `CONFLICT`.
 */
function servingTask(task: Task, request: SubmitRequest, stateStore: StateStore): Answer<Task> {
  const { item, asyncEvent, functionName } = request;
  const qualifier = qualifierOf(task, functionName);
  const redirection = redirectionOf({ taskId: task.id, purpose: 'run', ...qualifier, ...item }, stateStore);
  if (redirection?.type === 'move') return succeed(redirection.to);
  if (redirection === null || (redirection.type === 'wait' && asyncEvent !== undefined)) return succeed(task);
  const code = redirection.type === 'fail' && item !== undefined ? 'CONFLICT' : 'UNAVAILABLE';
  return fail({ code, message: redirection.reason });
}

export function qualifierOf(task: Task, reference: string): Pick<RunSpec, 'qualifier'> {
  const isQualified = reference.startsWith(`${task.name}@`);
  return isQualified ? { qualifier: reference.slice(task.name.length + 1) } : {};
}

/** The tenant's quota of cache ways, limited by the quotas of its parent tenants. No run gets more ways than this. */
const maxWays = ({ tenants }: Pick<StateStore, 'tenants'>, tenant: string): number =>
  Math.max(1, ...[Math.min(...lineageOf(tenant).map((name) => tenants.get(name)?.limits.ways ?? MAX_WAYS))]);

/** The run's resource needs, with the task's as defaults. */
function needsOf(task: Pick<Task, 'needs'>, own: Needs = {}): Pick<RunSpec, 'needs'> {
  const needs = { ...task.needs, ...own };
  return Object.keys(needs).length === 0 ? {} : { needs };
}

/** Returns the task if the caller is allowed to see it. */
export function findVisibleTask(
  stateStore: Pick<StateStore, 'task'>,
  { taskId, within = null }: Pick<ExecuteRequest, 'taskId' | 'within'>,
): Task | undefined {
  const task = stateStore.task(taskId);
  return task && !task.staged && (within === null || isWithin(tenantOf(task), within)) ? task : undefined;
}

export function unknownTask(id: string): {
  readonly ok: false;
  readonly error: { code: 'NOT_FOUND'; message: string };
} {
  return notFound(`there is no task ${id}; upload it with POST /controller/task/new first`);
}

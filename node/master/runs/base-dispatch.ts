/** Builds the part of a dispatch that follows from the cluster state and the cluster key, without any prediction. */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { buildsDependencies } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Assignment, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { findUsed } from '../../cluster/state/stored-secrets.ts';
import { openLogin } from '../access/registry-login-service.ts';
import type { SecretService } from '../access/secret-service.ts';
import { describeMissing, openUsed } from '../access/used-secrets.ts';
import { dispatchFields } from '../inputs/function-call.ts';
import { isBestEffort } from '../scheduler/demand.ts';

interface Dependencies {
  readonly stateStore: StateStore;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export function baseDispatch(
  spec: RunSpec,
  assignment: Assignment,
  dependencies: Dependencies,
): Outcome<Dispatch, { readonly code: string; readonly message: string }> {
  const { stateStore, clock } = dependencies;
  const task = stateStore.task(spec.taskId);
  if (task === undefined) return fail({ code: 'INVALID', message: 'the function was deleted' });
  const fields = dispatchFields(stateStore, task, spec);
  if (!fields.ok) return fail({ code: 'INVALID', message: fields.error });
  // The task of a build command has only the secrets that were named for the build.
  const isBuild = buildsDependencies(spec);
  const secrets = isBuild ? succeed([]) : secretsOf(spec, task, dependencies);
  if (!secrets.ok) return secrets;
  const { source: { registry } = {}, stored } = task.deployment?.image ?? {};
  const login =
    registry === undefined ? succeed(null) : openLogin({ tenant: tenantOf(task), registry }, dependencies);
  // A stored image starts without credentials, which a cluster that was restored without its key cannot decrypt.
  if (!login.ok && stored === undefined) return login;
  const isUntrusted = [task, spec, ...findUsed(stateStore, task).map(({ secret }) => secret)].some(
    (each) => each.untrusted,
  );
  const dispatch: Dispatch = {
    runId: spec.id,
    attempt: assignment.attempt,
    term: assignment.term,
    taskId: task.id,
    fileName: task.fileName,
    sha256: task.sha256,
    command: spec.command,
    parameters: spec.parameters,
    ...(spec.eventBlob && { eventBlob: spec.eventBlob }),
    secrets: secrets.value,
    ...(login.ok && login.value !== null && { registryCredentials: login.value }),
    ...timeLimits(spec, clock),
    domain: assignment.domain,
    ways: assignment.ways,
    ...(assignment.lane !== undefined && { lane: assignment.lane }),
    measure: spec.measure,
    sensitive: spec.sensitive,
    ...(task.warm !== undefined && { warm: task.warm }),
    ...(spec.needs?.memoryBytes !== undefined && { memoryBytes: spec.needs.memoryBytes }),
    ...(spec.needs?.cpus !== undefined && { cpuLimit: spec.needs.cpus }),
    ...(task.entry !== undefined && { entry: task.entry }),
    ...(task.environment !== undefined && !isBuild && { environment: task.environment }),
    ...(isUntrusted && { untrusted: true }),
    ...fields.value,
    ...tenantSettings(spec, stateStore),
  };
  return succeed(dispatch);
}

/** The run's time limit, shortened to meet its finish deadline. */
function timeLimits(
  { timeLimitMs, finishByMs }: RunSpec,
  clock: Pick<Clock, 'nowMs'>,
): Pick<Dispatch, 'timeLimitMs' | 'finishWithinMs'> {
  if (finishByMs === undefined) return { timeLimitMs };
  const finishWithinMs = Math.max(1, finishByMs - clock.nowMs());
  return { timeLimitMs: Math.min(timeLimitMs, finishWithinMs), finishWithinMs };
}

function tenantSettings(spec: RunSpec, stateStore: StateStore): Pick<Dispatch, 'lowPriority' | 'tenant'> {
  const name = tenantOf(spec);
  const weights = stateStore.tenants.weightsOf(name);
  const isLow = spec.purpose === 'run' && isBestEffort(spec) && spec.needs?.cpus === undefined;
  const hasNetworkRules = stateStore.tenants.hasNetworkRules(spec);
  const tenant = { name, weights, ...(hasNetworkRules && { hasNetworkRules }) };
  return { tenant, ...(isLow && { lowPriority: true }) };
}

/** Decrypts the secrets. A run's secret overrides the task's secret of the same name. */
function secretsOf(spec: RunSpec, task: Task, dependencies: Dependencies): ReturnType<typeof openUsed> {
  const { stateStore, secretService } = dependencies;
  const own = secretService.open(`run ${spec.id}`, spec.secrets);
  if (!own.ok) return own;
  const names = new Set(own.value.map(({ name }) => name));
  const others = task.secrets.filter(({ name }) => !names.has(name));
  const shared = secretService.open(`task ${task.id}`, others);
  if (!shared.ok) return shared;
  // A build command gets only its build secrets, which were sealed into its task.
  if (spec.build !== undefined) return succeed([...shared.value, ...own.value]);
  const missing = describeMissing(stateStore, task);
  if (missing !== null) return fail({ code: 'INVALID', message: missing });
  const used = openUsed(task, dependencies);
  return used.ok ? succeed([...shared.value, ...used.value, ...own.value]) : used;
}

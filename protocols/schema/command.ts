/**
 * The commands of the replicated log. The proposer supplies all timestamps, because the state machine has no clock.
 */

import Type from 'typebox';
import { ALIAS_COMMANDS } from './alias.ts';
import { ArchiveChange, MAX_SEGMENT_RUNS } from './archive.ts';
import { ARRAY_COMMANDS } from './array.ts';
import { BLOB_STORAGE_COMMANDS } from './blob-storage.ts';
import { CallTimes, MAX_CALL_SERIES } from './call-times.ts';
import { FeatureLevel } from './features.ts';
import {
  Attempt,
  listOf,
  MAX_MEMBERS,
  moment,
  NodeId,
  nullable,
  oneOf,
  RunId,
  Sha256,
  sentence,
  TaskId,
  Term,
  type Value,
  whole,
} from './fields.ts';
import { StoredFile } from './files.ts';
import { BuiltEnvironment } from './function.ts';
import { Instance, InstanceFence, LoadReport } from './instance.ts';
import { LAMBDA_COMMANDS } from './lambda.ts';
import { Member } from './member.ts';
import { DroppedModel, NewModel } from './model.ts';
import { PROJECT_COMMANDS } from './project.ts';
import { LOGIN_COMMANDS } from './registry-login.ts';
import { ROUTE_COMMANDS } from './route-set.ts';
import { Assignment, KeptRun, ReportedState, RunResult, RunSpec } from './run.ts';
import { Schedule, ScheduleId } from './schedule.ts';
import { KeyId, SealedSecrets } from './secret.ts';
import { MaxRunning, Profile, Task } from './task.ts';
import { Tenant, TenantName } from './tenant.ts';
import { ApiToken, AuditEntry, JoinToken, TokenId } from './token.ts';
import { TRIGGER_COMMANDS } from './trigger.ts';
import { Webhook, WebhookId } from './webhook.ts';

const command = <const T extends string, const P extends Type.TProperties>(type: T, properties: P) =>
  Type.Object({ type: Type.Literal(type), ...properties });

export const Command = Type.Union([
  /** Adds the first member, or updates the name or addresses of an existing one. */
  command('member-put', { member: Member }),
  /** Admits a node that proved a join token, and counts a use of the token. Refused if it is not valid at `atMs`. */
  command('member-admit', {
    member: Member,
    tokenId: TokenId,
    atMs: moment(),
    /** The node's level, absent at level 1. `OUTDATED` if the cluster's level is higher when this is applied. */
    featureLevel: Type.Optional(FeatureLevel),
  }),
  /**
   * Raises the feature level. `members` are known to support it. `STALE` if the level would not rise, or if another
   * member was admitted first: then it has no effect on any node, whether or not the node can read it.
   */
  command('feature-level', { level: FeatureLevel, members: listOf(NodeId, MAX_MEMBERS) }),
  /** Also revokes the join token that the member used, so that it cannot rejoin by itself. */
  command('member-remove', { id: NodeId, atMs: moment() }),
  /**
   * A drained member gets no new runs and does not lead. Older builds reject this command as malformed, so an older
   * master still places runs on drained members.
   */
  command('member-drain', { id: NodeId, drained: Type.Boolean(), atMs: moment() }),
  /**
   * Records a new master for the event stream, and changes no state. Older builds reject this command as malformed,
   * which has the same effect.
   */
  command('master-begin', { id: NodeId, term: Term, atMs: moment() }),
  /** This and the next command revoke `replaces` in the same step, which rotates a token. */
  command('join-token-put', { token: JoinToken, replaces: nullable(TokenId) }),
  command('api-token-put', { token: ApiToken, replaces: nullable(TokenId) }),
  /** Revokes a join token or an API token. */
  command('token-revoke', { id: TokenId, atMs: moment() }),
  command('audit', { entry: AuditEntry }),
  /** Creates or updates a tenant. */
  command('tenant-put', { tenant: Tenant }),
  /** `IN_USE` while the tenant has sub-tenants, tasks or runs. */
  command('tenant-delete', { name: TenantName }),
  /** Records that a majority has the key on disk. `STALE` if a member was removed since its creation (`removals`). */
  command('cluster-key-put', { id: KeyId, removals: whole() }),
  /**
   * `STALE` if the secrets are not sealed under the current key; the same applies to `run-create`. `replacesStaged`
   * needs the feature `verifiedDeploys`.
   */
  command('task-create', { task: Task, replacesStaged: Type.Optional(Type.Literal(true)) }),
  /**
   * Also deletes the task's profiles and run times. `IN_USE` while it has unfinished runs or an alias points to it.
   * Older builds reject this command as malformed, and retain the task until they are upgraded and replay their log.
   */
  command('task-delete', {
    taskId: TaskId,
    /** Later versions of the function keep their numbers. Absent in logs of older releases. */
    keepsVersions: Type.Optional(Type.Literal(true)),
    atMs: Type.Optional(moment()),
  }),
  /** The same secrets, sealed under the current key. */
  command('task-secrets', { taskId: TaskId, secrets: SealedSecrets }),
  /** Sets the concurrency limit for all versions of the task's function. Null removes it. */
  command('task-limit', { taskId: TaskId, maxRunning: nullable(MaxRunning) }),
  /**
   * The dependencies of a task, installed for one more platform. This and the next four need the feature `functions`.
   */
  command('task-environment', { taskId: TaskId, environment: BuiltEnvironment }),
  command('file-put', { file: StoredFile }),
  command('file-delete', { tenant: TenantName, sha256: Sha256 }),
  command('files-expire', { uploadedBeforeMs: moment() }),
  command('run-files-delete', { runId: RunId }),
  command('profile-put', { profile: Profile }),
  /** For a speculative attempt, `STALE` if the original run already has one or is no longer placed. */
  command('run-create', { spec: RunSpec, assignment: nullable(Assignment) }),
  command('run-assign', { runId: RunId, assignment: Assignment }),
  command('run-start', { runId: RunId, term: Term, attempt: Attempt, atMs: moment() }),
  command('run-finish', {
    runId: RunId,
    term: Term,
    attempt: Attempt,
    state: ReportedState,
    result: nullable(RunResult),
    error: nullable(sentence()),
    atMs: moment(),
    /** Present if this speculative attempt produced the result. `term` and `attempt` are then its fence. */
    rival: Type.Optional(RunId),
  }),
  /**
   * Requeues a run whose attempt was refused or lost its node, or marks it `lost` if it has no attempts left. With
   * `excused`, the node shut down gracefully and the attempt does not count. Older builds ignore that field.
   */
  command('run-requeue', {
    runId: RunId,
    attempt: Attempt,
    reason: sentence(),
    atMs: moment(),
    excused: Type.Optional(Type.Literal(true)),
    /** The node could not start the run, and is avoided for further attempts. */
    unfit: Type.Optional(Type.Literal(true)),
    /** The node died soon after the run had started there. */
    died: Type.Optional(Type.Literal(true)),
  }),
  command('run-cancel', { runId: RunId, atMs: moment() }),
  /** Records the partial result of a cancelled run. `STALE` if the run already has a result. */
  command('run-result', { runId: RunId, term: Term, attempt: Attempt, result: RunResult }),
  /**
   * Ends a queued run that can no longer start. `STALE` if it has been placed. Runs that can expire are created only
   * once every member supports this command.
   */
  command('run-expire', {
    runId: RunId,
    reason: sentence(),
    state: oneOf(['timed_out', 'cancelled']),
    atMs: moment(),
  }),
  /**
   * Deletes the finished runs that ended before `endedBeforeMs`, and the oldest ones beyond `keep`. Older builds
   * reject this command as malformed and retain the runs, so upgrade all nodes before shortening the retention.
   */
  command('runs-forget', { endedBeforeMs: moment(), keep: whole() }),
  /** Feature `runHistory`, like the next two. `STALE` if a run or segment changed after the master read it. */
  command('runs-archive', ArchiveChange.properties),
  /** Brings a copy of an archived run into memory, for runs that depend on it. */
  command('run-pin', { run: KeptRun }),
  command('runs-unpin', { runIds: listOf(RunId, MAX_SEGMENT_RUNS) }),
  /**
   * `EXISTS` if the name is taken. Older builds reject the schedule commands as malformed, so every member must
   * support them. A `run-create` with a schedule's idempotency key also settles that occurrence.
   */
  command('schedule-put', { schedule: Schedule }),
  /** `paused: false` resumes the schedule, and drops the occurrences before `atMs`. */
  command('schedule-pause', { id: ScheduleId, paused: Type.Boolean(), atMs: moment() }),
  /** Settles an occurrence without a run. `STALE` if it is already settled. */
  command('schedule-skip', { id: ScheduleId, dueAtMs: moment(), reason: sentence() }),
  command('schedule-delete', { id: ScheduleId }),
  /** `EXISTS` if the name is taken. `STALE` if the secret is not sealed under the current key. */
  command('webhook-put', { webhook: Webhook }),
  /** The same secrets, sealed under the current key. */
  command('webhook-secrets', { id: WebhookId, secrets: SealedSecrets }),
  /** Records that the run's event was delivered or, with `failure`, that delivery was abandoned. */
  command('webhook-settle', { id: WebhookId, runId: RunId, atMs: moment(), failure: nullable(sentence()) }),
  command('webhook-delete', { id: WebhookId }),
  /** Makes the model the current version, with the next number. `STALE` unless it was trained from the current one. */
  command('model-put', { model: NewModel }),
  command('model-drop', { model: DroppedModel }),
  /** Selects any known model version. Version 0 is the bundled model. */
  command('model-select', { version: whole(), atMs: Type.Optional(moment()) }),
  ...ARRAY_COMMANDS,
  ...TRIGGER_COMMANDS,
  ...ROUTE_COMMANDS,
  ...LOGIN_COMMANDS,
  ...PROJECT_COMMANDS,
  ...ALIAS_COMMANDS,
  ...LAMBDA_COMMANDS,
  ...BLOB_STORAGE_COMMANDS,
  /** Feature `instances`, like the next two. `STALE` unless it has the next generation. */
  command('instance-put', { instance: Instance, atMs: moment() }),
  command('instance-remove', { ...InstanceFence.properties, atMs: moment() }),
  /** Also charges the way-time of all allocated instances up to `atMs`. */
  command('call-usage', { usage: LoadReport.properties.usage, atMs: moment() }),
  command('call-times', { series: listOf(CallTimes, MAX_CALL_SERIES) }),
]);
export type Command = Value<typeof Command>;

/** The commands of the replicated log. The proposer supplies all timestamps, because the state machine has no clock. */

import Type from 'typebox';
import { ALIAS_COMMANDS } from './alias.ts';
import { ArchiveChange, MAX_SEGMENT_RUNS } from './archive.ts';
import { ARRAY_COMMANDS } from './array.ts';
import { ASYNC_EVENT_COMMANDS } from './async-event.ts';
import { BackupPlan } from './backup-plan.ts';
import { BLOB_STORAGE_COMMANDS } from './blob-storage.ts';
import { BlockFence, BudgetBlock, LoadReport } from './budget.ts';
import { CallTimes, MAX_CALL_SERIES } from './call-times.ts';
import { FunctionReferences } from './callers.ts';
import { CERTIFICATE_COMMANDS } from './certificate.ts';
import { DOMAIN_COMMANDS } from './domain.ts';
import { EVENT_SOURCE_COMMANDS } from './event-source.ts';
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
  variant,
  whole,
} from './fields.ts';
import { StoredFile } from './files.ts';
import { BuiltEnvironment } from './function.ts';
import { IfNewest, LAMBDA_COMMANDS } from './lambda.ts';
import { Member } from './member.ts';
import { DroppedModel, NewModel } from './model.ts';
import { MAX_OBSERVED_BATCH, Observation } from './observation.ts';
import { Architectures } from './oci-image.ts';
import { ReportedProblem } from './problem.ts';
import { PROJECT_COMMANDS } from './project.ts';
import { LOGIN_COMMANDS } from './registry-login.ts';
import { Restoration } from './restoration.ts';
import { ROUTE_COMMANDS } from './route-set.ts';
import { Assignment, KeptRun, ReportedState, RunResult, RunSpec, VersionFields } from './run.ts';
import { Schedule, ScheduleId } from './schedule.ts';
import { KeyId, SealedSecrets } from './secret.ts';
import { SecretsPut } from './secret-store.ts';
import { MaxRunning, Profile, Task } from './task.ts';
import { Tenant, TenantName } from './tenant.ts';
import { ApiToken, AuditEntry, JoinToken, TokenId } from './token.ts';
import { TRIGGER_COMMANDS } from './trigger.ts';
import { MAX_CHECKED_VOLUMES, MAX_MOUNTS, Unsaved, Volume, VolumeChange, VolumeId } from './volume.ts';
import { Webhook, WebhookId } from './webhook.ts';

export const Command = Type.Union([
  /** Adds the cluster's first member, or updates the name or addresses of an existing member. */
  variant('member-put', { member: Member }),
  /**
   * Admits a node that proved it has a join token, and counts a use of the token. Fails if the token is not valid at
   * `atMs`.
   */
  variant('member-admit', {
    member: Member,
    tokenId: TokenId,
    atMs: moment(),
    /**
     * The node's feature level, absent at level 1. Fails with `OUTDATED` if the cluster's level is higher when the
     * command is applied.
     */
    featureLevel: Type.Optional(FeatureLevel),
  }),
  /**
   * Raises the feature level. `members` lists the members known to support the new level. Fails with `STALE` if the
   * level would not rise, or if a member that is not in `members` was admitted first. A stale command has no effect on
   * any node, including nodes that cannot decode it.
   */
  variant('feature-level', {
    level: FeatureLevel,
    members: listOf(NodeId, MAX_MEMBERS),
    /**
     * Only for the step from level 4 to `runtimeRevisions`: when the last task below level 4 was created, if the
     * master knows that.
     */
    earlyUntilMs: Type.Optional(moment()),
  }),
  /** Removes a member. Also revokes the join token that the member used, so that the node cannot rejoin by itself. */
  variant('member-remove', { id: NodeId, atMs: moment() }),
  /**
   * A drained member gets no new runs and does not lead. Older builds reject this command as malformed, so an older
   * master still places runs on drained members.
   */
  variant('member-drain', { id: NodeId, drained: Type.Boolean(), atMs: moment() }),
  /**
   * Records a new master for the event stream, and changes no state. Older builds reject this command as malformed,
   * which also changes no state.
   */
  variant('master-begin', { id: NodeId, term: Term, atMs: moment() }),
  /** Both token commands also revoke the token `replaces`, so that a token can be rotated in one step. */
  variant('join-token-put', { token: JoinToken, replaces: nullable(TokenId) }),
  variant('api-token-put', { token: ApiToken, replaces: nullable(TokenId) }),
  /** Revokes a join token or an API token. */
  variant('token-revoke', { id: TokenId, atMs: moment() }),
  /** Revokes the join tokens, and makes the API tokens unconfirmed. Both need the feature `unconfirmedTokens`. */
  variant('tokens-suspend', { atMs: moment() }),
  variant('token-confirm', { id: TokenId }),
  variant('audit', { entry: AuditEntry }),
  /** Creates or updates a tenant. With `reusedTenantNames`, creation first removes all that the name held. */
  variant('tenant-put', { tenant: Tenant }),
  /** Deletes a tenant. Fails with `IN_USE` while the tenant has sub-tenants, tasks or runs. */
  variant('tenant-delete', { name: TenantName }),
  /** Makes ended entries valid again, for the tenants that have their names now. */
  variant('references-renew', { references: FunctionReferences }),
  /**
   * Records that a majority has the new cluster key on disk. `removals` is the count of member removals when the key
   * was created. Fails with `STALE` if a member has been removed since.
   */
  variant('cluster-key-put', { id: KeyId, removals: whole() }),
  /**
   * Creates a task. Like `run-create`, it fails with `STALE` if the secrets are not encrypted with the current cluster
   * key.
   */
  variant('task-create', {
    task: Task,
    replacesStaged: Type.Optional(Type.Literal(true)),
    ifNewest: IfNewest,
  }),
  /**
   * Deletes a task with its profiles and run times. Fails with `IN_USE` while the task has unfinished runs or an
   * alias. Older builds reject this command as malformed, and retain the task until they are upgraded and replay their
   * log.
   */
  variant('task-delete', {
    taskId: TaskId,
    /** If set, later versions of the function are not renumbered. Absent in logs of older releases. */
    keepsVersions: Type.Optional(Type.Literal(true)),
    atMs: Type.Optional(moment()),
  }),
  /** Replaces the task's secrets with the same values, sealed under the current cluster key. */
  variant('task-secrets', { taskId: TaskId, secrets: SealedSecrets }),
  /** Sets the concurrency limit for all versions of the task's function. Null removes the limit. */
  variant('task-limit', { taskId: TaskId, maxRunning: nullable(MaxRunning) }),
  /**
   * Records a task's dependencies as installed for another platform. This command and the next four need the feature
   * `functions`.
   */
  variant('task-environment', { taskId: TaskId, environment: BuiltEnvironment }),
  variant('file-put', { file: StoredFile }),
  variant('file-delete', { tenant: TenantName, sha256: Sha256 }),
  variant('files-expire', { uploadedBeforeMs: moment() }),
  variant('run-files-delete', { runId: RunId }),
  /** Records that the layers of these variants of a task's image are in the blob store. Needs `storedImages`. */
  variant('task-image-stored', { taskId: TaskId, architectures: Architectures }),
  variant('profile-put', { profile: Profile }),
  /**
   * Creates a run. Creating a speculative attempt fails with `STALE` if the original run is no longer placed on a
   * node, or already has a speculative attempt.
   */
  variant('run-create', { spec: RunSpec, assignment: nullable(Assignment) }),
  variant('run-assign', { runId: RunId, assignment: Assignment }),
  variant('run-start', { runId: RunId, term: Term, attempt: Attempt, atMs: moment() }),
  variant('run-finish', {
    runId: RunId,
    term: Term,
    attempt: Attempt,
    state: ReportedState,
    result: nullable(RunResult),
    error: nullable(sentence()),
    atMs: moment(),
    /**
     * The id of the speculative attempt, if that attempt produced the result. `term` and `attempt` then refer to it.
     */
    rival: Type.Optional(RunId),
  }),
  /**
   * Requeues a run whose attempt was refused or lost its node, or marks it `lost` if it has no attempts left.
   * `excused` means that the node shut down gracefully and the attempt does not count. Older builds ignore that field.
   */
  variant('run-requeue', {
    runId: RunId,
    attempt: Attempt,
    reason: sentence(),
    atMs: moment(),
    excused: Type.Optional(Type.Literal(true)),
    /** The node could not start the run, and is avoided for further attempts. */
    unfit: Type.Optional(Type.Literal(true)),
    /** The node died soon after the run started on it. */
    died: Type.Optional(Type.Literal(true)),
  }),
  variant('run-cancel', {
    runId: RunId,
    atMs: moment(),
    /** The run's version is being deleted, so its asynchronous event fails. */
    forDeletion: Type.Optional(Type.Literal(true)),
  }),
  /** Records the partial result of a cancelled run. Fails with `STALE` if the run already has a result. */
  variant('run-result', { runId: RunId, term: Term, attempt: Attempt, result: RunResult }),
  /**
   * Ends a queued run that can no longer start. Fails with `STALE` if the run has been placed. Runs that can expire
   * are created only once every member supports this command.
   */
  variant('run-expire', {
    runId: RunId,
    reason: sentence(),
    state: oneOf(['timed_out', 'cancelled', 'failed']),
    atMs: moment(),
  }),
  /** Gives a queued run to another version. Fails with `STALE` if it has been placed. */
  variant('run-move', { runId: RunId, fields: VersionFields }),
  /**
   * Deletes the finished runs that ended before `endedBeforeMs`, and then the oldest until at most `keep` remain.
   * Older builds reject this command as malformed and retain the runs, so upgrade all nodes before shortening the
   * retention.
   */
  variant('runs-forget', { endedBeforeMs: moment(), keep: whole() }),
  /**
   * Applies one change to the run archive. Fails with `STALE` if a run or archive segment changed after the master
   * read it.
   */
  variant('runs-archive', ArchiveChange.properties),
  /** Brings a copy of an archived run into memory, for runs that depend on it. */
  variant('run-pin', { run: KeptRun }),
  variant('runs-unpin', { runIds: listOf(RunId, MAX_SEGMENT_RUNS) }),
  /**
   * Fails with `EXISTS` if the name is taken. Older builds reject the schedule commands as malformed, so every member
   * must support them. A `run-create` with an occurrence's idempotency key also marks that occurrence of the schedule
   * as handled (settled).
   */
  variant('schedule-put', { schedule: Schedule }),
  /** `paused: false` resumes the schedule, and drops the occurrences before `atMs`. */
  variant('schedule-pause', { id: ScheduleId, paused: Type.Boolean(), atMs: moment() }),
  /**
   * Marks a schedule's occurrence as handled (settled) without creating a run. Fails with `STALE` if it is already
   * settled.
   */
  variant('schedule-skip', { id: ScheduleId, dueAtMs: moment(), reason: sentence() }),
  variant('schedule-delete', { id: ScheduleId }),
  /** Fails with `EXISTS` if the name is taken, and with `STALE` if the secret is not sealed under the current key. */
  variant('webhook-put', { webhook: Webhook }),
  /** Replaces the webhook's secrets with the same values, sealed under the current cluster key. */
  variant('webhook-secrets', {
    id: WebhookId,
    secrets: SealedSecrets,
    /** Replaces an address that is now among the secrets. */
    url: Type.Optional(Webhook.properties.url),
  }),
  /** Records that the run's event was delivered or, with `failure`, that delivery was abandoned. */
  variant('webhook-settle', { id: WebhookId, runId: RunId, atMs: moment(), failure: nullable(sentence()) }),
  /** A notification was delivered. A problem without causes has ended. */
  variant('webhook-notified', { id: WebhookId, atMs: moment(), problem: nullable(ReportedProblem) }),
  variant('webhook-delete', { id: WebhookId }),
  /**
   * Makes the model the current version, with the next version number. Fails with `STALE` unless the model was trained
   * from the version that is current now.
   */
  variant('model-put', { model: NewModel }),
  variant('model-drop', { model: DroppedModel }),
  /** Selects any known model version. Version 0 is the bundled model. */
  variant('model-select', { version: whole(), atMs: Type.Optional(moment()) }),
  ...ARRAY_COMMANDS,
  ...TRIGGER_COMMANDS,
  ...ROUTE_COMMANDS,
  ...LOGIN_COMMANDS,
  SecretsPut,
  ...PROJECT_COMMANDS,
  ...ALIAS_COMMANDS,
  ...LAMBDA_COMMANDS,
  ...BLOB_STORAGE_COMMANDS,
  ...DOMAIN_COMMANDS,
  ...CERTIFICATE_COMMANDS,
  ...EVENT_SOURCE_COMMANDS,
  ...ASYNC_EVENT_COMMANDS,
  /** Creates or updates a budget block. Fails with `STALE` unless `instance` has the next generation number. */
  variant('instance-put', { instance: BudgetBlock, atMs: moment() }),
  variant('instance-remove', { ...BlockFence.properties, atMs: moment() }),
  /**
   * Records the usage of direct calls. Also charges tenants for the cache ways of all allocated blocks up to
   * `atMs`.
   */
  variant('call-usage', { usage: LoadReport.properties.usage, atMs: moment() }),
  variant('observations-put', { observations: listOf(Observation, MAX_OBSERVED_BATCH) }),
  /**
   * Applies only if the row is in the state `from`, which is null for a new row. A volume that becomes ready deletes
   * its namesake, whose id must be `replaces`.
   */
  variant('volume-put', {
    ...VolumeChange.properties,
    from: nullable(Volume.properties.state),
    /** These make the same step, or nothing changes. Needs the feature `jointRestores`. */
    others: Type.Optional(listOf(VolumeChange, MAX_MOUNTS)),
  }),
  variant('volume-forget', { id: VolumeId }),
  /** Applies only if its revision is the next one. */
  variant('backup-plan-put', { plan: BackupPlan }),
  variant('restoration-put', { restoration: Restoration }),
  /** Raises the marks of volumes. */
  variant('volume-marks', {
    marks: listOf(Type.Object({ id: VolumeId, mark: moment() }), MAX_CHECKED_VOLUMES),
  }),
  /** Records whether the last backup has these volumes. Needs the feature `partialBackups`. */
  variant('volume-backups', {
    results: listOf(Type.Object({ id: VolumeId, unsaved: nullable(Unsaved) }), MAX_CHECKED_VOLUMES),
  }),
  variant('call-times', { series: listOf(CallTimes, MAX_CALL_SERIES) }),
  /** Moves the schedules, usage accounts and blocks that have advanced beyond `afterMs` back to `atMs`. */
  variant('clock-rewind', { atMs: moment(), afterMs: moment() }),
]);
export type Command = Value<typeof Command>;

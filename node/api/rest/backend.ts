/**
 * The interface between the REST server and the daemon. Each part is implemented by one file of ../service/backend/,
 * and the whole by a fake in tests. The methods of `LocalBackend` and `Principals` are called on any node. The others
 * normally run on the master.
 */

import type { Duplex, Readable } from 'node:stream';
import type { PredictedInterference } from '../../../predictor/interference.ts';
import type { MeasuredCurve, PredictorInfo } from '../../../predictor/types.ts';
import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import type { BlobStorage } from '../../../protocols/schema/blob-storage.ts';
import type { References } from '../../../protocols/schema/callers.ts';
import type { DomainGrant } from '../../../protocols/schema/domain.ts';
import type { ClusterEvent, EventFilter, EventId } from '../../../protocols/schema/event.ts';
import type { LogLevel, NodeId } from '../../../protocols/schema/fields.ts';
import type { StoredFile } from '../../../protocols/schema/files.ts';
import type { LambdaResource } from '../../../protocols/schema/lambda.ts';
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { DroppedModel, LearnedFrom, ModelVersion } from '../../../protocols/schema/model.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import type { RegistryLogin } from '../../../protocols/schema/registry-login.ts';
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { Mode, Run, RunState } from '../../../protocols/schema/run.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { AuditEntry, TokenId } from '../../../protocols/schema/token.ts';
import type {
  CacheNeed,
  ClusterView,
  ConsensusView,
  DriftView,
  WorkerCacheNeed,
} from '../../../protocols/schema/views.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { DiskStatus } from '../../base/os/disk-space.ts';
import type { UncountedInvoker } from '../../calls/entries/urls/probe.ts';
import type { Principals } from '../../calls/http/principal.ts';
import type { DirectInvocations } from '../../calls/routing/activity.ts';
import type { ArrayView } from '../../cluster/state/array-view.ts';
import type { RegistryLoginService } from '../../master/access/registry-login-service.ts';
import type { TenantSettings, TenantView } from '../../master/access/tenant-service.ts';
import type { IssuedToken, TokenView } from '../../master/access/token-service.ts';
import type { ArrayService } from '../../master/arrays/service.ts';
import type { OutletStatus } from '../../master/async-events/delivery-loop.ts';
import type { FailedEventService } from '../../master/async-events/failed-events.ts';
import type { WorkerStatus } from '../../master/budgets/workers/status.ts';
import type { CertificateView } from '../../master/certificates/schedule.ts';
import type { MigrationProgress } from '../../master/files/blob-migration.ts';
import type { AliasService, AliasView } from '../../master/functions/alias-service.ts';
import type { DeletedTask } from '../../master/functions/delete-task.ts';
import type { DomainService } from '../../master/functions/domain-service.ts';
import type { DomainView } from '../../master/functions/domain-targets.ts';
import type { EphemeralWarning } from '../../master/functions/ephemeral-advice.ts';
import type { FailedDeploy } from '../../master/functions/failed-deploys.ts';
import type { FunctionResources } from '../../master/functions/function-resources.ts';
import type { RouteService } from '../../master/functions/route-service.ts';
import type { LambdaService } from '../../master/lambda/service.ts';
import type { Master } from '../../master/master.ts';
import type { Recommendation } from '../../master/profiling/recommendation.ts';
import type { Functions } from '../../master/projects/deploy-services.ts';
import type { ProjectView } from '../../master/projects/types.ts';
import type {
  AuditEvent,
  BenchmarkRequest,
  ExplainRequest,
  RunRequest,
  ScheduleRequest,
  SubmitRequest,
  TokenRequest,
  Upload,
  WebhookRequest,
} from '../../master/requests.ts';
import type { WaitReason } from '../../master/runs/scheduling-loop.ts';
import type { SlowdownEstimate } from '../../master/sizing/slowdown-estimate.ts';
import type { TrainingView } from '../../master/sizing/trainer.ts';
import type { WayPlan } from '../../master/sizing/way-planner.ts';
import type { SourceService, SourceView } from '../../master/sources/service.ts';
import type { TriggerRequest, TriggerView } from '../../master/triggers/queue/service.ts';
import type { ScheduleView } from '../../master/triggers/schedule-service.ts';
import type { WebhookView } from '../../master/triggers/webhook-service.ts';
import type { VolumeCondition } from '../../master/volumes/volume-health.ts';
import type { Cursor } from './schemas/pages.ts';

/** The node that serves requests which need the master. */
export type Authority =
  | { readonly kind: 'self' }
  /** `open` returns a byte stream to the master's internal HTTP server. */
  | { readonly kind: 'other'; readonly master: NodeId; readonly open: () => Promise<Duplex> }
  | { readonly kind: 'none'; readonly reason: string; readonly retryAfterSeconds: number };

export interface TaskView {
  readonly task: Task;
  readonly profiles: readonly Profile[];
  /** How the task's recent runs deviate from the task's benchmark profiles. Null while the runs match the profiles. */
  readonly drift: DriftView | null;
  /** The function's configuration from the Lambda API. */
  readonly lambdaResource?: LambdaResource;
}

/** A run and, if it has finished, its output. */
export interface RunView {
  readonly run: Run;
  readonly stdout: Uint8Array | null;
  readonly stderr: Uint8Array | null;
  /** Why the run is waiting. Null if the run is not waiting, or if this node does not know. @default null */
  readonly waits?: WaitReason | null;
  /**
   * The estimated slowdown of the run from sharing the cache. Null if there is no estimate, or if this node does not
   * have it. @default null
   */
  readonly receipt?: SlowdownEstimate | null;
  /** The name of the run's function, or null if the function was deleted. @default null */
  readonly functionName?: string | null;
  /** The name of the schedule that created the run, while that schedule exists. */
  readonly schedule?: string | undefined;
  /** The handler's return value as JSON text. Null if a value exists but no reachable node has it. */
  readonly value?: string | Buffer | null | undefined;
  /** The function's `sizeFrom` setting. */
  readonly sizeFrom?: string | undefined;
}

export interface RunPage {
  /** The number of archived runs that the text search did not read. */
  readonly unsearched?: number;
  /** Newest first. */
  readonly runs: readonly Pick<RunView, 'run' | 'functionName' | 'schedule'>[];
  /** The number of matching runs on all pages. */
  readonly total: number;
  /** The `after` cursor for the next page, or null on the last page. */
  readonly next: Cursor | null;
}

export interface RunFilter {
  /** Only runs of any version of this function. */
  readonly function?: QualifiedName;
  /** Only failed events. `function` then also matches the events of deleted versions. */
  readonly isFailedEvent?: true;
  /** Words that a run must match; see `textMatcher`. */
  readonly search?: string;
  readonly state: RunState | null;
  readonly taskId: string | null;
  /** Only runs of this tenant and its sub-tenants. Null means all tenants. */
  readonly within: string | null;
  /** The maximum number of runs to return, newest first. */
  readonly limit: number;
  /** Only runs after this cursor. Null starts at the newest run. */
  readonly after: Cursor | null;
}

export interface PredictorView {
  /** The model that the master uses. */
  readonly info: PredictorInfo;
  readonly generosity: number;
  /** The model version that every node should use. Version 0 is the bundled model. */
  readonly current: number;
  /** Oldest first. */
  readonly versions: readonly ModelVersion[];
  readonly dropped: readonly DroppedModel[];
  readonly nodes: readonly {
    readonly member: Member;
    readonly alive: boolean;
    /**
     * The model version that the member uses. Null if the member uses no model weights or has not reported its status
     * yet.
     */
    readonly version: number | null;
  }[];
  readonly training: TrainingView;
}

/** How many cache ways a run would get now, and why. */
export interface Explanation extends Omit<WayPlan, 'evidence' | 'sensitive' | 'yields'> {
  readonly task: Task;
  readonly inputSize: number;
  readonly curves: readonly MeasuredCurve[];
  readonly drift: DriftView | null;
  readonly interference: PredictedInterference;
  readonly cacheNeed: CacheNeed;
  readonly workers: readonly WorkerCacheNeed[];
  readonly recommendation: Recommendation;
}

/** Cluster events, as far as this node has applied the log. */
export interface EventFeed {
  /** This node has produced all events up to this id. */
  readonly last: EventId;
  /**
   * Returns the events that follow the id `after`, oldest first, and the last id that was read. If some of those
   * events have been discarded, the first returned event is `events-missed`.
   */
  read(
    after: EventId,
    filter: EventFilter,
  ): { readonly events: readonly ClusterEvent[]; readonly upTo: EventId };
  /** Calls `listener` when there may be more to read. */
  onEvents(listener: () => void): Cancel;
}

/** A run was placed on a node or has finished. */
export type RunProgress =
  | {
      readonly type: 'placed';
      readonly purpose: Run['spec']['purpose'];
      /**
       * Time from the run's acceptance to its placement. Null if the run was placed before, or waited for another run.
       */
      readonly waitSeconds: number | null;
    }
  | {
      readonly type: 'ended';
      readonly purpose: Run['spec']['purpose'];
      readonly state: RunState;
      /** Wall time of the program alone. Null if the run has no result. */
      readonly seconds: number | null;
      /** The attempt that finished the run. Null if no speculative second attempt was started. */
      readonly wonBy: 'first' | 'second' | null;
    };

export interface BlobStorageView {
  readonly storage: BlobStorage;
  /** The progress of the blob migration. Null unless a migration is under way and this node is the master. */
  readonly migration: MigrationProgress | null;
  readonly obstacle: string | null;
  readonly members: readonly {
    readonly name: string;
    readonly voter: boolean;
    readonly setting: string | null;
  }[];
}

export interface BlobStatistics {
  /** The size of the blobs on this node's disk. Null until the blobs have been listed. */
  readonly localBytes: number | null;
  readonly evictions: number;
  /** Whether the cluster's object storage bucket is reachable. Null if the cluster uses no bucket. */
  readonly isStoreUp: boolean | null;
  readonly counters: {
    readonly operations: ReadonlyMap<string, Readonly<Record<'ok' | 'failed', number>>>;
    readonly bytes: Readonly<Record<'uploaded' | 'downloaded', number>>;
  };
}

export interface LocalHealth {
  readonly id: NodeId;
  readonly name: string;
  readonly version: string;
  readonly consensus: ConsensusView;
  /** Counts of Raft frames that this node dropped, by sender and reason. */
  readonly objections: readonly {
    readonly peer: NodeId;
    readonly objection: string;
    readonly count: number;
  }[];
  readonly enforcement: string;
  readonly uptimeSeconds: number;
  /** The version of the model weights in use, or null if there are none. */
  readonly modelVersion: number | null;
  /** Instructions for the operator if this node was removed from its cluster, otherwise null. */
  readonly removed: string | null;
  /** Why the node should get no more traffic: it is draining, stalled or stopping. Null in normal operation. */
  readonly leaving: string | null;
  readonly troubles: readonly Problem[];
  readonly limits?: LimitStatus | null;
  /** Disk space status. Null until it has been measured. */
  readonly room: DiskStatus | null;
  /** The number of programs that this node has started, counted separately for cold starts and warm starts. */
  readonly starts: Readonly<Record<'cold' | 'warm', number>>;
}

export interface RestBackend
  extends LocalBackend,
    FunctionsBackend,
    RunsBackend,
    TriggersBackend,
    AccessBackend,
    ClusterBackend,
    PredictorBackend {}

export interface LocalBackend {
  authority(): Authority;
  /** Calls `listener` whenever `authority()` may have changed. */
  onAuthority(listener: () => void): Cancel;
  /**
   * Confirms that this node is still the master, because another master may have been elected unnoticed. If the result
   * is true, reads from the local state are up to date.
   */
  leads(): Promise<boolean>;
  /** An upper bound on how far the local state lags behind the committed log. Null if unknown. */
  staleMs(): number | null;
  readonly events: EventFeed;
  readonly invoker: DirectInvocations & UncountedInvoker;
  /** This node's own state for /healthz; needs no master. */
  localHealth(): LocalHealth;
}

export interface FunctionsBackend {
  createTask(upload: Upload): Promise<Answer<Task>>;
  deploy: Functions['deploy'];
  deployProject: Functions['deployProject'];
  deleteProject: Functions['deleteProject'];
  projects(): readonly ProjectView[];
  execCommand: Functions['exec'];
  planDeployment: Functions['service']['plan'];
  ephemeralFiles(task: Task): Promise<Answer<readonly EphemeralWarning[]>>;
  /** The failed deployments of all tenants, newest first. */
  failedDeploys(): Promise<Answer<readonly FailedDeploy[]>>;
  tasks(): readonly Task[];
  task(id: string): TaskView | null;
  /**
   * Resolves NAME, NAME@VERSION or NAME@ALIAS to a function version. An alias resolves to its main version, not its
   * canary.
   */
  functionNamed(name: QualifiedName): Answer<TaskView>;
  processTypes(): Answer<readonly WorkerStatus[]>;
  /** See `BudgetService.placement`. */
  placementOf(taskId: string): string | null;
  functionResources(name: QualifiedName): Answer<FunctionResources>;
  /** Resolves once all reachable nodes have applied the deletion. */
  deleteFunction(name: QualifiedName): Promise<Answer<FunctionResources>>;
  /** The ended entries of a function, named as by `callerOf`. Reads this node's own copy of the state. */
  endedReferences(caller: string): References;
  /** See `hasEventSender`. Reads this node's own copy of the state. */
  hasEventSender(name: QualifiedName): boolean;
  /** The aliases of one function, or of all functions if `of` is omitted. */
  aliases(of?: QualifiedName): readonly AliasView[];
  /** Applies a change to aliases. Resolves once all reachable nodes route calls by the changed aliases. */
  changeAliases<T>(
    change: (service: Pick<AliasService, 'put' | 'delete'>) => Promise<Answer<T>>,
  ): Promise<Answer<T>>;
  /** Sets the concurrency limit of the task's function. Null removes the limit. */
  limitTask(id: string, maxRunning: number | null): Promise<Answer<void>>;
  /** Deletes a task. A task with unfinished runs is refused, unless `force` is set, which cancels those runs first. */
  deleteTask(id: string, force: boolean): Promise<Answer<DeletedTask>>;
  /** Returns the function or alias whose URL has this host name label. Reads this node's own copy of the state. */
  configuredUrl(label: QualifiedName): LambdaResource | undefined;
  /** Runs a Lambda management operation. Resolves once all reachable nodes have applied any change that `work` made. */
  manageLambda<T>(work: (service: LambdaService) => Promise<Answer<T>>): Promise<Answer<T>>;
  routeSets(): readonly RouteSet[];
  /** Looks up a route set in this node's own copy of the state. */
  routeSet(name: QualifiedName): RouteSet | undefined;
  /** Applies a change to route sets. On success, resolves once all reachable nodes have applied the change. */
  changeRoutes<T>(change: (service: RouteService) => Promise<Answer<T>>): Promise<Answer<T>>;
  domains(): { readonly domains: readonly DomainView[]; readonly grants: readonly DomainGrant[] };
  /** Empty except on the master. */
  certificates(): readonly CertificateView[];
  /** Looks up a custom domain by its normalised name, in this node's own copy of the state. */
  domain(name: string): DomainView | undefined;
  /** Empty except on the master. */
  volumeConditions(): readonly VolumeCondition[];
  withVolumes<T>(
    use: (services: Pick<Master, 'volumes' | 'volumeTransfers'>) => Promise<Answer<T>>,
  ): Promise<Answer<T>>;
  withBackups<T>(
    use: (services: Pick<Master, 'backups' | 'restores'>) => Promise<Answer<T>>,
  ): Promise<Answer<T>>;
  /** Null on other nodes than the master, and if no backups are set up. */
  backupHealth(): { readonly plan: BackupPlan; readonly warning: string | null } | null;
  /** Applies a change to domains or grants. On success, resolves once all reachable nodes have applied the change. */
  changeDomains<T>(change: (service: DomainService) => Promise<Answer<T>>): Promise<Answer<T>>;
  registryLogins(): readonly RegistryLogin[];
  changeLogins<T>(change: (service: RegistryLoginService) => Promise<Answer<T>>): Promise<Answer<T>>;
}

export interface RunsBackend {
  /** Calls `listener` whenever a run is placed or finishes while this node is the master. */
  onRunProgress(listener: (progress: RunProgress) => void): Cancel;
  /** The queue time of the oldest run that is eligible to start, or 0 if there is none. */
  longestWaitSeconds(): number;
  files(): readonly StoredFile[];
  uploadFile(tenant: string, content: AsyncIterable<Uint8Array>): Promise<Answer<StoredFile>>;
  deleteFile(tenant: string, sha256: string): Promise<Answer<void>>;
  deleteOutputs(runId: string): Promise<Answer<void>>;
  /** Opens a blob for reading. The caller must already have checked that the request may read this blob. */
  openBlob(sha256: string, tenant: string): Promise<Answer<Readable>>;
  /**
   * Waits at most `waitMs` for the run to finish. A result without a `view` means that nothing was run. `signal`
   * aborts when the client disconnects; the run continues.
   */
  run(
    request: RunRequest,
    signal: AbortSignal,
    waitMs: number | null,
  ): Promise<Answer<{ readonly mode: 'INOP' } | { readonly mode: Mode; readonly view: RunView }>>;
  /** Submits a run, and returns as soon as the run is accepted. */
  submit(request: SubmitRequest): Promise<Answer<Run>>;
  /** Waits at most `waitMs` for a run to finish and returns its state at that time. */
  awaitRun(id: string, waitMs: number | null, signal: AbortSignal): Promise<Answer<RunView>>;
  runs(filter: RunFilter): Promise<RunPage>;
  /** The finished runs that are still in memory, in the order in which they finished. */
  finishedRuns(): Iterable<Run>;
  knownRun(id: string): Promise<Run | null>;
  /** Returns the tenant of a run whose record has expired, or null if no run with this id is known to have expired. */
  expiredIn(id: string): string | null;
  runView(id: string): Promise<RunView | null>;
  /**
   * Returns what a run has written to one stream so far. With `follow`, the output continues until the run has
   * finished.
   */
  output(
    id: string,
    stream: 'stdout' | 'stderr',
    options: { readonly follow: boolean; readonly signal: AbortSignal },
  ): Promise<Answer<Readable>>;
  cancelRun(id: string): Promise<Answer<Run>>;
  withFailedEvents<T>(work: (service: FailedEventService) => Promise<Answer<T>>): Promise<Answer<T>>;
  /** Both are empty unless this node is the master. */
  asyncEvents(): {
    readonly failed: Iterable<QualifiedName & { readonly count: number }>;
    readonly outlets: readonly OutletStatus[];
  };
  readonly arrays: { get(id: string): ArrayView | undefined; all(): readonly ArrayView[] };
  changeArrays<T>(change: (service: ArrayService) => Promise<Answer<T>>): Promise<Answer<T>>;
}

export interface TriggersBackend {
  /** Returns all schedules, oldest first. */
  schedules(): readonly ScheduleView[];
  scheduleNamed(name: QualifiedName): Answer<ScheduleView>;
  /** Creates a schedule. A repeated request returns the existing schedule. `by` names the caller. */
  createSchedule(request: ScheduleRequest, by: string): Promise<Answer<ScheduleView>>;
  pauseSchedule(name: QualifiedName, paused: boolean): Promise<Answer<ScheduleView>>;
  deleteSchedule(name: QualifiedName): Promise<Answer<ScheduleView>>;
  /** Returns all webhooks, oldest first. */
  webhooks(): readonly WebhookView[];
  /** Creates a webhook. `by` names the caller. */
  createWebhook(request: WebhookRequest, by: string): Promise<Answer<WebhookView>>;
  deleteWebhook(name: QualifiedName): Promise<Answer<WebhookView>>;
  eventSources(): readonly SourceView[];
  changeSources<T>(
    change: (service: Pick<SourceService, 'put' | 'pause' | 'remove'>) => Promise<Answer<T>>,
  ): Promise<Answer<T>>;
  triggers(): readonly TriggerView[];
  createTrigger(request: TriggerRequest): Promise<Answer<TriggerView>>;
  deleteTrigger(name: QualifiedName): Promise<Answer<TriggerView>>;
}

export interface AccessBackend extends Principals {
  /** Returns all tokens, newest first. */
  tokens(): readonly TokenView[];
  /** Creates a token. `by` names the caller. */
  createToken(request: TokenRequest, by: string): Promise<Answer<IssuedToken>>;
  rotateToken(id: TokenId, by: string): Promise<Answer<IssuedToken>>;
  confirmToken(id: TokenId): Promise<Answer<TokenView>>;
  revokeToken(id: TokenId): Promise<Answer<TokenView>>;
  /** Records an action in the audit trail before it is executed. */
  record(event: AuditEvent): Promise<Answer<void>>;
  /** Returns the audit entries since `sinceMs`, or all entries if it is null. Newest first. */
  auditTrail(sinceMs: number | null): readonly AuditEntry[];
  /** Returns all tenants, sorted by name. */
  tenants(): readonly TenantView[];
  putTenant(name: string, wanted: TenantSettings): Promise<Answer<TenantView>>;
  /** Says what these network rules give away. */
  ruleWarnings(tenant: string, rules: readonly string[]): Promise<string[]>;
  deleteTenant(name: string): Promise<Answer<void>>;
}

export interface ClusterBackend {
  addWorker(host: string): Promise<Answer<Member>>;
  removeWorker(id: string): Promise<Answer<{ readonly revokedTokens: readonly TokenId[] }>>;
  drainWorker(id: string, drained: boolean): Promise<Answer<void>>;
  /** Sets a node's log level until its next restart. */
  setLogLevel(id: string, level: LogLevel): Promise<Answer<void>>;
  /** Starts a leadership transfer to a voter, or to any voter if `to` is null. Returns the chosen member. */
  transferMaster(to: NodeId | null): Promise<Answer<Member>>;
  /** @param tenant the tenant that the caller's token is bound to, which hides other tenants' warnings and runs */
  cluster(tenant?: string | null): ClusterView;
  /** The list behind the cluster's health, with tentative problems and remarks. */
  allProblems(): readonly Problem[];
  /** The problems that a webhook would hear of. Empty on other nodes than the master. */
  problems(): readonly Problem[];
  /** Searches now, and returns all problems but those of nodes. */
  searchProblems(): Promise<Answer<readonly Problem[]>>;
  /** Streams a backup of the current cluster state for `fsched restore`. A truncated stream is not a valid backup. */
  backUp(): Promise<Answer<Readable>>;
  blobStorage(): BlobStorageView;
  blobStatistics(): BlobStatistics;
}

export interface PredictorBackend {
  /** Benchmarks a task. `signal` aborts when the client disconnects, which cancels the benchmark. */
  benchmark(request: BenchmarkRequest, signal: AbortSignal): Promise<Answer<Profile>>;
  generosity(): number;
  predictor(): PredictorView;
  /** Switches to a known model version, older or newer. */
  selectModel(version: number): Promise<Answer<void>>;
  /** Starts training and returns a summary of the training data. */
  trainModel(): Promise<Answer<LearnedFrom>>;
  explain(request: ExplainRequest): Promise<Answer<Explanation>>;
}

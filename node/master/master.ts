/**
 * Builds and wires the master's services, which is why the file is long. A master exists only while this node is the
 * ready leader. It derives all its state from the replicated state and from nodes' reports, so that the next master
 * can do the same.
 */

import { generosity } from '../../predictor/choose-ways.ts';
import type { ModelHost } from '../../predictor/model-host.ts';
import type { LocalBlobStore } from '../../protocols/blob/index.ts';
import type { ControlRequest, ControlResponse } from '../../protocols/schema/messages.ts';
import { type Answer, conflict, notFound, succeed } from '../../protocols/schema/outcome.ts';
import { holdsTriggers, isRehearsal } from '../../protocols/schema/restoration.ts';
import { isTerminal, type Run } from '../../protocols/schema/run.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { TokenId } from '../../protocols/schema/token.ts';
import type { Clock, Logger, Random } from '../base/lib/ports.ts';
import type { KeyRing } from '../base/secrets/key-ring.ts';
import type { Tracing } from '../base/tracing/tracing.ts';
import type { Consensus, NodeId } from '../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../cluster/membership/node-status-cache.ts';
import type { Mesh } from '../cluster/mesh/types.ts';
import type { StateStore } from '../cluster/state/state-store.ts';
import type { ApplyResult } from '../cluster/state/types.ts';
import type { RunHistory } from '../cluster/store/history/run-history.ts';
import type { Bundles } from '../code/bundle/types.ts';
import type { Images } from '../code/images/image-store.ts';
import { ExcludedUses, type ExcludedUsesDependencies } from './access/excluded-uses.ts';
import {
  type FoundingTokenDependencies,
  type FoundingTokenOptions,
  putFoundingToken,
} from './access/founding-token.ts';
import { RegistryLoginService } from './access/registry-login-service.ts';
import { withoutSecrets } from './access/run-secrets.ts';
import { SecretService } from './access/secret-service.ts';
import { SecretStoreService } from './access/secret-store-service.ts';
import { TenantService } from './access/tenant-service.ts';
import { TokenService } from './access/token-service.ts';
import { Archiver, type ArchiverOptions } from './archive/archiver.ts';
import { ArchiveWriter } from './archive/writer.ts';
import { ArrayController } from './arrays/controller.ts';
import { ArrayService } from './arrays/service.ts';
import type { CourierDependencies } from './async-events/courier.ts';
import { type AsyncEvents, createAsyncEvents } from './async-events/index.ts';
import { BackupService, type BackupServiceDependencies } from './backups/backup-service.ts';
import { PlanStore } from './backups/plan-store.ts';
import { isSilent } from './backups/restoration.ts';
import { VolumeRestores } from './backups/volume-restores.ts';
import { BudgetService } from './budgets/budget-service.ts';
import type { LoadOptions } from './budgets/version-loader.ts';
import {
  CertificateService,
  type CertificateServiceDependencies,
} from './certificates/certificate-service.ts';
import { Autopilot, type AutopilotOptions } from './cluster/autopilot.ts';
import { ClockRepair } from './cluster/clock-repair.ts';
import { JoinHandler } from './cluster/join-handler.ts';
import { LeaderTransfer } from './cluster/leader-transfer.ts';
import type { BlobService, BlobServiceDependencies } from './files/blob-service.ts';
import { DiskShares, type DiskSharesDependencies } from './files/disk-shares.ts';
import { FileService, type FileServiceOptions } from './files/file-service.ts';
import { OutputIntake, type OutputIntakeDependencies } from './files/output-intake.ts';
import { PushShares } from './files/push-shares.ts';
import { AliasService } from './functions/alias-service.ts';
import type { BuildServiceOptions } from './functions/build-service.ts';
import { type DeletedTask, deleteTask, requireNoAlias } from './functions/delete-task.ts';
import type { ProbeStepDependencies } from './functions/deploy-probe.ts';
import { DomainService } from './functions/domain-service.ts';
import { ImageKeeper } from './functions/image-keeper.ts';
import { PublicGuard, type PublicGuardDependencies } from './functions/public-guard.ts';
import { RouteService } from './functions/route-service.ts';
import { SandboxSurvey } from './functions/sandbox-survey.ts';
import { repeatProbe } from './functions/start-status.ts';
import { TaskService } from './functions/task-service.ts';
import { LambdaService } from './lambda/service.ts';
import { resolveFunction } from './names.ts';
import { type ExplainDependencies, explain } from './problems/explain.ts';
import { ProblemFinder, type ProblemFinderDependencies } from './problems/finder.ts';
import { BackgroundProfiler, type BackgroundProfilerOptions } from './profiling/background-profiler.ts';
import { BenchmarkService } from './profiling/benchmark-service.ts';
import { createFunctions, type Functions } from './projects/deploy-services.ts';
import { StageService } from './projects/stage-service.ts';
import { type Propose, proposeTo, unavailable } from './propose.ts';
import type { AuditEvent } from './requests.ts';
import { Dispatcher, type DispatcherDependencies } from './runs/dispatcher.ts';
import { EventStore } from './runs/event-store.ts';
import { Reconciler } from './runs/reconciler.ts';
import { ReportHandler } from './runs/report-handler.ts';
import { logTail } from './runs/run-log-tail.ts';
import { qualifierOf, RunService } from './runs/run-service.ts';
import { RunTraces } from './runs/run-traces.ts';
import { SchedulingLoop, type SchedulingLoopDependencies } from './runs/scheduling-loop.ts';
import { Speculation } from './runs/speculation.ts';
import { ObservationService } from './sizing/observation-service.ts';
import { Trainer } from './sizing/trainer.ts';
import { WayPlanner } from './sizing/way-planner.ts';
import { variablesOf } from './sources/credentials.ts';
import { SourceService, type SourceServiceDependencies } from './sources/service.ts';
import { CronRunner } from './triggers/cron-runner.ts';
import { ProblemNotifier, type ProblemNotifierDependencies } from './triggers/problems/notifier.ts';
import { type TriggerDependencies, TriggerService } from './triggers/queue/service.ts';
import { ScheduleService } from './triggers/schedule-service.ts';
import { WebhookSender, type WebhookSenderDependencies } from './triggers/webhook-sender.ts';
import { WebhookService } from './triggers/webhook-service.ts';
import { volumeAttacher } from './volumes/attach.ts';
import { VolumeTransfers } from './volumes/transfers.ts';
import { VolumeService } from './volumes/volume-service.ts';

type Blobs = Pick<BlobService, 'start' | 'stop' | 'persist' | 'progress' | 'obstacle' | 'healthWarning'>;

interface Service {
  start?(): void;
  stop?(): void;
}

export interface MasterOptions
  extends FoundingTokenOptions,
    AutopilotOptions,
    ArchiverOptions,
    FileServiceOptions,
    BuildServiceOptions,
    BackgroundProfilerOptions {
  readonly queueLimit: number;
  readonly maxUploadBytes: number;
}

export interface MasterDependencies
  extends Pick<WebhookSenderDependencies, 'post' | 'eventOf'>,
    Pick<ProblemNotifierDependencies, 'problems'>,
    Pick<ProblemFinderDependencies, 'askOutcomes'>,
    Pick<ExplainDependencies, 'readLog'>,
    Pick<CertificateServiceDependencies, 'authority'>,
    Pick<TriggerDependencies, 'connectBroker' | 'readOutput'>,
    Pick<DiskSharesDependencies, 'diskStatus'>,
    Pick<CourierDependencies, 'sendToQueue'>,
    Pick<ExcludedUsesDependencies, 'permitFor' | 'lookup'>,
    Pick<SourceServiceDependencies, 'checkSource'>,
    Pick<BackupServiceDependencies, 'openState' | 'connectRepository' | 'directoryProblem' | 'clusterId'>,
    Pick<PublicGuardDependencies, 'probeDebugMode'>,
    Pick<ProbeStepDependencies, 'probe' | 'unanswered'> {
  readonly consensus: Consensus<ApplyResult>;
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly statusCache: NodeStatusCache;
  readonly mesh: Pick<Mesh, 'id' | 'call' | 'fetchBlob'>;
  readonly createBlobService: (master: Pick<BlobServiceDependencies, 'term' | 'propose'>) => Blobs;
  readonly ensureBlob: OutputIntakeDependencies['ensureBlob'];
  readonly blobStore: LocalBlobStore;
  readonly bundles: Bundles;
  readonly images: Images;
  /** The cluster keys that this node holds. */
  readonly keys: KeyRing;
  readonly host: ModelHost;
  readonly ownToken: FoundingTokenDependencies['ownToken'];
  /** Waits for a run to end. */
  readonly watch: { finished(runId: string, signal: AbortSignal): Promise<Answer<Run>> };
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class Master {
  readonly #deps: MasterDependencies;
  readonly #propose: Propose;
  readonly #publicGuard: PublicGuard;
  /** They start in this order, and stop in reverse. */
  readonly #services: readonly Service[];
  readonly #observations: ObservationService;
  readonly #reportHandler: ReportHandler;
  readonly budgets: BudgetService;
  readonly archiver: Archiver;
  readonly leaderTransfer: LeaderTransfer;
  readonly joinHandler: JoinHandler;
  readonly scheduler: SchedulingLoop;
  readonly tasks: TaskService;
  readonly aliases: AliasService;
  readonly lambda: LambdaService;
  readonly routes: RouteService;
  readonly domains: DomainService;
  readonly certificates: CertificateService;
  readonly volumes: VolumeService;
  readonly volumeTransfers: VolumeTransfers;
  readonly backups: BackupService;
  readonly restores: VolumeRestores;
  readonly logins: RegistryLoginService;
  readonly stages: StageService;
  readonly storedSecrets: SecretStoreService;
  readonly files: FileService;
  readonly blobs: Blobs;
  readonly functions: Functions;
  readonly planner: WayPlanner;
  readonly runs: RunService;
  readonly arrays: ArrayService;
  readonly benchmarks: BenchmarkService;
  readonly trainer: Trainer;
  readonly tokens: TokenService;
  readonly tenants: TenantService;
  readonly cronRunner: CronRunner;
  readonly finder: ProblemFinder;
  readonly notifier: ProblemNotifier;
  readonly schedules: ScheduleService;
  readonly webhookSender: WebhookSender;
  readonly webhooks: WebhookService;
  readonly triggers: TriggerService;
  readonly sources: SourceService;
  readonly asyncEvents: AsyncEvents;
  readonly excluded: ExcludedUses;

  constructor(options: MasterOptions, dependencies: MasterDependencies) {
    const { consensus, mesh, watch } = dependencies;
    this.#deps = dependencies;
    const load = (taskId: string, how: LoadOptions) => this.budgets.load(taskId, how);
    this.#publicGuard = new PublicGuard({
      ...dependencies,
      load,
      propose: proposeTo(consensus, dependencies),
    });
    const { propose } = this.#publicGuard;
    this.#propose = propose;
    const call = mesh.call.bind(mesh);
    const configuration = () => consensus.status().configuration;
    this.blobs = dependencies.createBlobService({ term: consensus.status().term, propose });
    const replicate = (sha256: string) => this.blobs.persist(sha256);
    const hasOtherVoters = (): boolean => configuration().voters.length > 1;
    const pushes = new PushShares(options, { ...dependencies, persist: replicate, hasOtherVoters });
    const otherVoters = () => configuration().voters.filter((id) => id !== mesh.id);
    const diskShares = new DiskShares({ ...dependencies, otherVoters });
    const shares = { replicate: pushes.replicate, diskShares };
    const writer = new ArchiveWriter({ ...dependencies, replicate, propose });
    this.archiver = new Archiver(options, { ...dependencies, writer });
    // The term is fixed at construction. If this node leads again, leftover work of this master must not use the new
    // term.
    const ownTerm = consensus.status().term;
    const term = (): number => ownTerm;
    const secretService = new SecretService({
      ...dependencies,
      self: mesh.id,
      configuration,
      term,
      call,
      propose,
    });
    const slowdowns: DispatcherDependencies['slowdowns'] = (...run) => this.planner.slowdowns(...run);
    const expected: SchedulingLoopDependencies['expected'] = (...run) => this.planner.expected(...run);
    const dispatcher = new Dispatcher({
      ...dependencies,
      propose,
      call,
      secretService,
      term,
      slowdowns,
      memoryStallShare: (...run) => expected(...run)?.waiting ?? 0,
      interference: (...run) => this.planner.interference(...run),
      observedTraffic: (...work) => this.planner.expected(...work)?.traffic,
      callCurve: (...block) => this.planner.callCurve(...block),
    });
    this.scheduler = new SchedulingLoop(options, {
      ...dependencies,
      self: mesh.id,
      dispatcher,
      propose,
      term,
      expected,
      backpressure: () => this.archiver.backpressure,
      awaitsBuild: (spec) => this.functions.awaitsBuild(spec),
    });
    this.tasks = new TaskService(options, { ...dependencies, ...shares, propose, secretService });
    this.domains = new DomainService({ ...dependencies, propose });
    this.certificates = new CertificateService({ ...dependencies, secretService, propose });
    this.routes = new RouteService({ ...dependencies, propose });
    this.aliases = new AliasService({ ...dependencies, propose, load });
    this.planner = new WayPlanner({
      ...dependencies,
      self: mesh.id,
      scheduler: this.scheduler,
      predictor: dependencies.host,
    });
    this.#observations = new ObservationService({ ...dependencies, propose });
    this.files = new FileService(options, { ...dependencies, ...shares, writer, propose });
    const events = new EventStore({
      ...dependencies,
      ...shares,
      reserve: this.files.reserve.bind(this.files),
    });
    this.runs = new RunService(options, {
      ...dependencies,
      events,
      scheduler: this.scheduler,
      planner: this.planner,
      writer,
      secretService,
    });
    const forArrays = { ...dependencies, runs: this.runs, scheduler: this.scheduler, secretService, propose };
    this.arrays = new ArrayService(forArrays);
    const forBenchmarks = {
      ...dependencies,
      domains: () => this.scheduler.domains(),
      runs: this.runs,
      finished: (runId: string, signal: AbortSignal) => watch.finished(runId, signal),
      cancel: (runId: string) => this.cancel(runId),
      predictor: dependencies.host,
      propose,
    };
    this.benchmarks = new BenchmarkService(options, forBenchmarks);
    this.storedSecrets = new SecretStoreService({ ...dependencies, secretService, propose });
    this.stages = new StageService({ ...dependencies, propose, owners: this });
    this.logins = new RegistryLoginService({ ...dependencies, secretService, propose });
    const forImages = { files: this.files, secretService, ...shares, propose };
    const imageKeeper = new ImageKeeper(options, { ...dependencies, ...forImages });
    this.sources = new SourceService({ ...dependencies, secretService, propose });
    const nodes = () =>
      [...new Set(this.scheduler.domains().map(({ node }) => node))].flatMap(
        (node) => dependencies.statusCache.get(node)?.notice ?? [],
      );
    this.volumes = new VolumeService({ ...dependencies, nodes, call, propose });
    const forVolumes = { ...dependencies, service: this.volumes };
    this.volumeTransfers = new VolumeTransfers(forVolumes);
    const plans = new PlanStore({ ...dependencies, secretService, propose });
    this.restores = new VolumeRestores({ ...dependencies, plans, nodes, transfers: this.volumeTransfers });
    const forBackups = { plans, secretService, restores: this.restores, volumes: this.volumes };
    this.backups = new BackupService({ ...dependencies, ...forBackups, propose });
    this.excluded = new ExcludedUses({
      ...dependencies,
      excepted: () =>
        this.sources
          .list()
          .flatMap(({ source: { settings }, status }) =>
            status?.excepted ? { settings, refusal: status.excepted } : [],
          ),
      variablesOf: (task, names) => variablesOf(task, names, { ...dependencies, secretService }),
    });
    this.functions = createFunctions(options, {
      excluded: this.excluded,
      ephemeral: new SandboxSurvey({ ...dependencies, nodes, call }),
      attachVolumes: volumeAttacher(forVolumes),
      publicGuard: this.#publicGuard,
      ...forBenchmarks,
      sources: this.sources,
      imageKeeper: imageKeeper,
      files: this.files,
      tasks: this.tasks,
      secretService,
      load,
      neededWays: (task) => this.planner.typicalNeed(task),
      admit: (spec) => this.scheduler.admit(spec),
      discard: (taskId) => this.deleteTask(taskId, true),
      isExecuting: (node, runId) => reconciler.isExecuting(node, runId),
    });
    this.lambda = new LambdaService({
      ...dependencies,
      propose,
      files: this.files,
      tasks: this.tasks,
      aliases: this.aliases,
      sources: this.sources,
      deploys: this.functions.service,
      deleteTask: (taskId, force) => this.deleteTask(taskId, force),
    });
    const outputs = new OutputIntake(options, { ...dependencies, ...shares, files: this.files });
    const mayMove = this.scheduler.mayMove.bind(this.scheduler);
    this.#reportHandler = new ReportHandler({
      ...dependencies,
      propose,
      replicate: pushes.replicate,
      mayMove,
      outputs,
    });
    this.budgets = new BudgetService({
      ...dependencies,
      propose,
      dispatcher,
      call,
      term,
      demands: this.scheduler.demands,
      planner: this.planner,
      onUses: (from, uses) => this.scheduler.measured.report(from, uses),
      domains: () => this.scheduler.domains(),
      specOf: (task, inputSize) => this.runs.typicalCall(task, inputSize),
      awaitsBuild: (spec) => this.functions.awaitsBuild(spec),
      probeOn: (task, node, stopped) => repeatProbe(task, node, { ...dependencies, load, stopped }),
    });
    const reconciler = new Reconciler({ ...dependencies, dispatcher, call, term });
    const { tracing } = dependencies;
    this.leaderTransfer = new LeaderTransfer(dependencies);
    this.joinHandler = new JoinHandler({ ...dependencies, propose });
    this.tokens = new TokenService({ ...dependencies, propose });
    this.tenants = new TenantService({ ...dependencies, scheduler: this.scheduler, propose });
    this.cronRunner = new CronRunner({
      ...dependencies,
      runs: this.runs,
      scheduler: this.scheduler,
      exec: async ({ functionName: name, timeLimitMs = null, ...owner }, argv, idempotencyKey) => {
        const found = resolveFunction(dependencies.stateStore, { tenant: tenantOf(owner), name });
        return found.ok
          ? this.functions.execScheduled({
              task: found.value,
              argv,
              timeLimitMs,
              idempotencyKey,
              ...(owner.untrusted && { untrusted: true }),
              ...qualifierOf(found.value, name),
            })
          : found;
      },
      propose,
    });
    this.schedules = new ScheduleService({ ...dependencies, cronRunner: this.cronRunner, propose });
    this.webhookSender = new WebhookSender({
      ...dependencies,
      eventOf: (run) => dependencies.eventOf(withoutSecrets(run, { ...dependencies, secretService })),
      secretService,
      propose,
    });
    this.finder = new ProblemFinder({ ...dependencies, scheduler: this.scheduler });
    this.notifier = new ProblemNotifier({
      ...dependencies,
      search: () => this.finder.search(),
      explain: (problem) =>
        explain(problem, {
          ...dependencies,
          secretService,
          readStderr: (run) => logTail(run, dependencies.blobStore),
        }),
      cluster: () => ({
        id: dependencies.clusterId(),
        name: dependencies.stateStore.members()[0]?.name ?? '',
      }),
      sender: this.webhookSender,
      propose,
      isSilent: () => isSilent(dependencies.stateStore, dependencies.clusterId()),
    });
    this.webhooks = new WebhookService({
      ...dependencies,
      webhookSender: this.webhookSender,
      secretService,
      propose,
    });
    this.triggers = new TriggerService({ ...dependencies, runs: this.runs, secretService, propose });
    this.asyncEvents = createAsyncEvents({
      ...dependencies,
      runs: this.runs,
      events,
      writer,
      secretService,
      propose,
    });
    this.trainer = new Trainer({}, { ...dependencies, self: mesh.id, replicate, propose });
    const unlessRehearsal = (...services: Service[]): Service[] =>
      isRehearsal(dependencies.stateStore) ? [] : services;
    this.#services = [
      ...(tracing === undefined ? [] : [new RunTraces({ ...dependencies, tracing })]),
      { start: () => this.#announce() },
      { start: () => void putFoundingToken(options, { ...dependencies, self: mesh.id, propose }) },
      this.budgets,
      this.scheduler,
      reconciler,
      new Speculation({ ...dependencies, scheduler: this.scheduler, secretService }),
      new Autopilot(options, dependencies),
      new ClockRepair({ ...dependencies, propose }),
      this.archiver,
      this.leaderTransfer,
      secretService,
      this.trainer,
      this.#observations,
      new BackgroundProfiler(options, forBenchmarks),
      ...unlessRehearsal(this.cronRunner, this.webhookSender, this.asyncEvents.deliveries),
      this.finder,
      this.notifier,
      this.webhooks,
      this.certificates,
      this.blobs,
      pushes,
      this.files,
      imageKeeper,
      this.volumes,
      this.restores,
      this.backups,
      this.#publicGuard,
      this.functions,
      this.lambda,
      new ArrayController(forArrays),
      ...unlessRehearsal(this.triggers, this.excluded, this.stages),
    ];
  }

  start(): void {
    for (const service of this.#services) service.start?.();
  }

  stop(): void {
    for (const service of this.#services.toReversed()) service.stop?.();
  }

  /** Commits an informational event about the new master. A cluster that is being founded has no change to announce. */
  #announce(): void {
    const { clock, consensus, mesh, stateStore } = this.#deps;
    if (stateStore.member(mesh.id) === undefined) return;
    const { term } = consensus.status();
    void this.#propose({ type: 'master-begin', id: mesh.id, term, atMs: clock.nowMs() });
  }

  generosity(): number {
    return generosity(this.scheduler.freeWays());
  }

  /** Handles a control request from a member, which may be this node. */
  async control(from: NodeId, request: ControlRequest): Promise<ControlResponse> {
    switch (request.type) {
      case 'admit':
      case 'admit-joiner':
        return this.joinHandler.handle(from, request);
      case 'started':
        return this.#reportHandler.started(from, request);
      case 'report':
        return this.#reportHandler.report(from, request.report);
      case 'instance-load':
      case 'instance-order':
      case 'instance-released':
      case 'instance-unfit':
      case 'instance-condition':
      case 'instance-workers':
        return this.budgets.handle(from, request);
      case 'version-reload':
        return this.budgets.reload(request.taskId);
      case 'footprint-sample':
        this.#observations.add(request);
        return { type: 'ok' };
      case 'certificates-wanted':
        if (!isRehearsal(this.#deps.stateStore)) this.certificates.want(from, request);
        return { type: 'ok' };
      case 'source-sync':
        return holdsTriggers(this.#deps.stateStore)
          ? { type: 'source-sync', orders: [] }
          : this.sources.coordinator.sync(from, request);
      case 'given-back':
        return this.#reportHandler.givenBack(from, request);
      default:
        return {
          type: 'refused',
          code: 'WRONG_NODE',
          message: `${request.type} is for the node that executes the run`,
        };
    }
  }

  /** Records an audit event. Call it before the audited action, and skip the action if recording fails. */
  async record(event: AuditEvent): Promise<Answer<void>> {
    const entry = { ...event, atMs: this.#deps.clock.nowMs() };
    const outcome = await this.#propose({ type: 'audit', entry });
    return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
  }

  /** Removes a member, and returns the join tokens that were revoked along with the member. */
  async remove(id: string): Promise<Answer<{ readonly revokedTokens: readonly TokenId[] }>> {
    const member = this.#deps.stateStore.member(id);
    if (!member) return notFound(`${id} is not a member; see /cluster/workers`);
    if (id === this.#deps.mesh.id) {
      return conflict("the master can't be removed; stop it, and remove it once another node is master");
    }
    const { tokens } = this.#deps.stateStore;
    const live = tokens.joinTokens().filter(({ revokedAtMs }) => revokedAtMs === null);
    const outcome = await this.#propose({ type: 'member-remove', id, atMs: this.#deps.clock.nowMs() });
    if (!outcome.ok) return unavailable(outcome.error);
    const revoked = live.filter((token) => tokens.join(token.id)?.revokedAtMs != null);
    return succeed({ revokedTokens: revoked.map((token) => token.id) });
  }

  /** Once this resolves, no further run is assigned to a drained node. */
  async drain(id: string, drained: boolean): Promise<Answer<void>> {
    const command = { type: 'member-drain', id, drained, atMs: this.#deps.clock.nowMs() } as const;
    // Commit the change twice. The second commit is a barrier. Any run placement that was proposed before the first
    // commit took effect precedes the second commit in the log.
    for (let round = 0; round < 2; round += 1) {
      const outcome = await this.#propose(command);
      if (!outcome.ok) return unavailable(outcome.error);
      if (!outcome.value.ok) return notFound(`${id} is not a member; see /cluster/workers`);
    }
    return succeed(undefined);
  }

  async selectModel(version: number): Promise<Answer<void>> {
    const outcome = await this.#propose({ type: 'model-select', version, atMs: this.#deps.clock.nowMs() });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(undefined);
    const known = [0, ...this.#deps.stateStore.models.versions.map((model) => model.version)];
    return notFound(
      `there is no version ${version} of the model; known: ${known.join(', ')} (0: as shipped)`,
    );
  }

  async deleteTask(id: string, force: boolean): Promise<Answer<DeletedTask>> {
    const unused = requireNoAlias(this.#deps.stateStore, id);
    if (!unused.ok) return unused;
    // An older version may serve again. A refusal must come before any run is cancelled.
    const admitted = await this.#publicGuard.admitDeletion(id);
    if (!admitted.ok) return admitted;
    if (force) await this.arrays.cancelAllOf(id);
    const cancel = (run: string) => this.cancel(run);
    const deleted = await deleteTask({ id, force }, { ...this.#deps, propose: this.#propose, cancel });
    if (deleted.ok && force) this.budgets.endCalls(id);
    return deleted;
  }

  async cancel(id: string): Promise<Answer<Run>> {
    const run = this.#deps.stateStore.run(id) ?? (await this.#deps.history.run(id));
    if (!run) return notFound(`there is no run ${id}`);
    const outcome = await this.#propose({ type: 'run-cancel', runId: id, atMs: this.#deps.clock.nowMs() });
    if (!outcome.ok) return unavailable(outcome.error);
    const after = this.#deps.stateStore.run(id) ?? run;
    if (!outcome.value.ok && isTerminal(after) && after.state !== 'cancelled') {
      return conflict(`run ${id} has already finished (${after.state})`);
    }
    return succeed(after);
  }
}

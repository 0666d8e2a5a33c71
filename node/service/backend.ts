/** The daemon as the REST room sees it: reads from the tables, writes through the master while this node is it. */

import type { Duplex, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { ModelHost } from '../../predictor/model-host.ts';
import type { BlobShelf } from '../../protocols/blob/index.ts';
import { isSuperseded } from '../../protocols/schema/lambda.ts';
import type { LimitStatus } from '../../protocols/schema/limits.ts';
import type { Member } from '../../protocols/schema/member.ts';
import type { LearnedFrom } from '../../protocols/schema/model.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../protocols/schema/outcome.ts';
import type { Mode, Output, ReturnValue, Run } from '../../protocols/schema/run.ts';
import type { Profile, Task } from '../../protocols/schema/task.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { AuditEntry } from '../../protocols/schema/token.ts';
import type { ClusterView } from '../../protocols/schema/views.ts';
import type { Consensus, NodeId } from '../consensus/types.ts';
import type { Room } from '../disk/reserve.ts';
import { expiredRun } from '../history/lookup.ts';
import type { RunHistory } from '../history/run-history.ts';
import type { DirectInvocations } from '../invoke/types.ts';
import type { Cancel, Clock } from '../lib/ports.ts';
import type { Signal } from '../lib/signal.ts';
import { viewAlias } from '../master/functions/alias-service.ts';
import type { Master } from '../master/master.ts';
import { type QualifiedName, resolveFunction, resolveSchedule } from '../master/names.ts';
import { recommend } from '../master/profiling/recommendation.ts';
import { viewProject } from '../master/projects/project-service.ts';
import type {
  BenchmarkRequest,
  ExplainRequest,
  RunRequest,
  SubmitRequest,
  Upload,
} from '../master/requests.ts';
import { taskOf } from '../master/runs/run-service.ts';
import { receiptOf } from '../master/sizing/slowdown-estimate.ts';
import { taskEvidence, viewDrift } from '../master/sizing/way-planner.ts';
import { type ScheduleView, viewSchedule } from '../master/triggers/schedule-service.ts';
import { viewWebhooks } from '../master/triggers/webhook-service.ts';
import { REMOVED } from '../membership/membership.ts';
import type { Mesh } from '../mesh/types.ts';
import type {
  Authority,
  EventFeed,
  Explanation,
  PredictorView,
  RestBackend,
  RunFilter,
  RunPage,
  RunProgress,
  RunView,
  TaskView,
} from '../rest/backend.ts';
import { failureToError } from '../rest/errors.ts';
import type { StateStore } from '../state/state-store.ts';
import { numbered } from '../state/task-versions.ts';
import type { ApplyResult } from '../state/types.ts';
import type { BlobKeeper } from '../store/blob-keeper.ts';
import { type BackupDependencies, openBackup } from './backup.ts';
import { type ClusterViewDependencies, viewCluster } from './cluster-view.ts';
import { progressOf } from './events/run-progress.ts';
import { setLogLevel } from './log-level.ts';
import { propagate } from './propagation.ts';
import { listRuns } from './run-list.ts';
import { RunOutput, readOutput } from './run-output.ts';
import type { RunWatch } from './run-watch.ts';
import type { TokenAuthenticator } from './token-auth.ts';

export interface BackendOptions {
  readonly name: string;
  readonly version: string;
}

export interface BackendDependencies extends ClusterViewDependencies, Pick<BackupDependencies, 'logger'> {
  readonly master: () => Master | null;
  /** Raised when this node has become master, or is it no longer; it may mean other things, too. */
  readonly changed: Pick<Signal, 'on'>;
  readonly consensus: Pick<
    Consensus<ApplyResult>,
    'status' | 'onChange' | 'objections' | 'confirmLeadership'
  >;
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly mesh: Pick<Mesh, 'id' | 'peers' | 'twins' | 'openHttp' | 'join' | 'call'>;
  readonly shelf: Pick<BlobShelf, 'open'>;
  readonly keeper: BlobKeeper;
  readonly watch: RunWatch;
  readonly events: EventFeed;
  readonly invoker: DirectInvocations;
  readonly host: ModelHost;
  readonly authenticator: Pick<TokenAuthenticator, 'bearer' | 'accessKey' | 'nodePrincipal'>;
  readonly isRemoved: () => boolean;
  /** For how long at most the tables have missed what was committed, ms; null: that isn't known. */
  readonly staleMs: () => number | null;
  /** Set while this node is being stopped: what that means. */
  readonly shutdown: () => string | null;
  /** What the operator of this node must mend, a clause each. */
  readonly troubles: () => readonly string[];
  readonly limits?: () => LimitStatus | null;
  /** How its disk stands; null while that isn't known. */
  readonly room: () => Room | null;
  /** Programs that it started, by whether they stood ready. */
  readonly starts: () => Readonly<Record<'cold' | 'warm', number>>;
  /** How runs of this node are held to their ways. */
  readonly enforcement: () => string;
  readonly invite: (host: string) => Promise<Answer<Member>>;
  readonly clock: Clock;
}

type RunAnswer = { readonly mode: 'INOP' } | { readonly mode: Mode; readonly view: RunView };

const NO_MASTER: ApiFailure = {
  code: 'NO_MASTER',
  message: 'this node is no longer the master; try again',
  retryAfterSeconds: 1,
};

const DRAINED = 'it is drained: it takes no runs until "fsched undrain"';

export class DaemonBackend implements RestBackend {
  readonly #options: BackendOptions;
  readonly #deps: BackendDependencies;
  readonly #output: RunOutput;
  readonly #startedAtMs: number;

  constructor(options: BackendOptions, dependencies: BackendDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
    const { history, clock, mesh } = dependencies;
    this.#output = new RunOutput({
      history,
      clock,
      consensus: dependencies.consensus,
      call: mesh.call.bind(mesh),
      read: (output) => this.#read(output),
    });
  }

  authority(): Authority {
    if (this.#deps.master()) return { kind: 'self' };
    const { leader, id } = this.#deps.consensus.status();
    if (leader === null || leader === id || this.#deps.isRemoved()) {
      return { kind: 'none', reason: this.#whyNoMaster(), retryAfterSeconds: 1 };
    }
    return { kind: 'other', master: leader, open: () => this.#openHttp(leader) };
  }

  onAuthority(listener: () => void): Cancel {
    const cancels = [this.#deps.consensus.onChange(listener), this.#deps.changed.on(listener)];
    return () => {
      for (const cancel of cancels) cancel();
    };
  }

  async leads(): Promise<boolean> {
    return (await this.#deps.consensus.confirmLeadership()).ok;
  }

  staleMs(): number | null {
    return this.#deps.master() ? 0 : this.#deps.staleMs();
  }

  #whyNoMaster(): string {
    if (this.#deps.isRemoved()) return REMOVED;
    if (this.#deps.clusterId() === null) return 'this node has not joined its cluster yet; its log says why';
    return 'the cluster has no master right now; an election is in progress, or a majority of the voters is down';
  }

  get invoker(): DirectInvocations {
    return this.#deps.invoker;
  }

  get events(): EventFeed {
    return this.#deps.events;
  }

  onRunProgress(listener: (progress: RunProgress) => void): Cancel {
    const { stateStore, master } = this.#deps;
    return stateStore.onApplied((command, result) => {
      const progress = master() && progressOf(command, result, stateStore);
      if (progress) listener(progress);
    });
  }

  longestWaitSeconds(): number {
    const { stateStore, clock } = this.#deps;
    const nowMs = clock.nowMs();
    const oldest = stateStore
      .activeRuns()
      .find(
        (run) => run.state === 'queued' && run.spec.after === undefined && (run.notBeforeMs ?? 0) <= nowMs,
      );
    return oldest ? Math.max(0, nowMs - oldest.spec.createdAtMs) / 1000 : 0;
  }

  localHealth(): ReturnType<RestBackend['localHealth']> {
    return {
      id: this.#deps.mesh.id,
      name: this.#options.name,
      version: this.#options.version,
      consensus: this.#deps.consensus.status(),
      objections: this.#deps.consensus.objections(),
      enforcement: this.#deps.enforcement(),
      modelVersion: this.#deps.host.info().version,
      removed: this.#deps.isRemoved() ? REMOVED : null,
      leaving:
        this.#deps.shutdown() ?? (this.#deps.stateStore.isDrained(this.#deps.mesh.id) ? DRAINED : null),
      troubles: this.#deps.troubles(),
      limits: this.#deps.limits?.() ?? null,
      room: this.#deps.room(),
      starts: this.#deps.starts(),
      uptimeSeconds: (this.#deps.clock.monotonicMs() - this.#startedAtMs) / 1000,
    };
  }

  bearer: RestBackend['bearer'] = (token, mayWait) => this.#deps.authenticator.bearer(token, mayWait);
  accessKey: RestBackend['accessKey'] = (id, mayWait) => this.#deps.authenticator.accessKey(id, mayWait);
  nodePrincipal: RestBackend['nodePrincipal'] = (id) => this.#deps.authenticator.nodePrincipal(id);

  async createTask(upload: Upload): Promise<Answer<Task>> {
    return this.#withMaster((master) => master.tasks.create(upload));
  }

  deploy: RestBackend['deploy'] = (...request) =>
    this.#withMaster(async (master) => {
      const outcome = await master.functions.deploy(...request);
      if (outcome.ok && 'task' in outcome.value) await propagate(this.#deps);
      return outcome;
    });

  deployProject: RestBackend['deployProject'] = (...request) =>
    this.#withMaster(async (master) => {
      const outcome = await master.functions.deployProject(...request);
      if (outcome.ok && 'project' in outcome.value) await propagate(this.#deps);
      return outcome;
    });

  deleteProject: RestBackend['deleteProject'] = (name) =>
    this.#withMaster(async (master) => {
      const outcome = await master.functions.deleteProject(name);
      if (outcome.ok) await propagate(this.#deps);
      return outcome;
    });

  projects: RestBackend['projects'] = () =>
    this.#deps.stateStore.projects.all().map((project) => viewProject(project, this.#deps.stateStore));

  planDeployment: RestBackend['planDeployment'] = (request) =>
    this.#withMaster((master) => master.functions.service.plan(request));

  changeFunctions: RestBackend['changeFunctions'] = (change) =>
    this.#withMaster(async (master) => {
      const outcome = await change(master.functions.service);
      if (outcome.ok) await propagate(this.#deps);
      return outcome;
    });

  files: RestBackend['files'] = () => this.#deps.stateStore.files.all();
  uploadFile: RestBackend['uploadFile'] = (tenant, content) =>
    this.#withMaster((master) => master.files.upload(tenant, content));
  deleteFile: RestBackend['deleteFile'] = (tenant, sha256) =>
    this.#withMaster((master) => master.files.delete(tenant, sha256));
  deleteOutputs: RestBackend['deleteOutputs'] = (runId) =>
    this.#withMaster((master) => master.files.deleteOutputs(runId));

  async openBlob(sha256: string): Promise<Answer<Readable>> {
    const blob = (await this.#deps.keeper.ensure(sha256)) ? await this.#deps.shelf.open(sha256) : null;
    return blob
      ? succeed(blob.content)
      : fail({ code: 'UNAVAILABLE', message: `no reachable node has the file ${sha256}; try again later` });
  }

  tasks(): readonly Task[] {
    return numbered(this.#deps.stateStore.tasks().filter((task) => !task.staged && !isSuperseded(task)));
  }

  task(id: string): TaskView | null {
    const task = this.#deps.stateStore.task(id);
    return task && !task.staged ? this.#viewTask(task) : null;
  }

  functionNamed(name: QualifiedName): Answer<TaskView> {
    const task = resolveFunction(this.#deps.stateStore, name);
    return task.ok ? succeed(this.#viewTask(task.value)) : task;
  }

  #viewTask(stored: Task): TaskView {
    const { stateStore, clock } = this.#deps;
    const task =
      stateStore.versionsOf(stored.name, tenantOf(stored)).find(({ id }) => id === stored.id) ?? stored;
    const { drift } = taskEvidence(stateStore, task, clock.nowMs());
    const lambdaResource = stateStore.lambdaResources.get({
      tenant: tenantOf(task),
      functionName: task.name,
      alias: null,
    });
    return { task, profiles: stateStore.profiles(task.id), drift: viewDrift(drift), lambdaResource };
  }

  aliases: RestBackend['aliases'] = (of) => {
    const { stateStore } = this.#deps;
    const aliases = of ? stateStore.aliases.ofFunction(of.name, of.tenant) : stateStore.aliases.all();
    return aliases.map((alias) => viewAlias(stateStore, alias));
  };

  changeAliases: RestBackend['changeAliases'] = (change) =>
    this.#withMaster(async (master) => {
      const outcome = await change(master.aliases);
      if (outcome.ok) await propagate(this.#deps);
      return outcome;
    });

  limitTask: RestBackend['limitTask'] = (id, maxRunning) =>
    this.#withMaster((master) => master.tasks.limit(id, maxRunning));

  deleteTask: RestBackend['deleteTask'] = (id, force) =>
    this.#withMaster(async (master) => {
      const outcome = await master.deleteTask(id, force);
      if (outcome.ok && outcome.value.task.deployment) await propagate(this.#deps);
      return outcome;
    });

  run(request: RunRequest, signal: AbortSignal, waitMs: number | null): Promise<Answer<RunAnswer>> {
    return this.#withMaster<RunAnswer>(async (master) => {
      const admitted = await master.runs.run(request);
      if (!admitted.ok) return admitted;
      if (!admitted.value) return succeed({ mode: 'INOP' } as const);
      const over = await this.#finished(admitted.value.spec.id, signal, waitMs);
      if (!over.ok) return over;
      return succeed({ mode: over.value.spec.mode, view: await this.#view(over.value) });
    });
  }

  benchmark(request: BenchmarkRequest, signal: AbortSignal): Promise<Answer<Profile>> {
    return this.#withMaster((master) => master.benchmarks.benchmark(request, signal));
  }

  submit(request: SubmitRequest): Promise<Answer<Run>> {
    return this.#withMaster((master) => master.runs.submit(request));
  }

  async awaitRun(id: string, waitMs: number | null, signal: AbortSignal): Promise<Answer<RunView>> {
    const outcome = await this.#finished(id, signal, waitMs);
    return outcome.ok ? succeed(await this.#view(outcome.value)) : outcome;
  }

  async runs(filter: RunFilter): Promise<RunPage> {
    const { runs, ...page } = await listRuns(filter, this.#deps);
    return { ...page, runs: runs.map((run) => ({ run, functionName: this.#functionOf(run) })) };
  }

  async knownRun(id: string): Promise<Run | null> {
    return (await this.#deps.history.run(id)) ?? null;
  }

  expiredIn: RestBackend['expiredIn'] = (id) => this.#deps.stateStore.archive.expiredIn(id);

  /** The watch sees only runs in memory, and a repeated request or a snapshot can lead to an archived one. */
  async #finished(id: string, signal: AbortSignal, waitMs: number | null): Promise<Answer<Run>> {
    const watched = await this.#deps.watch.finished(id, signal, waitMs);
    if (this.#deps.stateStore.run(id) || (watched.ok && watched.value.finishedAtMs !== null)) return watched;
    const found = await this.#deps.history.find(id);
    if (found.status === 'found') return succeed(found.run);
    return found.status === 'expired' ? fail(expiredRun(id)) : watched;
  }

  async runView(id: string): Promise<RunView | null> {
    const run = await this.#deps.history.run(id);
    return run ? this.#view(run) : null;
  }

  async output(
    id: string,
    stream: 'stdout' | 'stderr',
    options: { readonly follow: boolean; readonly signal: AbortSignal },
  ): Promise<Answer<Readable>> {
    return this.#output.open(id, stream, options);
  }

  cancelRun(id: string): Promise<Answer<Run>> {
    return this.#withMaster((master) => master.cancel(id));
  }

  get arrays(): RestBackend['arrays'] {
    return this.#deps.stateStore.arrays;
  }
  changeArrays: RestBackend['changeArrays'] = (change) => this.#withMaster((master) => change(master.arrays));

  schedules(): readonly ScheduleView[] {
    const { stateStore, master } = this.#deps;
    return stateStore.schedules
      .all()
      .map((state) => viewSchedule(state, stateStore, master()?.cronRunner ?? null));
  }
  scheduleNamed(name: QualifiedName): Answer<ScheduleView> {
    const { stateStore, master } = this.#deps;
    const state = resolveSchedule(stateStore, name);
    return state.ok ? succeed(viewSchedule(state.value, stateStore, master()?.cronRunner ?? null)) : state;
  }
  createSchedule: RestBackend['createSchedule'] = (request, by) =>
    this.#withMaster((master) => master.schedules.create(request, by));
  pauseSchedule: RestBackend['pauseSchedule'] = (name, paused) =>
    this.#withMaster((master) => master.schedules.pause(name, paused));
  deleteSchedule: RestBackend['deleteSchedule'] = (name) =>
    this.#withMaster((master) => master.schedules.delete(name));

  webhooks: RestBackend['webhooks'] = () =>
    viewWebhooks(this.#deps.stateStore, this.#deps.master()?.webhookSender ?? null);
  createWebhook: RestBackend['createWebhook'] = (request, by) =>
    this.#withMaster((master) => master.webhooks.create(request, by));
  deleteWebhook: RestBackend['deleteWebhook'] = (name) =>
    this.#withMaster((master) => master.webhooks.delete(name));

  configuredUrl: RestBackend['configuredUrl'] = ({ tenant, name }) =>
    this.#deps.stateStore.lambdaResources.at(tenant, name);
  manageLambda: RestBackend['manageLambda'] = (work) =>
    this.#withMaster(async (master) => {
      const before = this.#deps.stateStore.versions().tasks;
      const outcome = await work(master.lambda);
      if (this.#deps.stateStore.versions().tasks !== before) await propagate(this.#deps);
      return outcome;
    });

  routeSets: RestBackend['routeSets'] = () => this.#deps.stateStore.routeSets.all();
  routeSet: RestBackend['routeSet'] = (name) => this.#deps.stateStore.routeSets.named(name);
  changeRoutes: RestBackend['changeRoutes'] = (change) =>
    this.#withMaster(async (master) => {
      const outcome = await change(master.routes);
      if (outcome.ok) await propagate(this.#deps);
      return outcome;
    });

  registryLogins: RestBackend['registryLogins'] = () => this.#deps.stateStore.registryLogins.all();
  changeLogins: RestBackend['changeLogins'] = (change) => this.#withMaster((master) => change(master.logins));

  triggers: RestBackend['triggers'] = () =>
    this.#deps.stateStore.triggers
      .all()
      .map((trigger) => this.#deps.master()?.triggers.view(trigger) ?? { trigger, status: null });
  createTrigger: RestBackend['createTrigger'] = (request) =>
    this.#withMaster((master) => master.triggers.create(request));
  deleteTrigger: RestBackend['deleteTrigger'] = (name) =>
    this.#withMaster((master) => master.triggers.remove(name));

  addWorker(host: string): Promise<Answer<Member>> {
    return this.#withMaster(() => this.#deps.invite(host));
  }

  removeWorker: RestBackend['removeWorker'] = (id) => this.#withMaster((master) => master.remove(id));

  drainWorker: RestBackend['drainWorker'] = (id, drained) =>
    this.#withMaster((master) => master.drain(id, drained));
  setLogLevel: RestBackend['setLogLevel'] = (id, level) =>
    this.#withMaster(() => setLogLevel(id, level, this.#deps));
  transferMaster: RestBackend['transferMaster'] = (to) =>
    this.#withMaster(async (master) => master.leaderTransfer.begin(to));

  tokens: RestBackend['tokens'] = () => this.#deps.master()?.tokens.list() ?? [];
  createToken: RestBackend['createToken'] = (request, by) =>
    this.#withMaster((master) => master.tokens.create(request, by));
  rotateToken: RestBackend['rotateToken'] = (id, by) =>
    this.#withMaster((master) => master.tokens.rotate(id, by));
  revokeToken: RestBackend['revokeToken'] = (id) => this.#withMaster((master) => master.tokens.revoke(id));
  record: RestBackend['record'] = (deed) => this.#withMaster((master) => master.record(deed));

  auditTrail(sinceMs: number | null): readonly AuditEntry[] {
    const wanted = this.#deps.stateStore.audit().filter(({ atMs }) => sinceMs === null || atMs >= sinceMs);
    return wanted.reverse();
  }

  cluster(): ClusterView {
    return viewCluster(this.#deps);
  }

  backUp: RestBackend['backUp'] = () => this.#withMaster(async () => succeed(openBackup(this.#deps)));

  generosity(): number {
    return this.#deps.master()?.generosity() ?? 0;
  }

  tenants: RestBackend['tenants'] = () => this.#deps.master()?.tenants.list() ?? [];
  putTenant: RestBackend['putTenant'] = (name, wanted) =>
    this.#withMaster((master) => master.tenants.put(name, wanted));
  deleteTenant: RestBackend['deleteTenant'] = (name) =>
    this.#withMaster((master) => master.tenants.delete(name));

  predictor(): PredictorView {
    const { stateStore, host } = this.#deps;
    return {
      info: host.info(),
      generosity: this.generosity(),
      current: stateStore.models.current,
      versions: stateStore.models.versions,
      dropped: stateStore.models.dropped,
      nodes: this.cluster().members.map(({ member, alive, capacity }) => ({
        member,
        alive,
        version: capacity?.modelVersion ?? null,
      })),
      training: this.#deps.master()?.trainer.view() ?? { running: null, last: null },
    };
  }

  selectModel(version: number): Promise<Answer<void>> {
    return this.#withMaster((master) => master.selectModel(version));
  }

  trainModel(): Promise<Answer<LearnedFrom>> {
    return this.#withMaster(async (master) => master.trainer.train());
  }

  explain({ task: wanted, within, inputSize, maxSlowdown }: ExplainRequest): Promise<Answer<Explanation>> {
    return this.#withMaster<Explanation>(async (master) => {
      const found =
        'id' in wanted
          ? this.#visibleTask(wanted.id, within)
          : resolveFunction(this.#deps.stateStore, wanted);
      if (!found.ok) return found;
      const task = found.value;
      const plan = await master.planner.plan(task, { command: null, inputSize, maxSlowdown });
      const { evidence, ...rest } = plan;
      const recommendation = recommend({
        task,
        inputSize,
        maxSlowdown,
        profiles: this.#deps.stateStore.profiles(task.id),
        enforced: master.scheduler.domains().some(({ isEnforced }) => isEnforced),
        plan: (limit) => master.planner.plan(task, { command: null, inputSize, maxSlowdown: limit }),
      });
      const drift = viewDrift(evidence.drift);
      return succeed({ ...rest, task, inputSize, curves: evidence.curves, drift, recommendation });
    });
  }

  #visibleTask(taskId: string, within: string | null): Answer<Task> {
    const task = taskOf(this.#deps.stateStore, { taskId, within });
    if (task) return succeed(task);
    return fail({ code: 'NOT_FOUND', message: `there is no task ${taskId}; GET /tasks lists them` });
  }

  async #withMaster<T>(work: (master: Master) => Promise<Answer<T>>): Promise<Answer<T>> {
    const master = this.#deps.master();
    if (master === null) return fail(NO_MASTER);
    const answer = await work(master);
    // What is done stands in the log; what is refused was read from the tables.
    const isRead = !answer.ok && (answer.error.code === 'NOT_FOUND' || answer.error.code === 'CONFLICT');
    return isRead && !(await this.leads()) ? fail(NO_MASTER) : answer;
  }

  async #openHttp(leader: NodeId): Promise<Duplex> {
    const outcome = await this.#deps.mesh.openHttp(leader);
    if (outcome.ok) return outcome.value;
    throw new Error(`the master can't be reached: ${outcome.error.message}`);
  }

  async #view(run: Run): Promise<RunView> {
    const { result } = run;
    const functionName = this.#functionOf(run);
    if (!result) {
      const waits = this.#deps.master()?.scheduler.waitOf(run) ?? null;
      return { run, functionName, stdout: null, stderr: null, waits };
    }
    const [stdout, stderr] = await Promise.all([this.#read(result.stdout), this.#read(result.stderr)]);
    // Empty output would look like a valid result.
    if (stdout === null || stderr === null)
      throw failureToError({
        code: 'UNAVAILABLE',
        message: `run ${run.spec.id} has finished, but no reachable node has its output; try again later`,
      });
    const receipt = receiptOf(
      run,
      (cache) => this.#deps.master()?.planner.expectedWhereRun(run, cache)?.believed,
    );
    const sizeFrom = this.#deps.stateStore.task(run.spec.taskId)?.settings?.sizeFrom;
    const value = result.value && (await this.#readValue(result.value));
    return { run, functionName, stdout, stderr, receipt, value, sizeFrom };
  }

  async #readValue(value: ReturnValue): Promise<string | null> {
    if ('json' in value) return value.json;
    const blob = await this.openBlob(value.sha256);
    return blob.ok ? text(blob.value) : null;
  }

  #functionOf(run: Run): string | null {
    return this.#deps.stateStore.task(run.spec.taskId)?.name ?? null;
  }

  #read(output: Output): Promise<Uint8Array | null> {
    return readOutput(output, this.#deps.shelf, (sha256) => this.#deps.keeper.ensure(sha256));
  }
}

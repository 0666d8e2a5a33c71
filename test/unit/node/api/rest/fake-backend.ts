/** A fake backend for the REST tests, with in-memory state and outcomes that each test sets. */

import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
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
} from '../../../../../node/api/rest/backend.ts';
import { EventLog } from '../../../../../node/api/service/events/event-log.ts';
import type { Cancel } from '../../../../../node/base/lib/ports.ts';
import { Signal } from '../../../../../node/base/lib/signal.ts';
import type { DiskStatus } from '../../../../../node/base/os/disk-space.ts';
import type { Principal, TokenRejection } from '../../../../../node/calls/http/principal.ts';
import type { ConsensusStatus } from '../../../../../node/cluster/consensus/types.ts';
import { ArrayTable } from '../../../../../node/cluster/state/arrays.ts';
import { BucketCounters } from '../../../../../node/cluster/store/blobs/statistics.ts';
import type { TenantView } from '../../../../../node/master/access/tenant-service.ts';
import type { IssuedToken, TokenView } from '../../../../../node/master/access/token-service.ts';
import type { DeletedTask } from '../../../../../node/master/functions/delete-task.ts';
import { unknownName } from '../../../../../node/master/names.ts';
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
} from '../../../../../node/master/requests.ts';
import type { ScheduleView } from '../../../../../node/master/triggers/schedule-service.ts';
import type { WebhookView } from '../../../../../node/master/triggers/webhook-service.ts';
import { tokenId } from '../../../../../protocols/proof/token-keys.ts';
import { DEFAULT_STORAGE } from '../../../../../protocols/schema/blob-storage.ts';
import type { Member } from '../../../../../protocols/schema/member.ts';
import type { LearnedFrom } from '../../../../../protocols/schema/model.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Problem } from '../../../../../protocols/schema/problem.ts';
import type { Mode, Run } from '../../../../../protocols/schema/run.ts';
import type { Secret } from '../../../../../protocols/schema/secret.ts';
import type { Profile, Task } from '../../../../../protocols/schema/task.ts';
import type { QualifiedName, Tenant } from '../../../../../protocols/schema/tenant.ts';
import { tenantOf } from '../../../../../protocols/schema/tenant.ts';
import type { AuditEntry, Scope } from '../../../../../protocols/schema/token.ts';
import type { ClusterView, DriftView } from '../../../../../protocols/schema/views.ts';
import { apiTokenOf, joinTokenOf } from '../../../../support/builders/entities.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';
import { FakeInvoker } from './fake-invoker.ts';
import {
  aDropped,
  aMember,
  aModel,
  anExplanation,
  aProfile,
  aRun,
  aScheduleView,
  aTask,
  aWebhookView,
  NOW,
  queuedRun,
  SECRET_TOKEN,
} from './fixtures.ts';

/** Records what the backend received of an upload. */
export interface ReceivedUpload {
  readonly fileName: string;
  bytes: number;
  sha256: string | null;
  name: string | null;
  command: string | null;
  secrets: readonly Secret[];
  warm: number;
  failed: boolean;
}

const viewOf = (name: string, wanted: Pick<Tenant, 'weight' | 'limits'>): TenantView => ({
  tenant: { name, ...wanted, createdAtMs: 1 },
  running: 1,
  ways: 2,
  queued: 3,
  storedBytes: 4,
  calls: 0,
  callMs: 0,
  cpuMs: 0,
  endedRuns: 5,
  wayMs: 6000,
  wayMsToday: 7500,
});

export class FakeBackend implements RestBackend {
  deploy: RestBackend['deploy'] = async () =>
    succeed({
      task: aTask('t1'),
      isNew: true,
      build: 'none',
      commandRuns: [],
      carryOver: null,
      verification: 'loaded',
      dropped: [],
      kept: [],
      warnings: [],
    });
  planDeployment: RestBackend['planDeployment'] = async () =>
    succeed({ name: 'f', replaces: null, dropped: [], kept: [], warnings: [] });
  ephemeralFiles: RestBackend['ephemeralFiles'] = async () => succeed([]);
  processTypes: RestBackend['processTypes'] = () => succeed([]);
  failedDeploys: RestBackend['failedDeploys'] = async () => succeed([]);
  withFailedEvents: RestBackend['withFailedEvents'] = async () =>
    fail({ code: 'NOT_FOUND', message: 'no failed events' });
  asyncEvents: RestBackend['asyncEvents'] = () => ({ failed: [], outlets: [] });
  execCommand: RestBackend['execCommand'] = async () => succeed(aRun('exec'));
  files: RestBackend['files'] = () => [];
  uploadFile: RestBackend['uploadFile'] = async (tenant, content) => {
    const bytes = Buffer.concat(await Array.fromAsync(content));
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    return succeed({ tenant, sha256, size: bytes.length, uploadedAtMs: NOW });
  };
  deleteFile: RestBackend['deleteFile'] = async () => succeed(undefined);
  deleteOutputs: RestBackend['deleteOutputs'] = async () => succeed(undefined);
  openBlob: RestBackend['openBlob'] = async () => succeed(Readable.from(['abc']));
  #authority: Authority = { kind: 'self' };
  readonly #authorityChanged = new Signal();
  authorityAsked = 0;
  readonly uploads: ReceivedUpload[] = [];
  readonly runRequests: (RunRequest | BenchmarkRequest)[] = [];
  readonly submissions: SubmitRequest[] = [];
  readonly aborted: string[] = [];
  readonly stateStore = { tasks: [aTask('t1', NOW), aTask('t2', NOW + 5)], runs: new Map<string, RunView>() };
  lastFilter: RunFilter | null = null;
  uploadAnswer: ((upload: Upload) => Promise<Answer<Task>>) | null = null;
  /** Called with each run request. By default it returns a finished run. */
  onRun: (
    request: RunRequest,
    signal: AbortSignal,
    waitMs: number | null,
  ) => Promise<Answer<{ readonly mode: 'INOP' } | { readonly mode: Mode; readonly view: RunView }>> =
    async () =>
      succeed({ mode: 'BENCHMARKED', view: { run: aRun('r1'), stdout: Buffer.from('out'), stderr: null } });
  onAwait: RestBackend['awaitRun'] = async (id) =>
    succeed({ run: aRun(id), stdout: Buffer.from('out'), stderr: null });
  onOutput: RestBackend['output'] = async () => succeed(Readable.from([Buffer.from([0, 255, 10])]));
  removeAnswer: Awaited<ReturnType<RestBackend['removeWorker']>> = succeed({ revokedTokens: [] });
  addAnswer: Answer<Member> = succeed(aMember('node-b', '10.0.0.2', false).member);
  benchmarkAnswer: Answer<Profile> | null = null;
  onSubmit: (request: SubmitRequest) => Promise<Answer<Run>> = async () => succeed(queuedRun('q1'));
  drift: DriftView | null = null;
  leader: string | null = 'node-a';

  constructor() {
    this.stateStore.runs.set('r1', { run: aRun('r1'), stdout: Buffer.from('out'), stderr: null });
    this.stateStore.runs.set('q1', { run: queuedRun('q1'), stdout: null, stderr: null });
  }

  /** Produces the result of `leads`. */
  leadsNow: () => Promise<boolean> = async () => true;
  leads(): Promise<boolean> {
    return this.leadsNow();
  }

  stale: number | null = 0;
  staleMs(): number | null {
    return this.stale;
  }

  authority(): Authority {
    this.authorityAsked += 1;
    return this.#authority;
  }

  set authorityNow(authority: Authority) {
    this.#authority = authority;
    this.#authorityChanged.raise();
  }

  onAuthority(listener: () => void): Cancel {
    return this.#authorityChanged.on(listener);
  }

  consensus(): ConsensusStatus {
    return {
      id: 'node-a',
      role: this.leader === 'node-a' ? 'leader' : 'follower',
      term: 3,
      leader: this.leader,
      ready: true,
      commitIndex: 42,
      appliedIndex: 41,
      lastIndex: 43,
      configuration: { voters: ['node-a'], learners: ['node-b'] },
      vouched: [],
      progress: new Map(),
    };
  }

  /** Applying commands to this state produces events. */
  readonly log = stateWithTask();
  invoker = new FakeInvoker();
  events: EventFeed = new EventLog({ retainedEvents: 4 }, this.log);

  removed: string | null = null;
  leaving: string | null = null;
  troubles: readonly Problem[] = [];
  room: DiskStatus | null = null;

  readonly #runListeners = new Set<(progress: RunProgress) => void>();
  onRunProgress(listener: (progress: RunProgress) => void): Cancel {
    this.#runListeners.add(listener);
    return () => this.#runListeners.delete(listener);
  }
  progress(progress: RunProgress): void {
    for (const listener of this.#runListeners) listener(progress);
  }
  longestWaitSeconds = () => 42;

  localHealth() {
    return {
      id: 'node-a',
      name: 'alpha',
      version: '9.9.9',
      consensus: this.consensus(),
      objections: [{ peer: 'node-b', objection: 'second-leader' as const, count: 7, lastAtMs: 1 }],
      enforcement: 'unenforced',
      uptimeSeconds: 12.5,
      modelVersion: 3,
      removed: this.removed,
      leaving: this.leaving,
      troubles: this.troubles,
      room: this.room,
      starts: { cold: 5, warm: 2 },
    };
  }

  readonly authenticator = new Map<string, Outcome<Principal, TokenRejection>>();
  /** The scope of each member, including this node. */
  readonly scopes = new Map<string, Scope>([
    ['node-a', 'admin'],
    ['node-b', 'submit'],
  ]);

  /** Adds a valid token with this scope. */
  addToken(token: string, scope: Scope): { readonly authorization: string } {
    const principal = {
      scope,
      tokenId: tokenId(token),
      who: `bearer of ${scope}`,
      trusted: false,
      tenant: this.bound,
    };
    this.authenticator.set(token, succeed(principal));
    return { authorization: `Bearer ${token}` };
  }
  accessKey: RestBackend['accessKey'] = async () => fail('UNKNOWN_TOKEN');
  bearer: RestBackend['bearer'] = async (token) => this.authenticator.get(token) ?? fail('UNKNOWN_TOKEN');
  nodePrincipal(id: string | null) {
    const scope = this.scopes.get(id ?? 'node-a');
    return scope === undefined
      ? null
      : { scope, tokenId: null, who: `node ${id}`, trusted: id === null, tenant: null };
  }

  async createTask(upload: Upload): Promise<Answer<Task>> {
    const { fileName, content } = upload;
    const received: ReceivedUpload = {
      fileName,
      bytes: 0,
      sha256: null,
      name: null,
      command: null,
      secrets: [],
      warm: 0,
      failed: false,
    };
    this.uploads.push(received);
    if (this.uploadAnswer !== null) return this.uploadAnswer(upload);
    const hash = createHash('sha256');
    try {
      for await (const chunk of content) {
        received.bytes += (chunk as Buffer).length;
        hash.update(chunk as Buffer);
      }
    } catch {
      received.failed = true;
      return fail({ code: 'BAD_REQUEST', message: 'the upload was broken off' });
    }
    Object.assign(received, upload.fields(), { sha256: hash.digest('hex') });
    return succeed(aTask('task123'));
  }

  tasks = (): readonly Task[] => this.stateStore.tasks;
  task(id: string) {
    const task = this.stateStore.tasks.find((candidate) => candidate.id === id);
    return task === undefined ? null : { task, profiles: [aProfile(id, 1024)], drift: this.drift };
  }

  async limitTask(id: string, maxRunning: number | null): Promise<Answer<void>> {
    const at = this.stateStore.tasks.findIndex((candidate) => candidate.id === id);
    const { maxRunning: _, ...task } = this.stateStore.tasks[at] ?? aTask(id);
    this.stateStore.tasks[at] = { ...task, ...(maxRunning !== null && { maxRunning }) };
    return succeed(undefined);
  }

  async deleteTask(id: string, force: boolean): Promise<Answer<DeletedTask>> {
    const task = this.stateStore.tasks.find((candidate) => candidate.id === id);
    if (task === undefined) return fail({ code: 'NOT_FOUND', message: `there is no task "${id}"` });
    if (id === 't1' && !force) return fail({ code: 'CONFLICT', message: '1 runs of task t1 wait or run' });
    this.stateStore.tasks.splice(this.stateStore.tasks.indexOf(task), 1);
    return succeed({ task, cancelledRuns: force ? ['q1'] : [] });
  }

  async run(request: RunRequest, signal: AbortSignal, waitMs: number | null) {
    this.runRequests.push(request);
    signal.addEventListener('abort', () => this.aborted.push('run'));
    return this.onRun(request, signal, waitMs);
  }

  async benchmark(request: BenchmarkRequest): Promise<Answer<Profile>> {
    this.runRequests.push(request);
    return this.benchmarkAnswer ?? succeed(aProfile(request.taskId, request.inputSize ?? 0));
  }

  async submit(request: SubmitRequest): Promise<Answer<Run>> {
    this.submissions.push(request);
    return this.onSubmit(request);
  }

  awaitRun: RestBackend['awaitRun'] = (id, waitMs, signal) => this.onAwait(id, waitMs, signal);

  async runs(filter: RunFilter): Promise<RunPage> {
    this.lastFilter = filter;
    const runs = [...this.stateStore.runs.values()];
    return { runs, total: runs.length, next: { id: 'q1', createdAtMs: NOW } };
  }

  expiredIn: RestBackend['expiredIn'] = () => null;

  async knownRun(id: string): Promise<Run | null> {
    return this.stateStore.runs.get(id)?.run ?? null;
  }

  /** The tenant that all tokens are restricted to, if any. */
  bound: string | null = null;
  readonly put = new Map<string, Pick<Tenant, 'weight' | 'limits'>>();
  tenants: RestBackend['tenants'] = () => [...this.put].map(([name, wanted]) => viewOf(name, wanted));
  putTenant: RestBackend['putTenant'] = async (name, wanted) => {
    this.put.set(name, wanted);
    return succeed(viewOf(name, wanted));
  };
  ruleWarnings: RestBackend['ruleWarnings'] = async () => [];
  deleteTenant: RestBackend['deleteTenant'] = async (name) =>
    this.put.delete(name)
      ? succeed(undefined)
      : fail({ code: 'NOT_FOUND', message: `there is no tenant ${name}` });

  async runView(id: string): Promise<RunView | null> {
    return this.stateStore.runs.get(id) ?? null;
  }

  output: RestBackend['output'] = async (id, stream, options) => {
    if (!this.stateStore.runs.has(id)) return fail({ code: 'NOT_FOUND', message: `there is no run "${id}"` });
    options.signal.addEventListener('abort', () => this.aborted.push('output'));
    return this.onOutput(id, stream, options);
  };

  configuredUrl: RestBackend['configuredUrl'] = () => undefined;
  manageLambda: RestBackend['manageLambda'] = async () =>
    fail({ code: 'CONFLICT', message: "Lambda's management API needs feature level 4" });
  endedReferences: RestBackend['endedReferences'] = () => ({ callers: [], calls: [] });
  hasEventSender: RestBackend['hasEventSender'] = () => false;
  aliases: RestBackend['aliases'] = () => [];
  changeAliases: RestBackend['changeAliases'] = async () =>
    fail({ code: 'CONFLICT', message: 'aliases need feature level 4' });

  readonly arrays = new ArrayTable();
  changeArrays: RestBackend['changeArrays'] = async () =>
    fail({ code: 'CONFLICT', message: 'arrays need feature level 2' });

  async cancelRun(id: string): Promise<Answer<Run>> {
    const view = this.stateStore.runs.get(id);
    if (view === undefined) return fail({ code: 'NOT_FOUND', message: `there is no run "${id}"` });
    if (view.run.state !== 'queued') return fail({ code: 'CONFLICT', message: 'The run has already ended.' });
    const run = aRun(id, { ...view.run, state: 'cancelled' });
    this.stateStore.runs.set(id, { ...view, run });
    return succeed(run);
  }

  functionNamed(wanted: QualifiedName): ReturnType<RestBackend['functionNamed']> {
    const task = this.tasks()
      .filter((each) => tenantOf(each) === wanted.tenant)
      .sort((a, b) => b.createdAtMs - a.createdAtMs)
      .find(({ name, version = 1 }) => [name, `${name}@${version}`].includes(wanted.name));
    const view = task && this.task(task.id);
    return view ? succeed(view) : unknownName('function', wanted);
  }

  placementOf: RestBackend['placementOf'] = () => null;
  functionResources: RestBackend['functionResources'] = (wanted) => {
    const found = this.functionNamed(wanted);
    if (!found.ok) return found;
    const none = { aliases: [], workers: 0, unfinishedRuns: 0, schedules: [], triggers: [], domains: [] };
    return succeed({
      ...wanted,
      versions: [1],
      ...none,
      namedBy: { routeSets: [], functions: [], projects: [] },
    });
  };
  deleteFunction: RestBackend['deleteFunction'] = async (wanted) => this.functionResources(wanted);
  finishedRuns: RestBackend['finishedRuns'] = () => [];

  readonly scheduleRequests: (ScheduleRequest & { readonly by: string })[] = [];
  schedules = (): readonly ScheduleView[] => [aScheduleView];
  async createSchedule(request: ScheduleRequest, by: string): Promise<Answer<ScheduleView>> {
    this.scheduleRequests.push({ ...request, by });
    return succeed(aScheduleView);
  }
  async pauseSchedule(name: QualifiedName, paused: boolean): Promise<Answer<ScheduleView>> {
    const known = await this.deleteSchedule(name);
    return known.ok ? succeed({ ...known.value, paused, nextAtMs: null }) : known;
  }
  async deleteSchedule(name: QualifiedName): Promise<Answer<ScheduleView>> {
    return this.scheduleNamed(name);
  }
  scheduleNamed({ name, tenant }: QualifiedName): Answer<ScheduleView> {
    if (name === aScheduleView.schedule.name && tenant === tenantOf(aScheduleView.schedule))
      return succeed(aScheduleView);
    return unknownName('schedule', { name, tenant });
  }

  projects = () => [];
  deployProject = async (): Promise<Answer<never>> => fail({ code: 'NOT_FOUND', message: 'no upload' });
  deleteProject = async (): Promise<Answer<never>> => fail({ code: 'NOT_FOUND', message: 'no project' });
  registryLogins = () => [];
  changeLogins = async (): Promise<Answer<never>> => fail({ code: 'NOT_FOUND', message: 'no tenant' });
  domains: RestBackend['domains'] = () => ({ domains: [], grants: [] });
  certificates: RestBackend['certificates'] = () => [];
  domain: RestBackend['domain'] = () => undefined;
  withBackups: RestBackend['withBackups'] = async () => fail({ code: 'NOT_FOUND', message: 'no backups' });
  problems: RestBackend['problems'] = () => [];
  allProblems: RestBackend['allProblems'] = () => [];
  searchProblems: RestBackend['searchProblems'] = async () => succeed(this.allProblems());
  backupHealth: RestBackend['backupHealth'] = () => null;
  volumeConditions: RestBackend['volumeConditions'] = () => [];
  withVolumes: RestBackend['withVolumes'] = async () => fail({ code: 'NOT_FOUND', message: 'no volume' });
  changeDomains: RestBackend['changeDomains'] = async () => fail({ code: 'NOT_FOUND', message: 'no domain' });
  routeSets: RestBackend['routeSets'] = () => [];
  routeSet: RestBackend['routeSet'] = () => undefined;
  changeRoutes = async (): Promise<Answer<never>> => fail({ code: 'NOT_FOUND', message: 'no function' });

  eventSources: RestBackend['eventSources'] = () => [];
  changeSources: RestBackend['changeSources'] = async () => fail({ code: 'NOT_FOUND', message: 'no source' });
  triggers: RestBackend['triggers'] = () => [];
  createTrigger = async (): Promise<Answer<never>> => fail({ code: 'UNPROCESSABLE', message: 'no broker' });
  deleteTrigger = async (): Promise<Answer<never>> => fail({ code: 'NOT_FOUND', message: 'no trigger' });

  readonly webhookRequests: (WebhookRequest & { readonly by: string })[] = [];
  webhooks = (): readonly WebhookView[] => [aWebhookView];
  async createWebhook(request: WebhookRequest, by: string): Promise<Answer<WebhookView>> {
    this.webhookRequests.push({ ...request, by });
    return succeed(aWebhookView);
  }
  async deleteWebhook({ name }: QualifiedName): Promise<Answer<WebhookView>> {
    if (name === aWebhookView.webhook.name) return succeed(aWebhookView);
    return fail({ code: 'NOT_FOUND', message: `there is no webhook "${name}"` });
  }

  addWorker = async (): Promise<Answer<Member>> => this.addAnswer;
  removeWorker = async () => this.removeAnswer;
  readonly drains: [string, boolean][] = [];
  drainWorker: RestBackend['drainWorker'] = async (id, drained) => {
    this.drains.push([id, drained]);
    return id.startsWith('node-')
      ? succeed(undefined)
      : fail({ code: 'NOT_FOUND', message: `${id} is no member` });
  };
  readonly logLevels: [string, string][] = [];
  setLogLevel: RestBackend['setLogLevel'] = async (id, level) => {
    this.logLevels.push([id, level]);
    return id.startsWith('node-')
      ? succeed(undefined)
      : fail({ code: 'NOT_FOUND', message: `${id} is no member` });
  };
  transferMaster: RestBackend['transferMaster'] = async (to) =>
    to === 'node-a'
      ? fail({ code: 'CONFLICT', message: 'node-a is master already' })
      : succeed(aMember(to ?? 'node-b', '10.0.0.2', true).member);

  readonly known: TokenView[] = [
    { kind: 'api', state: 'active', token: apiTokenOf('a token of a person', { createdAtMs: NOW }) },
    { kind: 'join', state: 'expired', token: joinTokenOf('a token to join by', { createdAtMs: NOW }) },
  ];
  readonly tokenRequests: (TokenRequest & { readonly by: string })[] = [];
  tokens = () => this.known;
  async createToken(request: TokenRequest, by: string): Promise<Answer<IssuedToken>> {
    this.tokenRequests.push({ ...request, by });
    const known = this.known.find(({ kind }) => kind === request.kind) as TokenView;
    return succeed({ ...known, text: SECRET_TOKEN });
  }
  async rotateToken(id: string): Promise<Answer<IssuedToken>> {
    const known = await this.revokeToken(id);
    return known.ok ? succeed({ ...known.value, text: SECRET_TOKEN }) : known;
  }
  confirmToken(id: string): Promise<Answer<TokenView>> {
    return this.revokeToken(id);
  }
  async revokeToken(id: string): Promise<Answer<TokenView>> {
    const known = this.known.find(({ token }) => token.id === id);
    return known ? succeed(known) : fail({ code: 'NOT_FOUND', message: `there is no token ${id}` });
  }
  readonly auditEvents: AuditEvent[] = [];
  recordAnswer: Answer<void> = succeed(undefined);
  async record(event: AuditEvent): Promise<Answer<void>> {
    if (this.recordAnswer.ok) this.auditEvents.push(event);
    return this.recordAnswer;
  }
  lastAuditSinceMs: number | null = null;
  auditTrail(sinceMs: number | null): readonly AuditEntry[] {
    this.lastAuditSinceMs = sinceMs;
    return this.auditEvents.toReversed().map((event) => ({ ...event, atMs: NOW }));
  }

  cluster(): ClusterView {
    return {
      clusterId: 'c0ffee',
      consensus: this.consensus(),
      members: [aMember('node-a', '10.0.0.1', true), aMember('node-b', '10.0.0.2', false)],
      versions: { members: 2, tasks: 1, profiles: 1, runs: 4, models: 3, observations: 5 },
      queued: 1,
      running: 2,
      health: { state: 'degraded', reasons: ['node-b is away: start it'] },
    };
  }

  blobStorage = () => ({ storage: DEFAULT_STORAGE, migration: null, obstacle: null, members: [] });
  blobStatistics = () => ({ localBytes: 0, evictions: 0, isStoreUp: null, counters: new BucketCounters() });

  backUp: RestBackend['backUp'] = async () =>
    succeed(Readable.from([Buffer.from('a back'), Buffer.from('up')]));

  generosity = () => -0.1;
  selected: number[] = [];
  selectAnswer: Answer<void> = succeed(undefined);
  trainAnswer: Answer<LearnedFrom> = succeed({ tasks: 4, points: 30 });
  readonly explainRequests: ExplainRequest[] = [];
  explainAnswer: Answer<Explanation> = succeed(anExplanation);

  predictor(): PredictorView {
    return {
      info: { name: 'fake', version: 3, sha256: 'c'.repeat(64), description: 'A fake.' },
      generosity: -0.1,
      current: 3,
      versions: [aModel],
      dropped: [aDropped],
      nodes: this.cluster().members.map(({ member, alive, capacity }) => ({
        member,
        alive,
        version: capacity?.modelVersion ?? null,
      })),
      training: { running: { sinceMs: NOW, learned: { tasks: 4, points: 30 } }, last: 'it was dropped' },
    };
  }

  async selectModel(version: number): Promise<Answer<void>> {
    this.selected.push(version);
    return this.selectAnswer;
  }

  trainModel = async (): Promise<Answer<LearnedFrom>> => this.trainAnswer;

  async explain(request: ExplainRequest): Promise<Answer<Explanation>> {
    this.explainRequests.push(request);
    return this.explainAnswer;
  }
}

/**
 * Everything that one node does for direct invocations: it routes calls, hosts instances and records their activity.
 */

import { type BudgetBlock, type CallUsage, fenceOf } from '../../../protocols/schema/budget.ts';
import { CLIENT_CLOSED, isStrangersStatus } from '../../../protocols/schema/call-outcomes.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { lacksWebProcess } from '../../../protocols/schema/function.ts';
import type { Call, CallResult, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { PreloadRequest } from '../../../protocols/schema/preload.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { type Tracing, tracedCall } from '../../base/tracing/tracing.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import { changesFunctions } from '../../cluster/state/references.ts';
import { versionsInRelease } from '../../cluster/state/release-commands.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { findUsed } from '../../cluster/state/stored-secrets.ts';
import { isOpen } from '../host/budget.ts';
import { FunctionHost, type HostDependencies, type HostedProcesses } from '../host/host.ts';
import type { CallMaster } from '../host/placed-site.ts';
import type { SiteSet } from '../host/site-set.ts';
import type { RoutedCall } from '../host/types.ts';
import { withWait } from '../queue/call-queue.ts';
import { ClusterActivity, type DirectInvocations } from './activity.ts';
import { type CallHistory, CallStats } from './call-stats.ts';
import { GatewayCalls } from './gateway-calls.ts';
import { HostedWork } from './hosted-work.ts';
import { Lease, type LeaseDependencies, type LeaseOptions, NEWS_WAIT_MS, POLL_MS } from './lease.ts';
import { answerProbe, type LinkWatchOptions, PROBE_TASK } from './link-watch.ts';
import { type ActivityRequest, answerActivity, type NodeActivityDependencies } from './node-activity.ts';
import type { Destination } from './node-links.ts';
import { OutcomeLog } from './outcome-log.ts';
import { policyOf, TICK_MS } from './policy.ts';
import { RefusalLog } from './refusal-log.ts';
import { Relays } from './relays.ts';
import { onlyWorkers, Resolver } from './resolver.ts';
import { Router, type RouterDependencies } from './router.ts';
import type { DroppedLogs, FinishedCall, Refusal, RequestBatch, ResolvedTask } from './types.ts';
import { UsableBlocks, type UsableBlocksDependencies } from './usable-blocks.ts';
import { WorkerReporter } from './worker-reporter.ts';

const PRELOAD = { waitMs: 1_000, pollMs: 5 };

export interface InvocationsDependencies
  extends Pick<RouterDependencies, 'sizeOf'>,
    LeaseDependencies,
    LinkWatchOptions,
    Pick<UsableBlocksDependencies, 'statusCache' | 'localStarts'> {
  readonly stateStore: StateStore;
  readonly mesh: Pick<Mesh, 'id' | 'call' | 'invoke'>;
  readonly sites: HostDependencies['sites'] & Pick<SiteSet, 'takeUses' | 'takeCharges' | 'holdAwake'>;
  readonly callGateway: HostDependencies['callGateway'];
  /** Sends a call to any gateway of this node. */
  readonly handOver: (taskId: string, call: Call) => Promise<CallResult>;
  /** The number of CPUs on which this node runs handlers. */
  readonly cpus: number;
  /** The stored logs and statistics of calls. Absent in unit tests. */
  readonly history?: CallHistory;
  /** Called for each version whose processes have worked in a period. */
  readonly onUse?: (taskId: string) => void;
  /** Absent in unit tests. */
  readonly usage?: NodeActivityDependencies['usage'] & {
    takeCharges(): CallUsage[];
    disown(tenant: string): void;
  };
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Changes {
  /** The function versions whose routes are affected, or undefined for all. */
  taskIds: Set<string> | undefined;
  isLocal: boolean;
}

export class Invocations implements DirectInvocations {
  readonly activity: ClusterActivity;
  readonly outcomes: OutcomeLog;
  readonly lease: Lease;
  readonly gateways: GatewayCalls;
  readonly callMaster: CallMaster;
  readonly #deps: InvocationsDependencies;
  readonly #blocks: UsableBlocks;
  readonly #host: FunctionHost;
  readonly #workers: WorkerReporter;
  readonly #work: HostedWork;
  readonly #router: Router;
  readonly #stats: CallStats;
  readonly #refusals = new RefusalLog();
  /** Kept apart from the refusals, so that strangers cannot push a handler's failures out of the log. */
  readonly #failedResponses = new RefusalLog();
  readonly #neutralResponses = new RefusalLog();
  readonly #listeners = new Set<(call: FinishedCall) => void>();
  readonly #resolver: Resolver;
  readonly #peers: Relays;
  #stops: Cancel[] = [];
  /** What the log entries since the last update have changed. Null if no update is due. */
  #changed: Changes | null = null;

  constructor(options: LeaseOptions, dependencies: InvocationsDependencies) {
    const { stateStore, mesh, leader } = dependencies;
    this.#deps = dependencies;
    const callMaster: CallMaster = async (request) => {
      const master = leader();
      const answer = master === null ? null : await mesh.call(master, request);
      return answer?.ok ? answer.value : null;
    };
    this.callMaster = callMaster;
    const common = { ...dependencies, self: mesh.id, callMaster };
    this.activity = new ClusterActivity(dependencies);
    this.outcomes = new OutcomeLog(dependencies);
    this.lease = new Lease(options, dependencies);
    this.#blocks = new UsableBlocks({
      ...common,
      lease: this.lease,
      onChange: (taskId) => {
        this.#host.follow(new Set([taskId]));
        this.gateways.follow([taskId]);
      },
    });
    this.#resolver = new Resolver(dependencies);
    this.#peers = new Relays(dependencies);
    this.#stats = dependencies.history?.recent ?? new CallStats();
    this.#host = new FunctionHost({
      ...common,
      records: () => this.#workers.withDismissals(this.#blocks.hosted()),
      localDispatch: (block) => this.#blocks.localDispatch(block),
      onUnfit: (block, reason) => {
        if (block.processType === undefined) this.#blocks.noteUnfit(block.spec.taskId, reason);
        this.#followSoon(block);
        void callMaster({ type: 'instance-unfit', ...fenceOf(block), reason });
      },
      describe: (taskId) => {
        const task = stateStore.task(taskId);
        const measured = stateStore.profiles(taskId).map(({ measuredAtMs }) => measuredAtMs);
        if (task === undefined) return undefined;
        const weights = stateStore.tenants.weightsOf(tenantOf(task));
        const stores = findUsed(stateStore, task).map(({ store }) => `${store.tenant} ${store.revision}`);
        const revision = [
          task,
          measured.join(),
          weights.join(),
          stores.join(),
          stateStore.observations.of(taskId),
        ];
        const rules = { ...policyOf(stateStore, task), isDrained: stateStore.isDrained(mesh.id) };
        return { task, rules, revision };
      },
      // Until calls show another input size, the master assumes 0 too.
      modeOf: (taskId) => {
        const sizes = stateStore.profiles(taskId).map(({ inputSize }) => inputSize);
        return sizes.length === 0 ? 'INOP' : sizes.includes(0) ? 'BENCHMARKED' : 'ASSISTED';
      },
      reportCondition: async (taskId, condition) => {
        if (condition.state === 'load-failed' && this.#blocks.noteLoadFailure(taskId, condition.reason)) {
          this.#followSoon();
          return true;
        }
        return (await callMaster({ type: 'instance-condition', taskId, ...condition }))?.type === 'ok';
      },
      logWriterFor: (task) => dependencies.history?.writerFor(task) ?? (() => {}),
    });
    this.#workers = new WorkerReporter({
      ...common,
      stateOf: (block) => this.#host.workerState(block),
      cpuMsOf: (block) => this.#host.readWorkerCpuMs(block),
      onDismissal: () => this.#followSoon(),
    });
    this.#work = new HostedWork({
      ...common,
      countLoaded: (taskId) => this.#host.countLoaded(taskId),
      waysOf: (taskId) => this.#host.waysOf(taskId),
      concurrencyOf: (taskId) => {
        const task = stateStore.task(taskId);
        return task === undefined ? 1 : policyOf(stateStore, task).concurrency;
      },
    });
    this.#router = new Router({
      ...common,
      hostedWork: this.#work,
      blocksOf: (taskId) => this.#blocks.ofTask(taskId),
      send: (host, taskId, call) => this.#send(host, taskId, call),
    });
    this.gateways = new GatewayCalls({
      ...common,
      lease: this.lease,
      blocks: this.#blocks,
      host: this.#host,
      work: this.#work,
      router: this.#router,
      record: (call) => this.#record(call),
    });
  }

  get hosted(): HostedProcesses {
    return this.#host;
  }

  get callCpus(): number {
    return this.#work.mean;
  }

  get provisionalBlocks(): readonly BudgetBlock[] {
    return this.#blocks.provisional;
  }

  /** The nodes that do not respond to calls over the mesh. */
  get unresponsive(): NodeId[] {
    return this.#peers.unresponsive;
  }

  get droppedLogs(): DroppedLogs | undefined {
    return this.#deps.history?.dropped;
  }

  start(): void {
    const { stateStore, sites, clock } = this.#deps;
    const followFunctions = (): void => {
      this.#resolver.clear();
      sites.holdAwake(versionsInRelease(stateStore.tasks()));
    };
    this.#stops = [
      stateStore.onApplied((command, result) => {
        if (command.type === 'tenant-delete' && result.ok) this.#deps.usage?.disown(command.name);
        if (changesFunctions(command.type)) followFunctions();
        if (command.type === 'task-delete' && !stateStore.task(command.taskId))
          this.outcomes.forget(command.taskId);
        if (command.type === 'run-finish') this.outcomes.recordRun(stateStore.run(command.runId));
        if (command.type === 'instance-put') this.#followSoon(command.instance);
        else if (/^(instance|task|tenant|secrets|profile|observations|feature)-/.test(command.type))
          this.#followSoon();
      }),
      stateStore.onReplaced(() => {
        followFunctions();
        this.#followSoon();
      }),
      this.#workers.start(),
      clock.every(TICK_MS, () => {
        this.lease.review();
        this.#blocks.review();
        this.gateways.review();
        this.#router.refuseQueued((taskId) => this.#blocks.obstacle(taskId));
        this.#host.review(stateStore.changes + Number(this.lease.wasCurrent));
        const uses = sites.takeUses();
        for (const { taskId } of uses) this.#deps.onUse?.(taskId);
        this.#work.tick(uses);
        const cpuTime = this.#deps.usage?.takeCharges() ?? [];
        this.#router.tick(uses, [...sites.takeCharges(), ...cpuTime]);
      }),
    ];
  }

  /** Resolves when the master has moved this node's functions away, or if there is no master to do so. */
  async awaitMoves(signal: AbortSignal): Promise<void> {
    const { stateStore, mesh, clock, leader } = this.#deps;
    const takesCalls = (block: BudgetBlock): boolean => isOpen(block) && block.processType === undefined;
    const mustWait = (): boolean => leader() !== null && stateStore.blocks.onNode(mesh.id).some(takesCalls);
    while (!signal.aborted && mustWait()) await pause(clock, POLL_MS, signal);
  }

  /** Resolves when the calls in progress have finished, and routers no longer send calls to this node. */
  async drain(signal: AbortSignal): Promise<void> {
    const { stateStore, mesh, clock, leader } = this.#deps;
    this.gateways.drain();
    this.#host.leave();
    const untilMs = clock.monotonicMs() + NEWS_WAIT_MS;
    const isListed = (): boolean =>
      leader() !== null && clock.monotonicMs() < untilMs && stateStore.blocks.onNode(mesh.id).length > 0;
    while (!signal.aborted && (this.#host.isBusy || isListed())) await pause(clock, POLL_MS, signal);
    // Clients may keep this node busy forever, so wait only for the calls that are already in progress.
    const earlier = this.#router.inProgress();
    while (!signal.aborted && (earlier() || this.gateways.isSending)) await pause(clock, POLL_MS, signal);
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#router.refuseQueued(() => ({
      code: 'UNAVAILABLE',
      message: 'this node is stopping; use another node',
    }));
    await this.#host.stop();
  }

  async resolve(reference: string, tenant: string): Promise<Answer<ResolvedTask>> {
    const confirmed = this.lease.holds('calls') ? null : await this.lease.confirm('calls');
    return confirmed?.ok === false ? confirmed : this.#resolver.resolve(reference, tenant);
  }

  /** Finds the version that a gateway has drawn. */
  resolveId(taskId: string, tenant: string): Answer<ResolvedTask> {
    const refusal = this.lease.refusal('calls');
    return refusal === null ? this.#resolver.resolveId(taskId, tenant) : fail(refusal);
  }

  /** Routes a call as it is. Its gateway has already applied `callFor`. */
  async invoke(task: Task, call: RoutedCall, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>> {
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    if (lacksWebProcess(task)) return fail(onlyWorkers(task));
    const answer = await this.invokeUncounted(task, call, isAbandoned);
    if (!answer.ok && (answer.error.code === 'NOT_FOUND' || 'successor' in answer.error)) return answer;
    const { holder } = call;
    if (answer.ok && holder)
      void holder.latencyMs.then((latencyMs) =>
        this.#record({ task, answer: succeed(withWait(answer.value, holder.waitedMs)), latencyMs }),
      );
    else this.#record({ task, answer, latencyMs: clock.monotonicMs() - startedMs });
    return answer;
  }

  /** Like `invoke`, but leaves the call out of the function's statistics. With `node`, only that node is tried, once. */
  invokeUncounted(
    task: Task,
    call: RoutedCall,
    isAbandoned?: () => boolean,
    node?: NodeId,
  ): Promise<Answer<ExecutedCall>> {
    if (node !== undefined)
      return this.#send(
        { node, timeLimitMs: this.#blocks.ofTask(task.id).at(-1)?.spec.timeLimitMs ?? 0 },
        task.id,
        call,
      ).then((result) =>
        result.type === 'not-started'
          ? fail({ code: 'UNAVAILABLE', message: result.message })
          : succeed(result),
      );
    const obstacle = this.#blocks.obstacle(task.id);
    return obstacle === null ? this.#router.invoke(task, call, isAbandoned) : Promise.resolve(fail(obstacle));
  }

  recordRefusal(refusal: Refusal, status: number, count: number): void {
    const { reference, tenant, cause, outcome } = refusal;
    const task = this.#resolver.resolve(reference, tenant);
    if (!task.ok) return;
    this.outcomes.recordResponse(task.value, refusal, status, count);
    const lastAtMs = this.#deps.clock.nowMs();
    const isNeutral = outcome === 'value' ? isStrangersStatus(status) : refusal.isVoid;
    if (outcome !== undefined && isNeutral && status !== CLIENT_CLOSED)
      this.#neutralResponses.record(task.value.id, { cause: outcome, status: 400, count, lastAtMs }, tenant);
    // The statistics count a call that fails as an error.
    if (outcome !== undefined && (outcome !== 'value' || status < 500)) return;
    const log = outcome === 'value' ? this.#failedResponses : this.#refusals;
    log.record(task.value.id, { cause, status, count, lastAtMs }, tenant);
  }

  recordRequests(batch: RequestBatch): void {
    const task = this.#resolver.resolve(batch.reference, batch.tenant);
    if (task.ok) this.#deps.history?.recordRequests(task.value, batch);
  }

  onCall(listener: (call: FinishedCall) => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Serves a call from any router on this node. A call from the mesh or from the daemon goes to a gateway first. */
  async serve(taskId: string, call: RoutedCall): Promise<CallResult> {
    if (taskId === PROBE_TASK) return answerProbe(call);
    if (call.relay !== undefined) return this.#peers.passOn(call.relay, taskId, call);
    return call.holder ? this.#execute(taskId, call) : this.#deps.handOver(taskId, call);
  }

  /** Executes a call that a gateway of this node has passed on with its payload. */
  servePassed(taskId: string, { relay, ...call }: Call): Promise<CallResult> {
    return relay === undefined ? this.#execute(taskId, call) : this.#peers.call(relay, taskId, call);
  }

  /** The result carries this node's load. */
  async #execute(taskId: string, call: RoutedCall): Promise<CallResult> {
    const name = this.#deps.stateStore.task(taskId)?.name ?? taskId;
    this.#work.begin(taskId);
    const result = await tracedCall(this.#deps, name, call, (child) => this.#host.call(taskId, child));
    const load = this.#work.end(taskId);
    return result.type === 'not-started' ? result : { ...result, load };
  }

  /** Loads a version that the cluster state assigns to this node or is about to assign. */
  async preload(request: PreloadRequest): Promise<ControlResponse> {
    const { clock } = this.#deps;
    const askedAtMs = clock.monotonicMs();
    for (;;) {
      const status = this.#host.preload(request, askedAtMs - request.elapsedMs);
      if (
        status.state === 'loaded' ||
        status.state === 'failed' ||
        clock.monotonicMs() - askedAtMs >= PRELOAD.waitMs
      )
        return { type: 'version-load', ...status };
      await pause(clock, PRELOAD.pollMs);
    }
  }

  /** Answers a request for this node's logs, statistics or processes. `activity` combines the answers of all nodes. */
  report(request: ActivityRequest): Promise<ControlResponse> {
    return answerActivity(request, {
      ...this.#deps,
      stats: this.#stats,
      refusals: this.#refusals,
      failedResponses: this.#failedResponses,
      neutralResponses: this.#neutralResponses,
      outcomes: this.outcomes,
      hosted: this.#host,
    });
  }

  #record(finished: FinishedCall): void {
    const nowMs = this.#deps.clock.nowMs();
    // Record the call in the history before updating the statistics. The history may find that the statistics under
    // this function name belong to a deleted function.
    this.#deps.history?.record(finished, nowMs);
    // A call that outlives its version must not count for a later function or tenant with the same name.
    if (this.#deps.stateStore.task(finished.task.id) !== undefined) {
      this.#stats.record(finished, nowMs);
      this.outcomes.recordCall(finished);
    }
    for (const listener of this.#listeners) listener(finished);
  }

  async #send(host: Destination, taskId: string, call: RoutedCall): Promise<CallResult> {
    const isLocal = host.node === this.#deps.mesh.id;
    const result = await (isLocal ? this.serve(taskId, call) : this.#peers.call(host, taskId, call));
    this.#blocks.noteResult(host.node, taskId, result);
    return result;
  }

  /**
   * Schedules an update from the cluster state, so that one update covers a whole batch of log entries.
   * @param block the only record that has changed; by default, anything may have
   */
  #followSoon(block?: BudgetBlock): void {
    if (this.#changed === null) {
      const changed: Changes = { taskIds: new Set(), isLocal: false };
      this.#changed = changed;
      queueMicrotask(() => {
        this.#changed = null;
        this.#blocks.review();
        if (changed.isLocal) this.#host.follow(changed.taskIds);
        this.#router.follow(changed.taskIds);
        this.gateways.follow(changed.taskIds);
      });
    }
    if (block === undefined) this.#changed.taskIds = undefined;
    else this.#changed.taskIds?.add(block.spec.taskId);
    this.#changed.isLocal ||= block === undefined || block.assignment.node === this.#deps.mesh.id;
  }
}

/**
 * A large cluster in virtual time. These parts are production code: the master's scheduler (queue, shares, limits and
 * placement), dispatch, reconciliation, report handling, the cluster state, gossip and its cache, the choice of ways,
 * and each node's way allocator.
 *
 * The rest is simplified. Commands commit immediately, the network models only unreachable nodes, spare ways are not
 * allocated, and all curves are known without a model.
 */

import { Gossiper } from '../../../../node/api/service/status/gossiper.ts';
import { emptyStatus } from '../../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../../node/cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../../../node/cluster/mesh/types.ts';
import { StateStore } from '../../../../node/cluster/state/state-store.ts';
import { Dispatcher } from '../../../../node/master/runs/dispatcher.ts';
import { Reconciler } from '../../../../node/master/runs/reconciler.ts';
import { ReportHandler } from '../../../../node/master/runs/report-handler.ts';
import { SchedulingLoop } from '../../../../node/master/runs/scheduling-loop.ts';
import { ClusterCapacity } from '../../../../node/master/scheduler/capacity/cluster-capacity.ts';
import { chooseWays, DEFAULT_MAX_SLOWDOWN, generosity } from '../../../../predictor/choose-ways.ts';
import { gainsFromCache } from '../../../../predictor/sensitivity.ts';
import type { AttemptReport, Dispatch } from '../../../../protocols/schema/attempt.ts';
import { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import type { Member } from '../../../../protocols/schema/member.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { isTerminal, type Run, type RunSpec } from '../../../../protocols/schema/run.ts';
import { NO_LIMITS, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { encode } from '../../../../protocols/wire/codec.ts';
import { memberOf, resultOf, specOf } from '../../../support/builders/entities.ts';
import { emptySecretService } from '../../../support/empty-secret-service.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import type { VirtualClock } from '../../../support/virtual-clock.ts';
import type { Prng } from '../prng.ts';
import { Machine, type MachineOptions, WAYS } from './machine.ts';

const TERM = 1;
const TIME_LIMIT_MS = 3_600_000;
/** The time until a connection to a dead node is refused. */
const REFUSAL_MS = 3;
/** One gossiped capacity notice in this many is encoded, to estimate the gossip volume. */
const SIZE_SAMPLE_INTERVAL = 16;
/**
 * A run that is longer than this gets spare cache ways from its node, so the planner adds no extra ways for the
 * generosity setting (`way-planner.ts`).
 */
const LONG_MS = 2_000;

/** The slowdown for each number of cache ways, relative to the whole cache. */
export type Slowdowns = readonly number[];

export interface Work {
  readonly taskId: string;
  readonly tenant: string;
  /** The duration with the whole cache. */
  readonly lengthMs: number;
  readonly slowdown: Slowdowns;
}

export interface ClusterOptions {
  readonly machines: readonly MachineOptions[];
  readonly tasks: readonly string[];
  readonly tenants: readonly string[];
  readonly queueLimit: number;
}

export interface ClusterDependencies {
  readonly clock: VirtualClock;
  readonly random: Prng;
  /** Called when an accepted run finishes. */
  readonly onFinished: (run: Run, work: Work) => void;
}

/** Bypasses the limit of 4,096 members, so that the scheduler can be tested with more. */
class WideStateStore extends StateStore {
  readonly #all = new Map<string, Member>();
  #list: readonly Member[] = [];

  admit(members: readonly Member[]): void {
    for (const member of members) this.#all.set(member.id, member);
    this.#list = [...this.#all.values()];
  }

  override members(): readonly Member[] {
    return this.#list;
  }

  override member(id: string): Member | undefined {
    return this.#all.get(id);
  }
}

export class Cluster {
  readonly machines: ReadonlyMap<string, Machine>;
  readonly scheduler: SchedulingLoop;
  readonly gossip = { messages: 0, bytes: 0 };
  readonly #options: ClusterOptions;
  readonly #deps: ClusterDependencies;
  readonly #stateStore = new WideStateStore();
  readonly #reconciler: Reconciler;
  readonly #reportHandler: ReportHandler;
  readonly #statusCache: NodeStatusCache;
  readonly #capacity: ClusterCapacity;
  readonly #gossipers = new Map<string, Gossiper>();
  /** The work of unfinished runs, by run id. */
  readonly #work = new Map<string, Work>();
  #applied = 0;
  #made = 0;

  constructor(options: ClusterOptions, dependencies: ClusterDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    const { clock, random } = dependencies;
    const stateStore = this.#stateStore;
    const logger = silentLogger;
    const term = () => TERM;
    this.#statusCache = new NodeStatusCache({ clock, logger });
    this.machines = new Map(options.machines.map((each) => [each.id, this.#machine(each)]));
    const [self = ''] = this.machines.keys();
    const propose = async (command: Command) => succeed(this.#commit(command));
    const common = {
      stateStore,
      statusCache: this.#statusCache,
      clock,
      logger,
      term,
      propose,
      call: this.#call,
    };
    const dispatcher = new Dispatcher({
      ...common,
      secretService: emptySecretService,
      slowdowns: () => null,
      memoryStallShare: () => 0,
    });
    this.scheduler = new SchedulingLoop(options, {
      ...common,
      self,
      dispatcher,
      consensus: { status: () => emptyStatus(self) },
      expected: () => null,
      random: { next: random.next, id: () => '' },
    });
    this.#reconciler = new Reconciler({ ...common, dispatcher });
    this.#reportHandler = new ReportHandler({
      outputs: { take: async () => succeed(null) },
      ...common,
      blobStore: {
        open: async () => null,
        ingest: async () => fail({ code: 'DISK', message: 'nothing is large here' }),
      },
      replicate: async () => succeed(undefined),
      mayMove: (run, from) => this.scheduler.mayMove(run, from),
    });
    this.#capacity = new ClusterCapacity({ self, clock, domains: () => this.scheduler.domains() });
  }

  start(): void {
    const { tasks, tenants } = this.#options;
    this.#stateStore.admit([...this.machines.keys()].map((id) => memberOf(id)));
    for (const name of tenants)
      this.#commit({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
    for (const id of tasks) this.#commit({ type: 'task-create', task: taskOf(id) });
    this.#stateStore.onApplied((command) => {
      const run = 'runId' in command ? this.#stateStore.run(command.runId) : undefined;
      if (run !== undefined && isTerminal(run)) this.#onFinished(run);
    });
    for (const machine of this.machines.values()) this.#gossip(machine);
    this.scheduler.start();
    this.#reconciler.start();
  }

  stop(): void {
    for (const gossiper of this.#gossipers.values()) gossiper.stop();
    this.#reconciler.stop();
    this.scheduler.stop();
  }

  /** The number of accepted runs that have not finished. */
  get open(): number {
    return this.#work.size;
  }

  get queued(): number {
    return this.scheduler.queueLength();
  }

  /** Returns false if the run is refused because the queue is full. */
  async submit(work: Work): Promise<boolean> {
    const id = `r${++this.#made}`;
    this.#work.set(id, work);
    const answer = await this.scheduler.admit(this.#specOf(id, work));
    if (!answer.ok) this.#work.delete(id);
    return answer.ok;
  }

  vanish(machine: Machine, forMs: number): void {
    if (!machine.isUp) return;
    machine.vanish();
    this.#gossipers.get(machine.options.id)?.stop();
    this.#deps.clock.after(forMs, () => {
      machine.comeBack();
      this.#gossip(machine);
    });
  }

  #specOf(id: string, { taskId, tenant, lengthMs, slowdown }: Work): RunSpec {
    const price = generosity(this.#capacity.view().freeWays);
    const choice = chooseWays({ slowdown, quantiles: [] }, lengthMs < LONG_MS ? { price } : {});
    const { needed, ways, expected, atMost } = choice;
    const sensitive = ways > 1 || gainsFromCache({ mode: 'BENCHMARKED', slowdown, quantiles: [] });
    const why = { needed, ways, expectedSlowdown: expected, atMost, maxSlowdown: DEFAULT_MAX_SLOWDOWN };
    return specOf({
      id,
      taskId,
      tenant,
      ways,
      sensitive,
      createdAtMs: this.#deps.clock.nowMs(),
      timeLimitMs: TIME_LIMIT_MS,
      choice: { ...why, model: 'known', modelVersion: null },
    });
  }

  #machine(options: MachineOptions): Machine {
    const { clock } = this.#deps;
    return new Machine(options, {
      clock,
      lengthMs: (runId, ways) => {
        const { lengthMs = 0, slowdown = [] } = this.#work.get(runId) ?? {};
        return lengthMs * (slowdown[ways - 1] ?? 1);
      },
      report: (dispatch, startedAtMs, tookMs) =>
        this.#reportHandler.report(options.id, reportOf(dispatch, startedAtMs, tookMs)),
    });
  }

  /** Starts a new gossiper for the machine, as the daemon does at each startup. */
  #gossip(machine: Machine): void {
    const { clock } = this.#deps;
    const gossiper = new Gossiper({
      clock,
      changed: machine.changed,
      statusCache: this.#statusCache,
      members: () => this.machines.size,
      self: { capacity: () => machine.capacity(), digest: () => null },
      mesh: {
        publishCapacity: (notice) => this.#countGossip(notice),
        publishDigest: () => {},
        sendHeartbeat: () => false,
      },
    });
    this.#gossipers.set(machine.options.id, gossiper);
    gossiper.start();
  }

  #countGossip(notice: CapacityNotice): void {
    this.gossip.messages += 1;
    if (this.gossip.messages % SIZE_SAMPLE_INTERVAL === 0)
      this.gossip.bytes += SIZE_SAMPLE_INTERVAL * encode(CapacityNotice, notice).length;
  }

  readonly #call: Mesh['call'] = async (to, request) => {
    const machine = this.machines.get(to);
    if (machine?.isUp) return succeed(machine.answer(request));
    await new Promise<void>((resolve) => this.#deps.clock.after(REFUSAL_MS, resolve));
    return fail({ code: 'UNREACHABLE', message: 'nobody is there' });
  };

  #commit(command: Command): ReturnType<StateStore['applyDecoded']> {
    this.#applied += 1;
    return this.#stateStore.applyDecoded(command, this.#applied);
  }

  #onFinished(run: Run): void {
    const work = this.#work.get(run.spec.id);
    if (work === undefined) return;
    this.#work.delete(run.spec.id);
    this.#deps.onFinished(run, work);
  }
}

const taskOf = (id: string): Extract<Command, { type: 'task-create' }>['task'] => ({
  id,
  name: id,
  fileName: `${id}.js`,
  sha256: '0'.repeat(64),
  size: 1,
  command: 'node',
  secrets: [],
  createdAtMs: 1,
});

/** The cluster state records the duration of a run only if its result describes the cache geometry. */
const LLC = { ways: WAYS, wayBytes: 1 << 20, cpuModel: 'simulated' };
const NOTHING = { bytes: new Uint8Array(), truncated: false };

function reportOf(
  { runId, attempt, term, timeLimitMs }: Dispatch,
  startedAtMs: number,
  tookMs: number,
): AttemptReport {
  const result = resultOf({
    startedAtMs,
    preparedAtMs: startedAtMs,
    executionTimeNs: tookMs * 1e6,
    llc: LLC,
  });
  return {
    runId,
    attempt,
    term,
    error: null,
    atMs: startedAtMs + tookMs,
    state: tookMs < timeLimitMs ? 'succeeded' : 'timed_out',
    result: { ...result, stdout: NOTHING, stderr: NOTHING },
  };
}

export const ownerOf = ({ spec }: Run): string => tenantOf(spec);

/**
 * A whole node in memory. Its consensus, state, scheduler, dispatcher, reconciler and worker are wired as in
 * `node/daemon/daemon.ts`. The clock, disk, network and programs are simulated.
 */

import { MasterLifecycle } from '../../../../node/api/service/master-lifecycle.ts';
import { RunWatch } from '../../../../node/api/service/run-watch.ts';
import type { Logger, Random } from '../../../../node/base/lib/ports.ts';
import { KeyRing } from '../../../../node/base/secrets/key-ring.ts';
import { SiteSet } from '../../../../node/calls/host/site-set.ts';
import { Invocations } from '../../../../node/calls/routing/invocations.ts';
import { OUTAGE_MS } from '../../../../node/calls/routing/lease.ts';
import { TICK_MS } from '../../../../node/calls/routing/policy.ts';
import { ConsensusDriver } from '../../../../node/cluster/consensus/driver.ts';
import { NodeStatusCache } from '../../../../node/cluster/membership/node-status-cache.ts';
import { StateStore } from '../../../../node/cluster/state/state-store.ts';
import type { ApplyResult } from '../../../../node/cluster/state/types.ts';
import { RunHistory } from '../../../../node/cluster/store/history/run-history.ts';
import { FIXED_DEFAULTS } from '../../../../node/daemon/config/config.ts';
import { deliverReport, deliverStarted, fetchChunk, RpcRouter } from '../../../../node/daemon/rpc-router.ts';
import { isStoredStateWhole } from '../../../../node/daemon/stored-state.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import type { Topology } from '../../../../node/llc/types.ts';
import { createLocalStarts } from '../../../../node/master/budgets/local-starts.ts';
import { Master, type MasterDependencies, type MasterOptions } from '../../../../node/master/master.ts';
import { AttemptService } from '../../../../node/worker/attempt-service.ts';
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../../../protocols/schema/features.ts';
import type { ControlRequest, ControlResponse } from '../../../../protocols/schema/messages.ts';
import { fail } from '../../../../protocols/schema/outcome.ts';
import { noticeOf } from '../../../support/builders/entities.ts';
import { CurveFitHost } from '../../../support/curve-fit-host.ts';
import { type MemoryDisk, MemoryLogStore } from '../../../support/memory-log-store.ts';
import { NO_IMAGES } from '../../../support/no-images.ts';
import { FakeExecutor } from '../../../unit/node/worker/fakes.ts';
import type { Prng } from '../prng.ts';
import { SimulatedHandlers } from './instances.ts';
import type { Listener, Network } from './network.ts';
import { NodeClock } from './node-clock.ts';
import { SimulatedPrograms } from './programs.ts';

const TOPOLOGY: Topology = {
  domains: [
    { id: 0, cpus: [0, 1], ways: 8, wayBytes: 1024 },
    { id: 1, cpus: [2], ways: 4, wayBytes: 1024 },
  ],
  source: 'sysfs',
  cpuModel: 'simulated',
};
const MASTER_OPTIONS: MasterOptions = {
  foundingTokenTtl: null,
  voters: 5,
  replaceVoterAfter: null,
  keepRuns: null,
  keepRunsFor: null,
  keepRunsBytes: null,
  // Blobs are not simulated, so nothing can be archived.
  runsInMemory: Number.POSITIVE_INFINITY,
  backgroundProfiling: 'off',
  queueLimit: 1000,
  timeLimitMs: 60_000,
  maxUploadBytes: 0,
  maxFileBytes: 0,
  buildTimeLimitMs: 60_000,
};
/** Keeps logs short, so that nodes take and transfer snapshots. */
const LOG = { snapshotEntries: 300, trailingEntries: 60 };
const SLOWEST_SYNC_MS = 8;
/** The key ring is opened once up front, so that real disk latency cannot affect the simulation. */
const NO_KEYS = await KeyRing.open('/nowhere/at/all');

export interface World {
  readonly clock: ConstructorParameters<typeof NodeClock>[0];
  readonly network: Network;
  readonly random: Prng;
  readonly logger: Logger;
  /** Gossips a node's free capacity to the other nodes. */
  readonly gossip: (notice: CapacityNotice) => void;
  /** Called when a node executes a run that crashes it. */
  readonly onPoison: (node: string) => void;
  readonly onCallStart: (requestId: string) => void;
  readonly sendToQueue: MasterDependencies['sendToQueue'];
}

export class WholeNode implements Listener {
  readonly id: string;
  readonly clock: NodeClock;
  readonly stateStore = new StateStore();
  readonly statusCache: NodeStatusCache;
  readonly consensus: ConsensusDriver<ApplyResult>;
  readonly programs: SimulatedPrograms;
  readonly handlers: SimulatedHandlers;
  readonly invocations: Invocations;
  readonly #world: World;
  readonly #store: MemoryLogStore;
  readonly #worker: AttemptService;
  readonly #masterLifecycle: MasterLifecycle;
  readonly #control: RpcRouter;
  readonly #startedAtMs: number;
  #sequence = 0;
  #ledAtMs: number;
  #outageAtMs = Number.NEGATIVE_INFINITY;
  /** The fatal error that stopped consensus, or null. */
  failure: Error | null = null;

  private constructor(id: string, disk: MemoryDisk, aheadMs: number, world: World) {
    this.id = id;
    this.#world = world;
    const { network, logger, random } = world;
    const clock = new NodeClock(world.clock, aheadMs);
    this.clock = clock;
    this.#startedAtMs = clock.nowMs();
    this.#ledAtMs = clock.monotonicMs();
    this.#store = new MemoryLogStore(disk);
    this.#store.autoSync = false;
    this.statusCache = new NodeStatusCache({ clock, logger });
    const { stateStore, statusCache } = this;
    const dice: Random = { next: random.next, id: () => idOf(random) };
    const mesh = {
      id,
      call: (to: string, request: ControlRequest, options = {}) => network.call(this, to, request, options),
      fetchBlob: async () => fail({ code: 'REFUSED', message: 'blobs are not simulated' } as const),
    };
    this.consensus = new ConsensusDriver<ApplyResult>(
      { ...LOG, id, onFatal: (error) => this.#onFatal(error) },
      {
        store: this.#store,
        clock,
        random: dice,
        machine: stateStore,
        logger,
        link: { send: (to, frame) => network.frame(this, to, frame) },
        fetchChunk: (...part) => fetchChunk(mesh, ...part),
      },
    );
    const { consensus } = this;
    const common = { consensus, stateStore, statusCache, mesh, clock, logger };
    const watch = new RunWatch({ stateStore, clock });
    const create = (): Master =>
      new Master(MASTER_OPTIONS, {
        ...common,
        random: dice,
        keys: NO_KEYS,
        images: NO_IMAGES,
        sendToQueue: world.sendToQueue,
        checkSource: async () => ({ ok: false, error: 'brokers are not simulated' }),
        bundles: { acquire: async () => fail({ code: 'MISSING', message: 'bundles are not simulated' }) },
        watch,
        history: new RunHistory({
          stateStore,
          blobStore: { open: async () => null },
          ensureBlob: async () => false,
        }),
        host: new CurveFitHost(),
        ownToken: null,
        ensureBlob: async () => false,
        createBlobService: () => ({
          start() {},
          stop() {},
          progress: null,
          obstacle: null,
          healthWarning: null,
          persist: async () => fail({ code: 'UNAVAILABLE', message: 'blobs are not simulated' }),
        }),
        post: async () => fail({ message: 'there is nobody outside' }),
        connectBroker: () => Promise.reject(new Error('the simulation has no broker')),
        authority: () => Promise.reject(new Error('the simulation has no certificate authority')),
        clusterId: () => null,
        openState: async () => fail({ code: 'UNAVAILABLE', message: 'backups are not simulated' }),
        connectRepository: () => {
          throw new Error('backups are not simulated');
        },
        directoryProblem: async () => 'backups are not simulated',
        readOutput: async () => null,
        eventOf: () => '',
        findProblems: async () => ({ problems: [], undecided: [] }),
        blobStore: {
          path: () => '',
          open: async () => null,
          ingest: async () => fail({ code: 'DISK', message: 'nothing is large here' }),
        },
      });
    this.#masterLifecycle = new MasterLifecycle({
      consensus,
      watch,
      onChange: () => this.publishCapacity(),
      create,
      clock,
      logger,
    });
    this.programs = new SimulatedPrograms(id, clock, random, () => world.onPoison(id));
    this.handlers = new SimulatedHandlers(clock, random, world.onCallStart);
    const executor = Object.assign(new FakeExecutor(), { launchResident: this.handlers.launch });
    executor.launch = this.programs.launch;
    this.#worker = new AttemptService(
      {},
      {
        clock,
        random: dice,
        logger,
        topology: TOPOLOGY,
        executor,
        shortage: () => null,
        instrument: () => fail('nothing is measured here'),
        partitions: new UnenforcedPartitions({ reason: 'simulated' }, { topology: TOPOLOGY }),
        taskFile: async () => '/file',
        onChange: () => this.publishCapacity(),
        deliverStarted: (notice) => void deliverStarted(notice, common),
        deliverReport: (report) => deliverReport(report, common),
      },
    );
    this.invocations = new Invocations(FIXED_DEFAULTS, {
      peerTimeoutMs: 1000,
      ...common,
      mesh: { ...mesh, invoke: (...call) => network.invoke(this, ...call) },
      leader: () => consensus.status().leader,
      // The master's gossiped digests are not simulated, so the state counts as fresh whenever a leader is known.
      staleMs: () => (consensus.status().leader === null ? null : 0),
      isStoredStateWhole: () => isStoredStateWhole(consensus, stateStore, id),
      isRemoved: () => false,
      localStarts: createLocalStarts(MASTER_OPTIONS, { ...common, self: id, keys: NO_KEYS }),
      sites: this.#worker.attach((resources) => new SiteSet(resources)),
      cpus: TOPOLOGY.domains.flatMap(({ cpus }) => cpus).length,
      sizeOf: () => 0,
      handOver: (taskId, call) => this.invocations.servePassed(taskId, call),
      callGateway: () => Promise.reject(new Error('gateways are not simulated')),
    });
    const refused: ControlResponse = {
      type: 'refused',
      code: 'NO_KEY',
      message: 'there are no secrets here',
    };
    this.#control = new RpcRouter({
      ...common,
      master: () => this.master,
      attempts: this.#worker,
      invocations: this.invocations,
      keys: { keep: async () => refused, handleRequest: () => refused },
      log: { level: 'silent' },
      onDuplicateReport: () => {},
    });
  }

  /**
   * Starts a node.
   * @param disk the node's disk, with any data from before a restart
   */
  static async start(id: string, disk: MemoryDisk, aheadMs: number, world: World): Promise<WholeNode> {
    const node = new WholeNode(id, disk, aheadMs, world);
    await node.#worker.start();
    world.network.attach(node);
    node.clock.every(1, () => node.#syncNowAndThen());
    await node.consensus.start();
    node.#masterLifecycle.start();
    node.clock.every(TICK_MS, () => node.#noteOutage());
    node.invocations.start();
    node.clock.every(1000, () => node.publishCapacity());
    node.publishCapacity();
    return node;
  }

  get master(): Master | null {
    return this.#masterLifecycle.master;
  }

  /** The time since this node last had been without a leader for `OUTAGE_MS`, measured apart from its lease. */
  get sinceOutageMs(): number {
    return this.clock.monotonicMs() - this.#outageAtMs;
  }

  get capacity() {
    return this.#worker.capacity();
  }

  onInvoke: Listener['onInvoke'] = (taskId, call) => this.invocations.serve(taskId, call);

  onFrame(from: string, frame: Uint8Array): void {
    this.consensus.receive(from, frame);
  }

  onCall(from: string, request: ControlRequest): Promise<ControlResponse> {
    return this.#control.answer(from, request);
  }

  /** Gossips this node's free capacity to the other nodes. */
  publishCapacity(): void {
    this.#sequence += 1;
    const { runs, domains } = this.#worker.capacity();
    const start = {
      startedAtMs: this.#startedAtMs,
      featureLevel: SUPPORTED_LEVEL,
      enforcement: 'emulated',
    } as const;
    const notice = { ...start, sequence: this.#sequence, runs, domains, platforms: { python: 'simulated' } };
    this.#world.gossip(noticeOf(this.id, notice));
  }

  /** Crashes the machine and returns its disk. */
  crash(): MemoryDisk {
    this.#world.network.detach(this);
    this.clock.end();
    this.programs.end();
    return this.#store.crash();
  }

  #noteOutage(): void {
    const nowMs = this.clock.monotonicMs();
    if (this.consensus.status().leader !== null) this.#ledAtMs = nowMs;
    else if (nowMs - this.#ledAtMs >= OUTAGE_MS) this.#outageAtMs = nowMs;
  }

  #syncNowAndThen(): void {
    if (this.#store.unsynced > 0 && this.#world.random.chance(1 / SLOWEST_SYNC_MS)) this.#store.sync();
  }

  #onFatal(error: Error): void {
    this.failure = error;
  }
}

const idOf = (random: Prng): string =>
  Array.from({ length: 4 }, () => random.between(0, 0xffff_ffff).toString(16).padStart(8, '0')).join('');

/** Prometheus metrics of one node, in a registry of its own. Names follow the glossary and the log. */

import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import type { Cancel } from '../../base/lib/ports.ts';
import type { GatewayPool } from '../../calls/gateway/gateway-pool.ts';

import { asyncEventMetrics } from './async-event-metrics.ts';
import type { RestBackend } from './backend.ts';
import { blobMetrics } from './blob-metrics.ts';
import { InvocationMetrics } from './invocation-metrics.ts';
import { countRuns } from './run-metrics.ts';
import { sourceMetrics } from './source-metrics.ts';
import { WeightedHistogram } from './weighted-histogram.ts';

export class RestMetrics {
  readonly #registry = new Registry();
  /** What a tenant's token gets instead of the metrics that concern all tenants. */
  readonly #forTenants = new Registry();
  readonly #backend: RestBackend;
  readonly #requests: WeightedHistogram<'method' | 'route' | 'status'>;
  readonly #forwards: Counter<'outcome'>;
  readonly #node: ReturnType<typeof nodeGauges>;
  readonly #cluster: ReturnType<typeof clusterGauges>;
  readonly #invocations = new InvocationMetrics();
  readonly #stops: readonly Cancel[];
  readonly #feedBlobs: () => void;
  readonly #feedSources: () => void;
  readonly #feedEvents: () => void;
  #processMetrics = false;
  #syncGateways: (() => Promise<void>) | undefined;

  constructor(backend: RestBackend) {
    this.#backend = backend;
    const registers = [this.#registry];
    this.#requests = new WeightedHistogram(
      {
        name: 'fsched_http_request_duration_seconds',
        help: 'Time from the request headers to the end of the response. Status 499 means that the client disconnected.',
        labelNames: ['method', 'route', 'status'],
        buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60, 600],
      },
      this.#registry,
    );
    this.#forwards = new Counter({
      name: 'fsched_http_forward_attempts_total',
      help: 'Attempts to forward a request to the master, by outcome.',
      labelNames: ['outcome'],
      registers,
    });
    this.#node = nodeGauges(registers, this.#invocations.registry);
    troublesGauge(this.#forTenants).set(0);
    this.#cluster = clusterGauges(registers);
    this.#feedBlobs = blobMetrics(registers, backend);
    this.#feedEvents = asyncEventMetrics([this.#invocations.registry], backend);
    this.#feedSources = sourceMetrics([this.#invocations.registry], backend);
    this.#stops = [
      countRuns(registers, backend),
      backend.invoker.onCall((call) => this.#invocations.observe(call)),
    ];
  }

  stop(): void {
    for (const stop of this.#stops) stop();
  }

  /** The registries that together contain every metric. */
  get registries(): readonly Registry[] {
    return [this.#registry, this.#invocations.registry];
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  observeRequest(method: string, route: string, status: number, seconds: number, count = 1): void {
    this.#requests.observe({ method, route, status: String(status) }, seconds, count);
  }

  watchGateways(gateways: Pick<GatewayPool, 'status' | 'sync'>): void {
    this.#syncGateways = () => gateways.sync('reports');
    const registers = [this.#registry];
    new Gauge({
      name: 'fsched_gateways',
      help: 'Gateway processes that are running.',
      registers,
      collect() {
        this.set(gateways.status.running);
      },
    });
    new Counter({
      name: 'fsched_gateway_failures_total',
      help: 'Gateway processes that crashed or stopped responding.',
      registers,
      collect() {
        this.reset();
        this.inc(gateways.status.failures);
      },
    });
    new Counter({
      name: 'fsched_gateway_calls_total',
      help: 'Direct calls of gateways, by path: borrowed (on a slot that the gateway had), forwarded (after waiting in the daemon), sent (to another node) or received (from one).',
      labelNames: ['path'],
      registers,
      collect() {
        this.reset();
        for (const [path, count] of Object.entries(gateways.status.calls)) this.inc({ path }, count);
      },
    });
  }

  countForward(outcome: string): void {
    this.#forwards.inc({ outcome });
  }

  /** The text that Prometheus scrapes. Metrics of functions and warnings are only for callers that may see all tenants. */
  async scrape(withFunctions: boolean): Promise<string> {
    // The event-loop histogram and the garbage-collection observer have overhead, so start them on the first scrape.
    if (!this.#processMetrics) {
      this.#processMetrics = true;
      collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: 100 });
    }
    await this.#syncGateways?.();
    this.#feedNode();
    this.#feedCluster();
    this.#feedBlobs();
    this.#feedSources();
    this.#feedEvents();
    const rest = withFunctions ? this.#invocations.registry : this.#forTenants;
    return `${await this.#registry.metrics()}\n${await rest.metrics()}`;
  }

  #feedNode(): void {
    const health = this.#backend.localHealth();
    const { consensus, objections, version, uptimeSeconds, modelVersion, room, starts, troubles } = health;
    const gauges = this.#node;
    gauges.info.set({ version }, 1);
    gauges.infoAlias.set({ version }, 1);
    gauges.uptime.set(uptimeSeconds);
    if (modelVersion === null) gauges.modelVersion.remove({});
    else gauges.modelVersion.set(modelVersion);
    if (room !== null) {
      gauges.diskFreeBytes.set(room.freeBytes);
      gauges.diskReserveBytes.set(room.reserveBytes);
    }
    gauges.term.set(consensus.term);
    gauges.commitIndex.set(consensus.commitIndex);
    gauges.appliedIndex.set(consensus.appliedIndex);
    gauges.masterKnown.set(consensus.leader === null ? 0 : 1);
    gauges.troubles.set(troubles.length);
    // These totals are counted elsewhere. A counter has no setter, so reset it and add the total.
    for (const counter of [gauges.dropped, gauges.starts, gauges.droppedLogs]) counter.reset();
    for (const [reason, count] of Object.entries(this.#backend.invoker.droppedLogs ?? {}))
      gauges.droppedLogs.inc({ reason }, count);
    for (const { peer, objection, count } of objections) gauges.dropped.inc({ peer, objection }, count);
    gauges.starts.inc({ start: 'cold' }, starts.cold);
    gauges.starts.inc({ start: 'warm' }, starts.warm);
    gauges.isMaster.set(consensus.role === 'leader' && consensus.ready ? 1 : 0);
  }

  /** Sets the cluster-wide gauges on the master, and removes them on any other node. */
  #feedCluster(): void {
    const gauges = this.#cluster;
    const labelled = [gauges.members, gauges.ways, gauges.freeWays, gauges.tableVersion];
    for (const gauge of labelled) gauge.reset();
    for (const gauge of [gauges.queued, gauges.longestWait, gauges.running, gauges.generosity])
      gauge.remove({});
    if (this.#backend.authority().kind !== 'self') return;
    const view = this.#backend.cluster();
    gauges.members.set({ alive: 'true' }, view.members.filter((member) => member.alive).length);
    gauges.members.set({ alive: 'false' }, view.members.filter((member) => !member.alive).length);
    gauges.queued.set(view.queued);
    gauges.longestWait.set(this.#backend.longestWaitSeconds());
    gauges.running.set(view.running);
    gauges.generosity.set(this.#backend.generosity());
    for (const [table, version] of Object.entries(view.versions)) gauges.tableVersion.set({ table }, version);
    for (const { member, capacity } of view.members) {
      for (const domain of capacity?.domains ?? []) {
        const labels = { node: member.id, domain: String(domain.id) };
        gauges.ways.set(labels, domain.ways);
        gauges.freeWays.set(labels, domain.freeWays);
      }
    }
  }
}

const troublesGauge = (registry: Registry): Gauge =>
  new Gauge({
    name: 'fsched_troubles',
    help: 'Number of health warnings on this node; /healthz lists them.',
    registers: [registry],
  });

function nodeGauges(registers: Registry[], ofAllTenants: Registry) {
  const gauge = (name: string, help: string) => new Gauge({ name: `fsched_${name}`, help, registers });
  return {
    info: new Gauge({
      name: 'fsched_build_info',
      help: 'Build information in the labels. The value is always 1.',
      labelNames: ['version'],
      registers,
    }),
    infoAlias: new Gauge({
      name: 'fsched_info',
      help: 'Alias of fsched_build_info.',
      labelNames: ['version'],
      registers,
    }),
    uptime: gauge('uptime_seconds', 'Seconds since the daemon started.'),
    modelVersion: gauge('model_version', 'Version of the prediction model in use; 0 is the bundled model.'),
    diskFreeBytes: gauge('disk_free_bytes', "Free bytes on the node's most constrained file system."),
    diskReserveBytes: gauge('disk_reserve_bytes', 'Disk space reserved for the Raft log, in bytes.'),
    term: gauge('term', 'Current Raft term.'),
    commitIndex: gauge('commit_index', 'Index of the last committed entry.'),
    appliedIndex: gauge('applied_index', 'Index of the last applied entry.'),
    masterKnown: gauge('master_known', '1 when this node knows a master.'),
    troubles: troublesGauge(ofAllTenants),
    dropped: new Counter({
      name: 'fsched_consensus_frames_dropped_total',
      help: 'Raft frames that this node dropped, by sender and reason.',
      labelNames: ['peer', 'objection'],
      registers,
    }),
    droppedLogs: new Counter({
      name: 'fsched_function_logs_dropped_total',
      help: 'Log entries and statistics records of direct calls that this node did not store or export. The reason is overload, disk or export.',
      labelNames: ['reason'],
      registers,
    }),
    starts: new Counter({
      name: 'fsched_programs_started_total',
      help: 'Programs that this node started. A warm start uses a pre-started process.',
      labelNames: ['start'],
      registers,
    }),
    isMaster: gauge('is_master', '1 when this node is master.'),
  };
}

function clusterGauges(registers: Registry[]) {
  const gauge = <L extends string>(name: string, help: string, labelNames: L[] = []) =>
    new Gauge<L>({ name: `fsched_${name}`, help: `${help} Only on the master.`, labelNames, registers });
  return {
    members: gauge('members', 'Members of the cluster.', ['alive']),
    queued: gauge('queued_runs', 'Runs in the queue.'),
    longestWait: gauge('longest_wait_seconds', 'Queue time of the oldest run that is eligible to start.'),
    running: gauge('running_runs', 'Runs in progress.'),
    generosity: gauge('generosity', 'Current generosity, which controls how many spare ways runs receive.'),
    tableVersion: gauge('table_version', 'Number of changes to each replicated table.', ['table']),
    ways: gauge('ways', 'Ways of an LLC domain.', ['node', 'domain']),
    freeWays: gauge('free_ways', 'Free ways of an LLC domain.', ['node', 'domain']),
  };
}

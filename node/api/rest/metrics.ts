/** Prometheus metrics of one node, in a registry of its own. Names follow the glossary and the log. */

import { type Counter, collectDefaultMetrics, type Gauge, Registry } from 'prom-client';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { GatewayPool } from '../../calls/gateway/gateway-pool.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApiServices } from '../service/services.ts';
import { asyncEventMetrics } from './async-event-metrics.ts';
import { InvocationMetrics } from './invocation-metrics.ts';
import { MASTER_ONLY, metricFactory, setOrRemove } from './metric-factory.ts';
import { countRuns } from './run-metrics.ts';
import { sourceMetrics } from './source-metrics.ts';
import { volumeMetrics } from './volume-metrics.ts';
import { WeightedHistogram } from './weighted-histogram.ts';
import { workerMetrics } from './worker-metrics.ts';

export class RestMetrics {
  readonly #registry = new Registry();
  /** What a tenant's token gets instead of the metrics that concern all tenants. */
  readonly #forTenants = new Registry();
  readonly #requests: WeightedHistogram<'method' | 'route' | 'status'>;
  readonly #forwards: Counter<'outcome'>;
  readonly #invocations = new InvocationMetrics();
  readonly #stops: readonly Cancel[];
  /** The functions that update the metrics before a scrape. */
  readonly #updates: (() => void)[];
  #processMetrics = false;
  #syncGateways: (() => Promise<void>) | undefined;

  constructor(services: ApiServices, clock: Pick<Clock, 'nowMs'>) {
    const registers = [this.#registry];
    const ofAllTenants = this.#invocations.registry;
    this.#requests = new WeightedHistogram(
      {
        name: 'fsched_http_request_duration_seconds',
        help: 'Time from the request headers to the end of the response. Status 499 means that the client disconnected.',
        labelNames: ['method', 'route', 'status'],
        buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60, 600],
      },
      this.#registry,
    );
    this.#forwards = metricFactory(registers).counter(
      'http_forward_attempts_total',
      'Attempts to forward a request to the master, by outcome.',
      ['outcome'],
    );
    troublesGauge(this.#forTenants).set(0);
    this.#updates = [
      nodeMetrics(registers, ofAllTenants, services),
      clusterMetrics(registers, services, clock),
      blobMetrics(registers, services),
      backupMetrics([ofAllTenants], services),
      problemMetrics([ofAllTenants], services),
      asyncEventMetrics([ofAllTenants], services),
      workerMetrics([ofAllTenants], services),
      volumeMetrics([ofAllTenants], services),
      sourceMetrics([ofAllTenants], () => services.master.current?.sources.list() ?? []),
    ];
    this.#stops = [
      countRuns(registers, services),
      services.invoker.onCall((call) => this.#invocations.observe(call)),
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
    this.#updates.push(gatewayMetrics([this.#registry], gateways));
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
    for (const update of this.#updates) update();
    const rest = withFunctions ? this.#invocations.registry : this.#forTenants;
    return `${await this.#registry.metrics()}\n${await rest.metrics()}`;
  }
}

const troublesGauge = (registry: Registry): Gauge =>
  metricFactory([registry]).gauge('troubles', 'Number of health warnings on this node; /healthz lists them.');

function problemMetrics(registers: Registry[], { master }: ApiServices): () => void {
  const help = '1 for each problem that a webhook would report.';
  const problem = metricFactory(registers, MASTER_ONLY).gauge('problem', help, ['kind', 'tenant', 'name']);
  return () => {
    problem.reset();
    for (const { subject } of master.current?.notifier.confirmed ?? [])
      problem.set({ kind: subject.kind, tenant: subject.tenant ?? '', name: subject.name ?? '' }, 1);
  };
}

function backupMetrics(registers: Registry[], { master, stateStore }: ApiServices): () => void {
  const { gauge } = metricFactory(registers, MASTER_ONLY);
  const complete = gauge('backup_last_success_timestamp_seconds', 'When the last complete backup began.');
  const failing = gauge(
    'backup_failing',
    '1 if a scheduled backup has failed or is overdue, or if backups are paused.',
  );
  return () => {
    const backups = master.current?.backups;
    const plan = backups && stateStore.backupPlan;
    const last = plan?.complete;
    setOrRemove(complete, last ? last.startedAtMs / 1000 : null);
    setOrRemove(failing, plan ? Number(backups.healthWarning !== null) : null);
  };
}

function nodeMetrics(
  registers: Registry[],
  ofAllTenants: Registry,
  { localNode, invoker }: ApiServices,
): () => void {
  const { gauge, counter } = metricFactory(registers);
  const info = gauge('build_info', 'Build information in the labels. The value is always 1.', ['version']);
  const uptime = gauge('uptime_seconds', 'Seconds since the daemon started.');
  const model = gauge('model_version', 'Version of the prediction model in use; 0 is the bundled model.');
  const diskFree = gauge('disk_free_bytes', "Free bytes on the node's most constrained file system.");
  const diskReserve = gauge('disk_reserve_bytes', 'Disk space reserved for the Raft log, in bytes.');
  const term = gauge('term', 'Current Raft term.');
  const commitIndex = gauge('commit_index', 'Index of the last committed entry.');
  const appliedIndex = gauge('applied_index', 'Index of the last applied entry.');
  const masterKnown = gauge('master_known', '1 when this node knows a master.');
  const troubles = troublesGauge(ofAllTenants);
  const droppedFrames = counter(
    'consensus_frames_dropped_total',
    'Raft frames that this node dropped, by sender and reason.',
    ['peer', 'objection'],
  );
  const droppedLogs = counter(
    'function_logs_dropped_total',
    'Log entries and statistics records of direct calls that this node did not store or export. The reason is overload, disk or export.',
    ['reason'],
  );
  const starts = counter(
    'programs_started_total',
    'Programs that this node started. A warm start uses a pre-started process.',
    ['start'],
  );
  const isMaster = gauge('is_master', '1 when this node is master.');
  return () => {
    const { consensus, version, room, ...health } = localNode.health();
    info.set({ version }, 1);
    uptime.set(health.uptimeSeconds);
    setOrRemove(model, health.modelVersion);
    if (room !== null) {
      diskFree.set(room.freeBytes);
      diskReserve.set(room.reserveBytes);
    }
    term.set(consensus.term);
    commitIndex.set(consensus.commitIndex);
    appliedIndex.set(consensus.appliedIndex);
    masterKnown.set(consensus.leader === null ? 0 : 1);
    troubles.set(health.troubles.length);
    // These totals are counted elsewhere. A counter has no setter, so reset it and add the total.
    for (const each of [droppedFrames, droppedLogs, starts]) each.reset();
    for (const [reason, count] of Object.entries(invoker.droppedLogs ?? {}))
      droppedLogs.inc({ reason }, count);
    for (const { peer, objection, count } of health.objections) droppedFrames.inc({ peer, objection }, count);
    starts.inc({ start: 'cold' }, health.starts.cold);
    starts.inc({ start: 'warm' }, health.starts.warm);
    isMaster.set(consensus.role === 'leader' && consensus.ready ? 1 : 0);
  };
}

/** The update sets these gauges on the master, and removes them on any other node. */
function clusterMetrics(
  registers: Registry[],
  { master, stateStore, cluster }: ApiServices,
  clock: Pick<Clock, 'nowMs'>,
): () => void {
  const { gauge } = metricFactory(registers, MASTER_ONLY);
  const members = gauge('members', 'Members of the cluster.', ['alive']);
  const queued = gauge('queued_runs', 'Runs in the queue.');
  const longestWait = gauge(
    'longest_wait_seconds',
    'Queue time of the oldest run that is eligible to start.',
  );
  const running = gauge('running_runs', 'Runs in progress.');
  const generosity = gauge(
    'generosity',
    'Current generosity, which controls how many spare ways runs receive.',
  );
  const tableVersion = gauge('table_version', 'Number of changes to each replicated table.', ['table']);
  const ways = gauge('ways', 'Ways of an LLC domain.', ['node', 'domain']);
  const freeWays = gauge('free_ways', 'Free ways of an LLC domain.', ['node', 'domain']);
  return () => {
    for (const labelled of [members, ways, freeWays, tableVersion]) labelled.reset();
    for (const plain of [queued, longestWait, running, generosity]) plain.remove({});
    if (master.current === null) return;
    const view = cluster.view();
    members.set({ alive: 'true' }, view.members.filter((member) => member.alive).length);
    members.set({ alive: 'false' }, view.members.filter((member) => !member.alive).length);
    queued.set(view.queued);
    longestWait.set(longestWaitSeconds(stateStore, clock.nowMs()));
    running.set(view.running);
    generosity.set(master.current.generosity());
    for (const [table, version] of Object.entries(view.versions)) tableVersion.set({ table }, version);
    for (const { member, capacity } of view.members) {
      for (const domain of capacity?.domains ?? []) {
        const labels = { node: member.id, domain: String(domain.id) };
        ways.set(labels, domain.ways);
        freeWays.set(labels, domain.freeWays);
      }
    }
  };
}

/** The queue time of the oldest run that is eligible to start, or 0 if there is none. */
function longestWaitSeconds(stateStore: StateStore, nowMs: number): number {
  const oldest = stateStore
    .activeRuns()
    .find((run) => run.state === 'queued' && run.spec.after === undefined && (run.notBeforeMs ?? 0) <= nowMs);
  return oldest ? Math.max(0, nowMs - oldest.spec.createdAtMs) / 1000 : 0;
}

function gatewayMetrics(registers: Registry[], gateways: Pick<GatewayPool, 'status'>): () => void {
  const { gauge, counter } = metricFactory(registers);
  const running = gauge('gateways', 'Gateway processes that are running.');
  const failures = counter('gateway_failures_total', 'Gateway processes that crashed or stopped responding.');
  const calls = counter(
    'gateway_calls_total',
    'Direct calls of gateways, by path: borrowed (on a slot that the gateway had), forwarded (after waiting in the daemon), sent (to another node) or received (from one).',
    ['path'],
  );
  return () => {
    const { status } = gateways;
    for (const each of [failures, calls]) each.reset();
    running.set(status.running);
    failures.inc(status.failures);
    for (const [path, count] of Object.entries(status.calls)) calls.inc({ path }, count);
  };
}

function blobMetrics(registers: Registry[], { master, blobStatistics }: ApiServices): () => void {
  const { gauge, counter } = metricFactory(registers);
  const local = gauge('blob_local_bytes', "Size of the stored files on this node's disk.");
  const up = gauge('blob_store_up', '1 if this node reaches the S3 store, else 0. Absent without one.');
  const remaining = gauge('blob_migration_remaining_bytes', 'Bytes that the master has yet to migrate.');
  const evictions = counter('blob_evictions_total', "Files evicted from this node's cache.");
  const operations = counter('blob_store_operations_total', 'Operations on the S3 store, after retries.', [
    'operation',
    'outcome',
  ]);
  const bytes = counter('blob_store_bytes_total', 'Bytes moved to and from the S3 store.', ['direction']);

  return () => {
    const { localBytes, isStoreUp, counters, ...statistics } = blobStatistics();
    const migration = master.current?.blobs.progress ?? null;
    setOrRemove(local, localBytes);
    setOrRemove(up, isStoreUp === null ? null : Number(isStoreUp));
    setOrRemove(remaining, migration && migration.bytes - migration.copiedBytes);
    for (const each of [evictions, operations, bytes]) each.reset();
    evictions.inc(statistics.evictions);
    for (const [direction, count] of Object.entries(counters.bytes)) bytes.inc({ direction }, count);
    for (const [operation, outcomes] of counters.operations)
      for (const [outcome, count] of Object.entries(outcomes)) operations.inc({ operation, outcome }, count);
  };
}

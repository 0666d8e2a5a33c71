/**
 * The composition root: the one place that builds and wires the parts of a node, from top to bottom. Parts start in the
 * order of their dependence and stop in reverse. What a part asks of one that stands below it (who leads, what is wrong)
 * it asks by a function, which is called only when all stand. The file is long because that order is one thing.
 */

import { uptime } from 'node:os';
import { join } from 'node:path';
import { NeuralModel } from '../../predictor/model/neural-model.ts';
import { MAX_WEIGHTS_BYTES } from '../../predictor/model/weights-file.ts';
import { joinKey, tokenId } from '../../protocols/proof/token-keys.ts';
import type { ClusterDigest, NodeEnforcement } from '../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../protocols/schema/features.ts';
import { MAX_OUTPUT_BYTES } from '../../protocols/schema/fields.ts';
import type { Run } from '../../protocols/schema/run.ts';
import { traceIdOf } from '../../protocols/schema/trace.ts';
import type { Environment, NodeConfig } from '../config/config.ts';
import { type ConfigChanges, LiveConfig } from '../config/live.ts';
import { ConsensusDriver } from '../consensus/driver.ts';
import { LogStoreError } from '../consensus/log-store.ts';
import { RunHistory } from '../history/run-history.ts';
import { openLauncher } from '../launcher/open-launcher.ts';
import type { Logger } from '../lib/ports.ts';
import { Signal } from '../lib/signal.ts';
import { VERSION } from '../lib/version.ts';
import { DEFAULT_POOL_LIMITS } from '../llc/allocation/types.ts';
import { type ChosenPartitions, choosePartitions, type Emulate } from '../llc/choose-partitions.ts';
import { discoverTopology } from '../llc/topology.ts';
import { Master } from '../master/master.ts';
import { USUAL_INTERPRETERS } from '../master/runs/submission.ts';
import { CapacityBoard } from '../membership/capacity-board.ts';
import { loadIdentity } from '../membership/cluster-identity.ts';
import { Discovery } from '../membership/discovery.ts';
import { Door } from '../membership/door.ts';
import { HeldToken } from '../membership/held-token.ts';
import { LevelGuard } from '../membership/level-guard.ts';
import { Membership } from '../membership/membership.ts';
import { placesOf, Reach } from '../membership/reach.ts';
import { Seeker } from '../membership/seeker.ts';
import { openMesh } from '../mesh/libp2p-mesh.ts';
import { DialRules } from '../net/dial-rules.ts';
import { postBy } from '../net/http-post.ts';
import { LAN } from '../net/join-targets.ts';
import { systemClock, systemRandom, watchLag } from '../os/adapters.ts';
import { LoopbackGuard } from '../os/loopback-guard.ts';
import { SocketOwners } from '../os/socket-owners.ts';
import { rebuild } from '../recovery/rebuild.ts';
import { LocalCallers, trustedUsers } from '../rest/local-callers.ts';
import { presentEvent } from '../rest/schemas/webhooks.ts';
import { createRestServer } from '../rest/server.ts';
import type { TlsFiles } from '../rest/tls.ts';
import { KeyRing } from '../secrets/key-ring.ts';
import { DaemonBackend } from '../service/backend.ts';
import { EventLog } from '../service/events/event-log.ts';
import { invite } from '../service/invitation.ts';
import { MasterLifecycle } from '../service/master-lifecycle.ts';
import { RunWatch } from '../service/run-watch.ts';
import { DigestCache } from '../service/status/digest-cache.ts';
import { EventLoopMonitor } from '../service/status/event-loop-monitor.ts';
import { Gossiper } from '../service/status/gossiper.ts';
import { NodeStatusReporter } from '../service/status/node-status.ts';
import { StateCheck } from '../service/status/state-check.ts';
import { KeySync } from '../service/sync/key-sync.ts';
import { ModelSync } from '../service/sync/model-sync.ts';
import { TokenAuthenticator } from '../service/token-auth.ts';
import { resultBlobs } from '../state/blobs.ts';
import { Tables } from '../state/tables.ts';
import type { ApplyResult } from '../state/types.ts';
import { BlobKeeper } from '../store/blob-keeper.ts';
import { PushIntake } from '../store/push-intake.ts';
import type { OtlpTracing } from '../tracing/otlp-tracing.ts';
import { ProcessExecutor, type ProcessExecutorOptions } from '../worker/exec/process-executor.ts';
import { Interpreters } from '../worker/interpreters.ts';
import { chooseRunAs } from '../worker/isolation/run-user.ts';
import { readMachine } from '../worker/machine.ts';
import { CachegrindProfiler } from '../worker/profilers/cachegrind.ts';
import { ProfilerSet, resctrlProfiler, wallclockProfiler } from '../worker/profilers/profiler-set.ts';
import { Worker } from '../worker/worker.ts';
import { openWorkDirectory } from '../worker/workspace/work-directory.ts';
import { apiTokenFile, openDataDirectory, openDisk } from './data-directory.ts';
import { FunctionSupport } from './function-support.ts';
import type { DaemonLog } from './log.ts';
import { runsTwice, StartError } from './preflight.ts';
import { deliverGivenBack, deliverReport, deliverStarted, fetchPart, RpcRouter } from './rpc-router.ts';
import { GracefulShutdown } from './shutdown.ts';

export interface Daemon {
  readonly ready: { readonly peer: string; readonly mesh: readonly string[]; readonly rest: string };
  /**
   * To be called before a `stop` that can wait: hands leadership over and waits for runs, so that nobody misses the node.
   * `hurry`: what isn't over is given back at once.
   */
  leave(hurry: AbortSignal): Promise<void>;
  /** Stops the parts in reverse order; calling it again waits for the same end. */
  stop(): Promise<void>;
  /** Reads the certificate of REST again. */
  reload(): Promise<void>;
  /** Takes over what of a new configuration may change while it runs, and says what may not. */
  configure(next: NodeConfig): ConfigChanges;
  /** Resolves when the node can't go on (its disk broke): stop it and end with an error. */
  readonly failed: Promise<Error>;
}

export interface StartOptions {
  readonly logger: DaemonLog;
  /** PATH, where programs are looked for. */
  readonly searchPath: string;
  /** LANG of the programs that are run. @default C.UTF-8 */
  readonly lang?: string | undefined;
  /** The daemon's variables, from which builds take registry, proxy and CA settings. @default none */
  readonly environment?: Environment;
  /** For tests that look behind the emulated kernel, or break it. @default see `ChoiceDependencies` */
  readonly emulate?: Emulate;
}

const SERVING_WITHIN_MS = 1_000;
/** So long a webhook may take to answer. */
const WEBHOOK_TIMEOUT_MS = 15_000;

/**
 * A damaged log is mended with the help of the others, where there are any.
 * @throws StartError, LogStoreError, RestServerError, MeshError: each message says what to do
 */
export async function startDaemon(config: NodeConfig, options: StartOptions): Promise<Daemon> {
  try {
    return await startOnce(config, options);
  } catch (error) {
    if (!(error instanceof LogStoreError) || error.code !== 'DAMAGED') throw error;
    const left = await rebuild(config.dataDir, { bootedAtMs: systemClock.nowMs() - 1000 * uptime() });
    if (left === null) throw error;
    const { lastIndex, hadIndex } = left;
    options.logger.warn({ lastIndex, hadIndex }, 'the log was damaged: the others bring what is missing');
    return startOnce(config, options);
  }
}

async function startOnce(config: NodeConfig, options: StartOptions): Promise<Daemon> {
  await using stack = new AsyncDisposableStack();
  const started = await startParts(config, options, stack);
  const parts = stack.move();
  let stopped: Promise<void> | null = null;
  return {
    ...started,
    stop: () => {
      stopped ??= parts.disposeAsync();
      return stopped;
    },
  };
}

/** Each part is built once, named, and given to the stack that will stop it. */
async function startParts(
  given: NodeConfig,
  options: StartOptions,
  stack: AsyncDisposableStack,
): Promise<Omit<Daemon, 'stop'>> {
  const live = new LiveConfig(given);
  const config = live.now;
  const ports = { clock: systemClock, random: systemRandom };
  const { clock } = ports;
  const log = (room: string): Logger => options.logger.child({ room });
  const { promise: failed, resolve: onFatal } = Promise.withResolvers<Error>();
  /** What this node has to lend, or who leads, is another than before. */
  const changed = new Signal();
  const onChange = (): void => changed.raise();

  const disk = await openDisk(config, { clock, onChange, logger: log('disk') });
  const { reserve, ballast } = disk;
  const native = await openLauncher({ folder: join(config.dataDir, 'launcher') }, log('launcher'));
  const slowness = native.ok ? null : `programs take longer to start, from the node itself: ${native.error}`;
  if (slowness !== null) log('launcher').warn({}, slowness);
  const launcher = new ProcessExecutor(launcherOptions(config, options), {
    clock,
    logger: log('worker'),
    disk: disk.watch,
    shortage: () => reserve.shortage,
    functions: () => functions.services,
    native: native.ok ? stack.use(native.value) : null,
  });
  // What a run left of a start that crashed may be what fills the disk.
  const makeRoom = async (): Promise<boolean> => (await ballast.giveUp()) || launcher.sweep();
  const { store, token, apiToken, shelf } = await openDataDirectory(
    config,
    options.logger,
    { ...disk, makeRoom },
    stack,
  );
  const loopback = new LoopbackGuard({ sockets: new SocketOwners(), clock });
  const functions: FunctionSupport = new FunctionSupport(
    { ...config, searchPath: options.searchPath, environment: options.environment ?? {} },
    {
      blobs: shelf,
      ensureBlob: (sha256) => keeper.ensure(sha256),
      shortage: () => reserve.shortage,
      guardLoopback: () => loopback.enter(),
      clock,
      logger: log('worker'),
    },
  );
  const keys = await KeyRing.open(join(config.dataDir, 'cluster-key'));
  const tables = new Tables();
  const board = new CapacityBoard({ clock, logger: log('membership') });
  tables.onApplied((command, { ok }) => {
    if (ok && command.type === 'member-remove') board.forget(command.id);
  });
  tables.onReplaced(() => board.keepOnly((id) => tables.member(id) !== undefined));
  const levels = new LevelGuard({ tables, board, store, onFatal });
  const watch = new RunWatch({ tables, clock });
  const events = new EventLog({}, { tables });
  const host = stack.use(await NeuralModel.open());

  const digests = new DigestCache({ status: () => consensus.status(), clock });
  const heard = (): ClusterDigest | null => digests.newest;
  const check = new StateCheck({}, { tables, heard });
  check.start();
  stack.defer(() => check.stop());
  const caughtUp = (): boolean => seat.master !== null || digests.isCaughtUp();
  const door = new Door({ token }, { tables, caughtUp, clock });
  const mesh = stack.use(
    await openMesh(
      {
        listen: config.listen,
        announce: config.announce,
        mdns: config.mdns || config.join.includes(LAN),
        keyFile: join(config.dataDir, 'peer-key'),
        allowDial: config.allowDial,
        trustedTargets: config.join,
      },
      { ...ports, logger: log('mesh'), shelf, door },
    ),
  );
  const tracing = await openTracing(config, { node: mesh.id, logger: log('tracing') });
  if (tracing !== null) {
    stack.use(tracing);
    options.logger.traceOfRun = (id) => {
      const at = tracing.ofRun(tables.run(id)?.spec ?? { id });
      return at && traceIdOf(at);
    };
  }
  const traces = tracing === null ? {} : { tracing };
  const link = {
    send: (to: string, frame: Uint8Array) => {
      if (!levels.isOutdated(to)) mesh.sendRaftFrame(to, frame);
    },
  };
  const consensus = new ConsensusDriver<ApplyResult>(
    {
      id: mesh.id,
      heartbeatMs: config.heartbeatMs,
      electionTimeoutMs: config.electionTimeoutMs,
      imageEntries: config.compactAfter,
      keptEntries: Math.floor(config.compactAfter / 5),
      onFatal,
    },
    {
      ...ports,
      store,
      machine: tables,
      logger: log('consensus'),
      link,
      fetchPart: (...part) => fetchPart(mesh, ...part),
    },
  );
  const common = { consensus, tables, board, mesh, clock };

  const history: RunHistory = new RunHistory({
    tables,
    shelf,
    ensureBlob: (sha256) => keeper.ensure(sha256),
  });
  const masterParts = {
    history,
    ...common,
    ...traces,
    ...ports,
    shelf,
    bundles: functions.bundles,
    keys,
    host,
    watch,
    post: postBy(
      { timeoutMs: WEBHOOK_TIMEOUT_MS },
      new DialRules({ listen: config.listen, allowed: config.allowDial }),
    ),
    eventOf: (run: Run) => presentEvent(run, tables.task(run.spec.taskId)?.name ?? null),
    ownToken: token === null ? null : { id: tokenId(token), key: joinKey(token) },
    logger: log('master'),
  };
  const createMaster = (): Master => new Master(config, masterParts);
  const seat = new MasterLifecycle({
    consensus,
    watch,
    onChange,
    create: createMaster,
    clock,
    logger: log('master'),
  });
  const master = (): Master | null => seat.master;
  const handOver = (): boolean => master()?.succession.begin(null).ok === true;
  const loop = new EventLoopMonitor(config, { readLag: watchLag(), handOver, clock, logger: log('service') });

  const maxBytes = Math.max(config.maxUploadBytes, config.maxFileBytes, MAX_OUTPUT_BYTES, MAX_WEIGHTS_BYTES);
  const keeper = new BlobKeeper(
    { maxBytes },
    {
      ...common,
      self: mesh.id,
      shelf,
      configuration: () => consensus.status().configuration,
      caughtUp,
      logger: log('blobs'),
    },
  );
  const modelKeeper = new ModelSync({ tables, keeper, shelf, host, onChange, clock, logger: log('model') });

  const keyKeeper = new KeySync({ ...common, keys, logger: log('master') });

  const llc = await openPartitions(config, options, { nodeId: mesh.id, onChange, logger: log('llc') });
  const { partitions, topology } = llc;
  const profilers = new ProfilerSet(
    [
      resctrlProfiler({ enforces: () => enforcementOf(llc) === 'enforced' }),
      new CachegrindProfiler({
        searchPath: options.searchPath,
        toolFolder: join(config.dataDir, 'valgrind'),
      }),
      wallclockProfiler,
    ],
    { logger: log('profilers') },
  );
  const worker = stack.use(
    new Worker(
      { outputLimitBytes: config.outputLimitBytes },
      {
        ...ports,
        ...traces,
        logger: log('worker'),
        topology,
        launcher,
        shortage: () => reserve.shortage,
        instrument: (measure) => profilers.instrument(measure),
        partitions,
        taskFile: async ({ sha256 }) => ((await keeper.ensure(sha256)) ? shelf.path(sha256) : null),
        onChange,
        deliverStarted: (notice) => deliverStarted(notice, common),
        deliverReport: (report) => deliverReport(report, common),
      },
    ),
  );

  tables.onApplied((command, { ok }) => {
    if (ok && command.type === 'task-delete') launcher.forgetTask(command.taskId);
  });

  const heldToken = new HeldToken(
    { ownFile: join(config.dataDir, 'join-token'), givenFile: config.tokenFile },
    { tables, clock, logger: log('membership') },
  );
  // Ends what it runs and reports none of it: the master queues it again elsewhere.
  const onRemoved = (): void => {
    worker.abandonAll();
    keyKeeper.forget();
  };
  const discovery = new Discovery(
    { targets: config.join },
    { neighbours: () => mesh.neighbours(), logger: log('membership') },
  );
  const membership = new Membership(
    { name: config.name, join: config.join, apiToken },
    { ...common, ...ports, store, discovery, onRemoved, logger: log('membership') },
  );
  const seeker = new Seeker({ ...common, discovery, logger: log('membership') });
  const reach = new Reach({ joined: await placesOf(config.join) }, { mesh, tables });
  const clusterId = (): string | null => membership.clusterId;
  const knownPeers = membership.knownPeers.bind(membership);

  const enforcement = (): NodeEnforcement => enforcementOf(llc);
  const takesRuns = (): boolean => reserve.shortage === null && farewell.trouble === null;
  const troubles = (): string[] =>
    [
      farewell.trouble,
      consensus.trouble,
      loop.trouble,
      check.trouble,
      reserve.shortage,
      shelf.trouble,
      slowness,
      launcher.trouble,
      disk.watch?.trouble ?? null,
      rest.certificateTrouble(),
      heldToken.trouble,
      reach.trouble,
      keyKeeper.trouble,
      seat.master?.archiver.trouble ?? null,
      seat.master?.scheduler.trouble ?? null,
    ].filter((each) => each !== null);
  const identity = { name: config.name, version: VERSION };
  const mayLag = (): boolean => backend.authority().kind === 'other';
  const bearers = new TokenAuthenticator(
    { self: mesh.id, name: config.name, apiToken },
    { ...common, mayLag },
  );
  const backend: DaemonBackend = new DaemonBackend(identity, {
    ...common,
    bearers,
    history,
    clusterId,
    master,
    changed,
    shelf,
    keeper,
    watch,
    events,
    host,
    enforcement,
    isRemoved: () => membership.isRemoved,
    staleMs: () => digests.staleMs(),
    invite: (target) =>
      invite(target, { ...common, master, clusterId, knownPeers, logger: log('membership') }),
    farewell: () => farewell.trouble,
    troubles,
    room: () => reserve.room,
    starts: () => launcher.starts,
    limits: () => launcher.limitStatus,
    logger: log('blobs'),
  });
  const trusted = (): ReadonlySet<number> => trustedUsers(process.geteuid?.() ?? -1, launcher.speaksAsDaemon);
  const callers = new LocalCallers({ trusted }, { owners: loopback });
  const rest = createRestServer(
    {
      ...config.rest,
      tls: tlsFilesOf(config),
      allowedHosts: config.allowedHost,
      proxyTimeout: config.proxyTimeout,
      rateLimit: config.rateLimit,
      maxUploadBytes: config.maxUploadBytes,
      maxFileBytes: config.maxFileBytes,
    },
    {
      ...{ ...ports, ...traces, backend, logger: log('rest') },
      localUser: (socket) => callers.trusted(socket),
    },
  );
  const interpreters = new Interpreters(
    { names: USUAL_INTERPRETERS, searchPath: options.searchPath },
    { clock },
  );
  const self = new NodeStatusReporter(
    { ...identity, labels: config.label, memoryLimit: config.memoryLimit },
    {
      ...common,
      clusterId,
      topology,
      worker,
      profilers,
      interpreters,
      functions,
      launcher,
      host,
      modelKeeper,
      seat,
      check,
      readMachine,
      takesRuns,
      troubles,
      enforcement,
      heard,
      rest,
    },
  );
  const gossiper = new Gossiper({
    ...{ mesh, board, self, changed, clock },
    members: () => tables.members().length,
  });
  const farewell = new GracefulShutdown(config, {
    ...common,
    worker,
    announce: () => gossiper.publish(),
    deliverGivenBack: (attempt) => deliverGivenBack(attempt, common),
    logger: log('worker'),
  });
  // Whoever says that there is another is not believed: this node looks itself, and ends only if it finds an older one.
  const meetTwin = async (addresses: readonly string[]): Promise<void> => {
    const twin = await mesh.findTwin(addresses);
    if (twin === null) return;
    const reason = runsTwice(twin);
    log('mesh').error({}, reason.message);
    onFatal(reason);
  };
  const control = new RpcRouter({
    ...common,
    ...{ master, worker, keys: keyKeeper, log: options.logger, meetTwin },
  });
  const pushGate = new PushIntake({ maxBytes }, { keeper, isMaster: (id) => control.isMaster(id), clock });
  tables.onApplied((command, { ok }) => ok && pushGate.committed(resultBlobs(command)));

  await worker.start();
  await stack.use(functions).start(launcher.openRoot);
  // Where programs work may be another disk than the node's own.
  if (launcher.root !== null) reserve.include(launcher.root);
  await reserve.start();
  stack.defer(() => reserve.stop());
  if (launcher.speaksAsDaemon) {
    const message =
      'programs run as the user of this node and reach its API, so on loopback this user is asked for a token, too';
    log('rest').warn({ tokenFile: apiTokenFile(config) }, message);
  }
  // After the partitions: whether they hold decides what can be measured by them.
  await profilers.start();
  await interpreters.start();
  stack.defer(() => interpreters.stop());
  // Nobody listens for this node yet, so whoever answers with its key where it was last is another process.
  const known = await loadIdentity(store);
  const twin = await mesh.findTwin(known?.peers.find(({ id }) => id === mesh.id)?.addresses ?? []);
  if (twin !== null) throw runsTwice(twin);
  await mesh.start({
    pushGate,
    onRaftFrame: (from, frame) => {
      if (!levels.isOutdated(from)) consensus.receive(from, frame);
    },
    onControl: (from, request) => control.answer(from, request),
    onHttp: (from, stream) => rest.acceptForwarded(stream, from),
    onCapacity: (notice) => board.hear(levels.screen(notice)),
    onDigest: (digest) => digests.hear(digest),
    onJoin: (from, request, proof) => membership.handleJoin(from, request, proof),
    onInspect: () => self.inspection(),
    // A member that is connected again needs no word: the next heartbeat finds out what it lacks.
    onPeerChange: (id, connected) => {
      if (!connected) consensus.peerLost(id);
    },
    onTwins: (id) => board.forget(id),
  });
  stack.defer(() => watch.stop());
  stack.use(consensus);
  await consensus.start();
  for (const part of [seat, keeper, keyKeeper, modelKeeper, heldToken, gossiper, seeker]) {
    part.start();
    stack.defer(() => part.stop());
  }
  stack.defer(() => membership.stop());
  const joined = await membership.start();
  if (!joined.ok) throw new StartError('MEMBERSHIP', joined.error.message);
  if (reach.trouble !== null) log('mesh').warn({}, reach.trouble);
  stack.use(rest);
  await rest.start();
  // Before all else: whoever waits for the log shall not wait for a disk that is full.
  stack.defer(() => store.giveUp());
  loop.start();
  stack.defer(() => loop.stop());
  await untilServing(consensus, tables, mesh.id);
  return {
    ready: { peer: mesh.id, mesh: mesh.addresses(), rest: rest.url },
    failed,
    leave: (hurry) => farewell.say(hurry),
    reload: () => rest.reloadTls(),
    configure: (next) => {
      const changes = live.take(next);
      rest.limitRate(config.rateLimit);
      return changes;
    },
  };
}

const tlsFilesOf = ({ tlsCert, tlsKey }: NodeConfig): TlsFiles | null =>
  tlsCert === null || tlsKey === null ? null : { certFile: tlsCert, keyFile: tlsKey };

/** Null: nobody collects traces, and nothing of what would tell them is loaded. */
async function openTracing(
  { otlpEndpoint: endpoint, name }: NodeConfig,
  { node, logger }: { readonly node: string; readonly logger: Logger },
): Promise<OtlpTracing | null> {
  if (endpoint === null) return null;
  const { OtlpTracing } = await import('../tracing/otlp-tracing.ts');
  const resource = {
    'service.name': 'fsched',
    'service.version': VERSION,
    'service.instance.id': node,
    'fsched.node.name': name,
  };
  return new OtlpTracing({ endpoint, resource }, { clock: systemClock, random: systemRandom, logger });
}

async function openPartitions(
  { llc, llcGeometry, dataDir, poolBandwidth, runBandwidth }: NodeConfig,
  { emulate, searchPath }: StartOptions,
  node: { readonly nodeId: string; readonly onChange: () => void; readonly logger: Logger },
): Promise<ChosenPartitions> {
  const noteFile = join(dataDir, 'resctrl-root');
  const emulatorFile = join(dataDir, 'resctrl-emulated');
  const pool = { ...DEFAULT_POOL_LIMITS, bandwidthPercent: poolBandwidth };
  const topology = await discoverTopology({ geometry: llcGeometry });
  const chosen = await choosePartitions(
    { mode: llc, noteFile, emulatorFile, pool, runBandwidth, searchPath },
    { ...node, topology, clock: systemClock, ...(emulate && { emulate }) },
  );
  if (!chosen.ok) throw new StartError('RESCTRL', `--llc resctrl: ${chosen.error}`);
  return chosen.value;
}

function enforcementOf({ kind, partitions }: ChosenPartitions): NodeEnforcement {
  if (kind === 'emulated') return 'emulated';
  return kind === 'resctrl' && partitions.view().state === 'holding' ? 'enforced' : 'unenforced';
}

function launcherOptions(
  config: NodeConfig,
  { searchPath, lang }: Pick<StartOptions, 'searchPath' | 'lang'>,
): ProcessExecutorOptions {
  const { dataDir, diskLimit, sandbox, sandboxNetwork, allowNetwork } = config;
  const directory = join(dataDir, 'work');
  return {
    directory,
    openDirectory: config.workDir ?? openWorkDirectory(directory),
    hidden: [dataDir],
    searchPath,
    ...(lang && { lang }),
    isolation: {
      runAs: chooseRunAs(config),
      sandbox,
      sandboxNetwork,
      allowNetwork,
      // Read for each program that is started: they may have changed since the last.
      limits: {
        get memoryBytes() {
          return config.memoryLimit;
        },
        get cpus() {
          return config.cpuLimit;
        },
        get processes() {
          return config.processLimit;
        },
        get openFiles() {
          return config.openFileLimit;
        },
        fileBytes: diskLimit,
      },
    },
  };
}

/**
 * Who reads `ready` sends requests: a founder is its own master within a few milliseconds, and a member hears of
 * its master with the next heartbeat. Where there is none, waiting longer would not help.
 */
function untilServing(consensus: ConsensusDriver<ApplyResult>, tables: Tables, self: string): Promise<void> {
  const serves = (): boolean => {
    const { leader, ready } = consensus.status();
    // The only member of a cluster raises the feature level at once.
    if (tables.members().length === 1 && tables.featureLevel < SUPPORTED_LEVEL) return false;
    // Who leads serves only once it is ready to.
    return leader !== null && (leader !== self || ready) && tables.member(self) !== undefined;
  };
  return new Promise((resolve) => {
    const done = (): void => {
      for (const cancel of cancels) cancel();
      resolve();
    };
    const look = (): void => {
      if (serves()) done();
    };
    const cancels = [
      systemClock.after(SERVING_WITHIN_MS, done),
      consensus.onChange(look),
      tables.onApplied(look),
      tables.onReplaced(look),
    ];
    look();
  });
}

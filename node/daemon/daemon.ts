/**
 * The composition root. `buildParts` creates the components in stages, each from the stages above it, and `startParts`
 * starts them in dependency order. They stop in reverse order.
 */

import { uptime } from 'node:os';
import { SUPPORTED_LEVEL } from '../../protocols/schema/features.ts';
import { systemClock } from '../base/os/adapters.ts';
import { probeDebugMode } from '../calls/entries/urls/debug-probe.ts';
import { probeServer } from '../calls/entries/urls/probe.ts';
import { LogStoreError } from '../cluster/consensus/log-store.ts';
import { rebuild } from '../cluster/recovery/rebuild.ts';
import type { AcquireVolume } from '../worker/process/volumes.ts';
import { createApi } from './api.ts';
import { openCluster } from './cluster.ts';
import type { NodeConfig } from './config/config.ts';
import { type ConfigChanges, LiveConfig } from './config/live.ts';
import { type Context, createContext, type StartOptions } from './context.ts';
import { openExecution, startExecution } from './execution.ts';
import { openInvocations } from './invocations.ts';
import { createMasterRole, type LaterParts } from './master.ts';
import { joinCluster, openMembership } from './membership.ts';
import { createPeerServices, startMesh } from './peers.ts';
import { createSourceRunner } from './sources.ts';
import { openStorage } from './storage.ts';
import { openSync } from './sync.ts';

export interface Daemon {
  readonly ready: {
    readonly peer: string;
    readonly mesh: readonly string[];
    readonly rest: string;
    readonly function_urls?: string;
  };
  /**
   * Prepares a graceful `stop`: transfers the leadership and waits for runs. When `force` aborts, unfinished runs are
   * returned to the queue immediately.
   */
  leave(force: AbortSignal): Promise<void>;
  /** Stops the components in reverse order. Idempotent. */
  stop(): Promise<void>;
  /** Reloads the REST certificate. */
  reload(): Promise<void>;
  /** Applies the options that can change at run time, and reports those that need a restart. */
  configure(next: NodeConfig): ConfigChanges;
  /** Resolves on a fatal error, such as a disk failure. The caller should stop the daemon and exit with an error. */
  readonly failed: Promise<Error>;
  /** For the checks of simulations. */
  readonly parts: Parts;
}

type Parts = Awaited<ReturnType<typeof buildParts>>;

const SERVING_WITHIN_MS = 1_000;

/**
 * Starts a node. A damaged log is rebuilt from the other members, if there are any.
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
    options.logger.warn(
      { lastIndex, hadIndex },
      'the log was damaged: missing entries are restored from other members',
    );
    return startOnce(config, options);
  }
}

async function startOnce(config: NodeConfig, options: StartOptions): Promise<Daemon> {
  await using stack = new AsyncDisposableStack();
  const live = new LiveConfig(config);
  const context = createContext(live.current, options, stack);
  const parts = await buildParts(context);
  await startParts(context, parts);

  const { mesh, rest, shutdown } = parts;
  const running = stack.move();
  let stopped: Promise<void> | null = null;
  return {
    ready: {
      peer: mesh.id,
      mesh: mesh.addresses(),
      rest: rest.url,
      ...(rest.functionUrls && { function_urls: rest.functionUrls }),
    },
    failed: context.failed,
    parts,
    leave: (force) => shutdown.drain(force),
    reload: () => rest.reloadTls(),
    configure: (next) => {
      const changes = live.apply(next);
      rest.limitRate(live.current.rateLimit);
      return changes;
    },
    stop: () => {
      stopped ??= running.disposeAsync();
      return stopped;
    },
  };
}

async function buildParts(context: Context) {
  // These closures are the only references to components that are built further down. Nothing calls the closures
  // before `startParts`.
  const ensureBlob = (sha256: string): Promise<boolean> => sync.blobSync.ensureDespiteOutage(sha256);
  const onOutput = (sha256: string): void => sync.pendingOutputs.add(sha256);
  const isMaster = (): boolean => masterRole.master() !== null;
  const announce = (): void => peers.gossiper.publish();
  const forProbes = () => ({ ...context.ports, ...invocations, urlOf: api.rest.functionUrlOf });
  const later: LaterParts = {
    clusterId: () => membership.clusterId(),
    problems: () => api.services.cluster.allProblems(),
    askOutcomes: (request) => invocations.invocations.activity.outcomes(request),
    readLog: async (task, sinceMs) =>
      (await invocations.invocations.activity.logs(task, { sinceMs })).entries,
    checkSource: (access) => sources.check(access),
    sendToQueue: (sending) => sources.sendToQueue(sending),
    unanswered: {
      has: (taskId) => invocations.invocations.outcomes.unanswered(taskId) !== undefined,
      record: (taskId, problem) => invocations.invocations.outcomes.recordCheck(taskId, problem),
    },
    probe: (task, signal, node) => probeServer(task, signal, forProbes(), node),
    probeDebugMode: (task, signal) => probeDebugMode(task, signal, forProbes()),
  };

  const acquireVolume: AcquireVolume = (order) => execution.volumes.acquire(order);
  const storage = await openStorage(context, {
    ensureBlob,
    onOutput,
    taskOf: (taskId) => cluster.stateStore.task(taskId),
    acquireVolume,
    networkPolicy: {
      rulesOf: (tenant) => cluster.stateStore.tenants.networkRulesOf(tenant),
      isExempt: (use) => cluster.stateStore.isExempt(use),
      machines: { hosts: () => membership.machines.hosts(), apis: () => membership.machines.apis() },
    },
  });
  const cluster = await openCluster(context, storage, isMaster);
  const sync = await openSync(context, { ...storage, ...cluster });
  const base = { ...storage, ...cluster, ...sync };

  const masterRole = createMasterRole(context, base, later);
  const execution = await openExecution(context, base, announce);
  const membership = await openMembership(context, { ...base, ...execution });
  const invocations = await openInvocations(context, { ...base, ...masterRole, ...execution, ...membership });
  const node = { ...base, ...masterRole, ...execution, ...membership, ...invocations };

  const api = createApi(context, node);
  const sources = createSourceRunner(context, { ...node, ...api });
  const peers = createPeerServices(context, { ...node, ...api });
  return { ...node, ...api, ...peers, sources };
}

async function startParts(context: Context, parts: Parts): Promise<void> {
  const { stack, startServices } = context;
  stack.defer(() => parts.gateways.stop());
  await parts.gateways.start();
  // Loading the ACME client blocks the event loop for about 200 ms, which a master should not do.
  if (context.config.https) await context.system.loadAuthority(context.clock);
  await startExecution(context, parts);
  await startMesh(parts);
  stack.defer(() => parts.watch.stop());
  await stack.use(parts.consensus).start();
  startServices(parts.masterLifecycle, parts.blobSync, parts.keySync, parts.modelSync);
  startServices(parts.heldToken, parts.gossiper, parts.rediscovery, parts.invocations, parts.sources);
  await joinCluster(context, parts);
  parts.machines.start(await stack.use(parts.rest).start());
  stack.defer(() => parts.machines.stop());
  // `giveUp` runs early in the shutdown, so that no component waits for a log write on a full disk.
  stack.defer(() => parts.store.giveUp());
  startServices(parts.loop);
  if (parts.certificates) startServices(parts.certificates);
  await untilServing(parts.common);
}

/**
 * Waits briefly for a master, because clients send requests as soon as they see `ready`. A node that creates a cluster
 * elects itself within milliseconds, and a member learns of the master with the next heartbeat. Waiting longer would
 * not help.
 */
function untilServing({ consensus, stateStore, mesh: { id: self }, clock }: Parts['common']): Promise<void> {
  const serves = (): boolean => {
    const { leader, ready } = consensus.status();
    // A single-member cluster raises its feature level immediately, so wait for that too.
    if (stateStore.members().length === 1 && stateStore.featureLevel < SUPPORTED_LEVEL) return false;
    // A leader serves requests only once it is ready.
    return leader !== null && (leader !== self || ready) && stateStore.member(self) !== undefined;
  };
  return new Promise((resolve) => {
    const done = (): void => {
      for (const cancel of cancels) cancel();
      resolve();
    };
    const check = (): void => {
      if (serves()) done();
    };
    const cancels = [
      clock.after(SERVING_WITHIN_MS, done),
      consensus.onChange(check),
      stateStore.onApplied(check),
      stateStore.onReplaced(check),
    ];
    check();
  });
}

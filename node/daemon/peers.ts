/** Builds the services that other members use (status gossip, RPCs and blob pushes), and connects them to the mesh. */

import { Gossiper } from '../api/service/status/gossiper.ts';
import { NodeStatusReporter } from '../api/service/status/node-status.ts';
import { VERSION } from '../base/lib/version.ts';
import { isCritical } from '../base/os/disk-reserve.ts';
import { loadIdentity } from '../cluster/membership/cluster-identity.ts';
import { resultBlobs } from '../cluster/state/blobs.ts';
import { PushIntake } from '../cluster/store/blobs/push-intake.ts';
import type { ApiParts } from './api.ts';
import type { ClusterParts } from './cluster.ts';
import { recordedOptionsOf } from './config/recorded.ts';
import type { Context } from './context.ts';
import type { ExecutionParts } from './execution.ts';
import type { InvocationParts } from './invocations.ts';
import type { MasterParts } from './master.ts';
import type { MembershipParts } from './membership.ts';
import { duplicateIdentityError } from './preflight.ts';
import { RpcRouter } from './rpc-router.ts';
import type { StorageParts } from './storage.ts';
import type { SyncParts } from './sync.ts';

type PeerParts = ReturnType<typeof createPeerServices>;

export function createPeerServices(
  context: Context,
  parts: StorageParts &
    ClusterParts &
    SyncParts &
    MasterParts &
    ExecutionParts &
    MembershipParts &
    InvocationParts &
    ApiParts,
) {
  const { config, options, clock, log, health, onFatal, changed } = context;
  const { reserve, executor, functions } = parts;
  const { common, stateStore, statusCache, mesh, lastDigest, check } = parts;
  const { host, blobSync, modelSync, keySync, maxBytes } = parts;
  const { masterLifecycle, master } = parts;
  const { attempts, topology, profilers, interpreters, enforcement, shutdown } = parts;
  const { clusterId } = parts;
  const { rest } = parts;

  const takesRuns = (): boolean => reserve.shortage === null && !shutdown.isStopping;
  const lowDisk = () =>
    reserve.status?.isLow ? { takesCalls: !isCritical(reserve.status) && !shutdown.isStopping } : undefined;
  const self = new NodeStatusReporter(
    { name: config.name, version: VERSION, labels: config.label, memoryLimit: config.memoryLimit },
    {
      ...common,
      clusterId,
      blobStoreSetting: () => config.blobStore,
      observes: () => config.observe,
      nodeOptions: () => recordedOptionsOf(config),
      topology,
      attempts,
      profilers,
      interpreters,
      functions,
      executor,
      host,
      modelSync,
      masterLifecycle,
      check,
      readMachine: context.system.readMachine,
      takesRuns,
      lowDisk,
      dataDisk: () => reserve.statusOf(config.dataDir),
      logProgress: () => common.consensus.logProgress(),
      ownProblems: () => health.problems(),
      enforcement,
      lastDigest,
      rest,
    },
  );
  const gossiper = new Gossiper({
    mesh,
    statusCache,
    self,
    changed,
    clock,
    members: () => stateStore.members().length,
  });
  // A peer's report of a duplicate identity is not trusted. This node checks for itself, and exits only if the other
  // process is older.
  const onDuplicateReport = async (addresses: readonly string[]): Promise<void> => {
    const duplicate = await mesh.findDuplicate(addresses);
    if (duplicate === null) return;
    const reason = duplicateIdentityError(duplicate);
    log('mesh').error({}, reason.message);
    onFatal(reason);
  };
  const control = new RpcRouter({
    ...common,
    master,
    attempts,
    keys: keySync,
    volumes: parts.volumes.jobs,
    volumeChecks: parts.volumes.checks,
    ephemeral: parts.ephemeral,
    log: options.logger,
    onDuplicateReport,
    invocations: {
      preload: (request) => parts.invocations.preload(request),
      report: (request) => parts.gateways.sync('reports').then(() => parts.invocations.report(request)),
    },
    syncListeners: () => parts.rest.sync(),
    issueLinkPass: (member, kind) => parts.gateways.issuePass(member, kind),
  });
  const pushGate = new PushIntake({ maxBytes }, { blobSync, isMaster: (id) => control.isMaster(id), clock });
  stateStore.onApplied((command, { ok }) => ok && pushGate.committed(resultBlobs(command)));
  return { self, gossiper, control, pushGate };
}

export async function startMesh(
  parts: StorageParts & ClusterParts & MembershipParts & ApiParts & InvocationParts & PeerParts,
): Promise<void> {
  const { store } = parts;
  const { statusCache, mesh, consensus, levels, digests } = parts;
  const { membership } = parts;
  const { rest, gateways } = parts;
  const { self, control, pushGate } = parts;

  // This node is not listening yet, so anything that responds with this node's key at its last address is a second
  // process.
  const known = await loadIdentity(store);
  const duplicate = await mesh.findDuplicate(known?.peers.find(({ id }) => id === mesh.id)?.addresses ?? []);
  if (duplicate !== null) throw duplicateIdentityError(duplicate);
  await mesh.start({
    pushGate,
    onRaftFrame: (from, frame) => {
      if (!levels.isOutdated(from)) consensus.receive(from, frame);
    },
    onControl: (from, request) => control.answer(from, request),
    onInvoke: (taskId, call) => parts.invocations.serve(taskId, call),
    onCallLink: (passId, socket) => gateways.takeLink(passId, socket),
    onHttp: (from, stream) => rest.acceptForwarded(stream, from),
    onCapacity: (notice) => statusCache.receive(levels.screen(notice)),
    onDigest: (digest) => digests.receive(digest),
    onJoin: (from, request, proof) => membership.handleJoin(from, request, proof),
    onRemovalQuery: (from, query) => parts.removalCheck.respond(from, query),
    onInspect: () => self.inspection(),
    // A reconnection needs no action, because the next heartbeat reveals which log entries the member lacks.
    onPeerChange: (id, connected) => {
      if (connected) return;
      consensus.peerLost(id);
      gateways.dropLinks(id);
    },
    onDuplicate: (id) => statusCache.forget(id),
  });
}

/** Builds the replicated state, the mesh and consensus. */
import { join } from 'node:path';
import type { ClusterDigest } from '../../protocols/schema/capacity.ts';
import { traceIdOf } from '../../protocols/schema/trace.ts';
import { EventLog } from '../api/service/events/event-log.ts';
import { RunWatch } from '../api/service/run-watch.ts';
import { DigestCache } from '../api/service/status/digest-cache.ts';
import { StateCheck } from '../api/service/status/state-check.ts';
import type { Logger } from '../base/lib/ports.ts';
import { VERSION } from '../base/lib/version.ts';
import { LAN } from '../base/net/join-targets.ts';
import { systemClock, systemRandom } from '../base/os/adapters.ts';
import type { OtlpTracing } from '../base/tracing/otlp-tracing.ts';
import { ConsensusDriver } from '../cluster/consensus/driver.ts';
import { JoinAuthenticator } from '../cluster/membership/join-authenticator.ts';
import { LevelGuard } from '../cluster/membership/level-guard.ts';
import { NodeStatusCache } from '../cluster/membership/node-status-cache.ts';
import { STALLED, stallLimitMs } from '../cluster/membership/stall.ts';
import { StateStore } from '../cluster/state/state-store.ts';
import type { ApplyResult } from '../cluster/state/types.ts';
import type { NodeConfig } from './config/config.ts';
import type { Context } from './context.ts';
import { fetchChunk } from './rpc-router.ts';
import type { StorageParts } from './storage.ts';

export type ClusterParts = Awaited<ReturnType<typeof openCluster>>;

export async function openCluster(context: Context, parts: StorageParts, isMaster: () => boolean) {
  const { config, options, stack, clock, ports, log, health, onFatal, startServices } = context;
  const { store, token, blobStore } = parts;

  const stateStore = new StateStore();
  const statusCache = new NodeStatusCache({
    commitIndex(): number | null {
      const own = consensus.liveCommitIndex;
      // A stalled node may learn of commits only by gossip.
      return own === null || isMaster() ? own : Math.max(own, digests.newest?.commitIndex ?? 0);
    },
    stallLimitMs: stallLimitMs(config.electionTimeoutMs),
    clock,
    logger: log('membership'),
  });
  stateStore.onApplied((command, { ok }) => {
    if (ok && command.type === 'member-remove') statusCache.forget(command.id);
  });
  stateStore.onReplaced(() => statusCache.retainOnly((id) => stateStore.member(id) !== undefined));
  const levels = new LevelGuard({ stateStore, statusCache, store, onFatal });
  const watch = new RunWatch({ stateStore, clock });
  const events = new EventLog({}, { stateStore });

  const digests = new DigestCache({ status: () => consensus.status(), clock });
  const lastDigest = (): ClusterDigest | null => digests.newest;
  const check = new StateCheck({}, { stateStore, lastDigest });
  startServices(check);
  const caughtUp = (): boolean => isMaster() || digests.isCaughtUp();
  const authenticator = new JoinAuthenticator({ token }, { stateStore, caughtUp, clock });
  const mesh = stack.use(
    await context.system.openMesh(
      {
        listen: config.listen,
        announce: config.announce,
        mdns: config.mdns || config.join.includes(LAN),
        keyFile: join(config.dataDir, 'peer-key'),
        allowDial: config.allowDial,
        trustedTargets: config.join,
      },
      { ...ports, logger: log('mesh'), blobStore, authenticator },
    ),
  );
  clock.memberTimes = () => {
    const members = stateStore.members();
    const timesMs = members.flatMap(({ id }) => (id === mesh.id ? [] : (statusCache.timeOf(id) ?? [])));
    return { members: members.length, timesMs };
  };
  const tracing = await openTracing(config, { node: mesh.id, logger: log('tracing') });
  if (tracing !== null) {
    stack.use(tracing);
    options.logger.traceOfRun = (id) => {
      const at = tracing.ofRun(stateStore.run(id)?.spec ?? { id });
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
      snapshotEntries: config.compactAfter,
      trailingEntries: Math.floor(config.compactAfter / 5),
      onFatal,
    },
    {
      ...ports,
      store,
      machine: stateStore,
      logger: log('consensus'),
      link,
      fetchChunk: (...part) => fetchChunk(mesh, ...part),
    },
  );
  const common = { consensus, stateStore, statusCache, mesh, clock };
  const stallWarning = (): string | null => (statusCache.get(mesh.id)?.isStalled ? STALLED : null);

  health.add('node-stalled', stallWarning);
  health.add('raft-impaired', () => consensus.healthWarning);
  health.add('state-diverged', () => check.healthWarning);
  return {
    common,
    stateStore,
    statusCache,
    mesh,
    consensus,
    levels,
    watch,
    events,
    digests,
    lastDigest,
    caughtUp,
    stallWarning,
    check,
    traces,
  };
}

/** The OpenTelemetry resource attributes that identify this node. */
export const otlpResource = (name: string, node: string): Record<string, string> => ({
  'service.name': 'fsched',
  'service.version': VERSION,
  'service.instance.id': node,
  'fsched.node.name': name,
});

/** Sets up tracing. Returns null, without loading the tracing library, if no collector is configured. */
async function openTracing(
  { otlpEndpoint: endpoint, name }: NodeConfig,
  { node, logger }: { readonly node: string; readonly logger: Logger },
): Promise<OtlpTracing | null> {
  if (endpoint === null) return null;
  const { OtlpTracing } = await import('../base/tracing/otlp-tracing.ts');
  const resource = otlpResource(name, node);
  return new OtlpTracing({ endpoint, resource }, { clock: systemClock, random: systemRandom, logger });
}

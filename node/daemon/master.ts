/** Builds the master role, which is active only while this node leads. */

import { joinKey, tokenId } from '../../protocols/proof/token-keys.ts';
import type { Output, Run } from '../../protocols/schema/run.ts';
import { presentEvent } from '../api/rest/schemas/webhooks.ts';
import { MasterLifecycle } from '../api/service/master-lifecycle.ts';
import { namesOfRun } from '../api/service/run-list.ts';
import { readOutput } from '../api/service/run-output.ts';
import { EventLoopMonitor } from '../api/service/status/event-loop-monitor.ts';
import { optionsWarning, silenceWarning } from '../master/backups/restoration.ts';
import { LevelRaiser } from '../master/cluster/feature-level.ts';
import { aliasProblems } from '../master/functions/pinned-aliases.ts';
import { Master, type MasterDependencies } from '../master/master.ts';
import { proposeTo } from '../master/propose.ts';
import { backupParts } from './backups.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { StorageParts } from './storage.ts';
import type { SyncParts } from './sync.ts';

const WEBHOOK_TIMEOUT_MS = 15_000;

/** What the master needs from the parts that are built after it. */
export type LaterParts = Pick<
  MasterDependencies,
  | 'checkSource'
  | 'sendToQueue'
  | 'probe'
  | 'probeDebugMode'
  | 'unanswered'
  | 'clusterId'
  | 'problems'
  | 'askOutcomes'
  | 'readLog'
>;
export type MasterParts = ReturnType<typeof createMasterRole>;

export function createMasterRole(
  context: Context,
  parts: StorageParts & ClusterParts & SyncParts,
  later: LaterParts,
) {
  const { config, system, clock, ports, log, health, onChange } = context;
  const { token, blobStore, functions, keys } = parts;
  const { common, stateStore, consensus, watch, traces } = parts;
  const { host, history } = parts;

  const masterParts = {
    history,
    ...common,
    ...traces,
    ...ports,
    blobStore,
    diskStatus: () => parts.reserve.statusOf(config.dataDir),
    bundles: functions.bundles,
    images: functions.images,
    keys,
    host,
    watch,
    post: system.postBy({ timeoutMs: WEBHOOK_TIMEOUT_MS }, parts.outbound.ofOperator),
    connectBroker: system.connectBroker,
    permitFor: parts.outbound.permitFor,
    lookup: system.lookUp,
    authority: () => system.loadAuthority(clock),
    ...later,
    ...backupParts(context, parts, later.clusterId),
    createBlobService: parts.createBlobService,
    ensureBlob: (sha256: string, size: number) => parts.blobSync.ensure(sha256, size),
    readOutput: (output: Output) => readOutput(output, blobStore, (sha256) => parts.blobSync.ensure(sha256)),
    eventOf: (run: Run) => presentEvent(run, namesOfRun(run, stateStore)),
    ownToken: token === null ? null : { id: tokenId(token), key: joinKey(token) },
    logger: log('master'),
  };
  const createMaster = (): Master => new Master(config, masterParts);
  const masterLifecycle = new MasterLifecycle({
    consensus,
    stateStore,
    createRaiser: () =>
      new LevelRaiser({
        ...masterParts,
        self: common.mesh.id,
        voters: () => consensus.status().configuration.voters,
        propose: proposeTo(consensus, masterParts),
      }),
    watch,
    onChange,
    create: createMaster,
    clock,
    logger: log('master'),
  });
  const master = (): Master | null => masterLifecycle.master;
  const transferLeadership = (): boolean => master()?.leaderTransfer.begin(null).ok === true;
  const loop = new EventLoopMonitor(config, {
    readLag: system.watchLag(config.heartbeatMs),
    transferLeadership,
    clock,
    logger: log('service'),
  });

  const backups = { kind: 'backup', tenant: null, name: null } as const;
  const notices = () => stateStore.members().flatMap(({ id }) => parts.statusCache.get(id)?.notice ?? []);
  health.add('overloaded', () => loop.healthWarning);
  health.add('archive-failing', () => master()?.archiver.healthWarning);
  health.add('program-missing', () => master()?.scheduler.healthWarning);
  health.add('node-ejected', () => master()?.budgets.healthWarning);
  health.add('webhook-failing', () => master()?.notifier.healthWarning);
  health.add('blob-migration', () => master()?.blobs.healthWarning);
  health.add('restore-pending', () => master()?.restores.healthWarning, backups);
  health.add('backup-failing', () => master()?.backups.healthWarning, backups);
  health.add('restored-copy', () => master() && silenceWarning(stateStore, later.clusterId()));
  health.add(
    'restored-options',
    () => master() && stateStore.restoration && optionsWarning(stateStore, notices()),
  );
  health.addAll(() => master()?.certificates.problems() ?? []);
  health.addAll(() => master()?.budgets.workers.problems() ?? []);
  health.addAll(() => master()?.triggers.problems() ?? []);
  health.addAll(() => master()?.sources.problems() ?? []);
  health.addAll(() => master()?.asyncEvents.deliveries.problems() ?? []);
  health.addAll(() => master()?.excluded.problems() ?? []);
  health.addAll(() => (master() ? aliasProblems(stateStore) : []));
  return { masterLifecycle, master, loop };
}

/** Builds peer discovery and membership, and founds or joins the cluster. */
import { join } from 'node:path';
import { StartError } from '../base/lib/start-error.ts';
import { Discovery } from '../cluster/membership/discovery.ts';
import { JoinTokenWatch } from '../cluster/membership/join-token-watch.ts';
import { Machines } from '../cluster/membership/machines.ts';
import { Membership } from '../cluster/membership/membership.ts';
import { PeerRediscovery } from '../cluster/membership/peer-rediscovery.ts';
import { locationsOf, ReachabilityCheck } from '../cluster/membership/reachability.ts';
import { RemovalCheck } from '../cluster/membership/removal-check.ts';
import { withVolumesOf } from '../worker/volumes/stored-volumes.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { ExecutionParts } from './execution.ts';
import type { StorageParts } from './storage.ts';
import type { SyncParts } from './sync.ts';

export type MembershipParts = Awaited<ReturnType<typeof openMembership>>;

export async function openMembership(
  context: Context,
  parts: StorageParts & ClusterParts & SyncParts & ExecutionParts,
) {
  const { config, clock, ports, log, health } = context;
  const { store, apiToken } = parts;
  const { common, stateStore, mesh } = parts;
  const { keySync } = parts;
  const { attempts } = parts;

  const heldToken = new JoinTokenWatch(
    { ownFile: join(config.dataDir, 'join-token'), givenFile: config.tokenFile },
    { stateStore, clock, logger: log('membership') },
  );
  // Kills this node's runs without reporting them. The master requeues them on other nodes.
  const onRemoved = (): void => {
    attempts.abandonAll();
    keySync.forget();
  };
  const withVolumes = (message: string): string => withVolumesOf(config.dataDir, message);
  const discovery = new Discovery(
    { targets: config.join },
    { neighbours: () => mesh.neighbours(), logger: log('membership') },
  );
  const membership = new Membership(
    { name: config.name, join: config.join, apiToken },
    { ...common, ...ports, store, discovery, onRemoved, withVolumes, logger: log('membership') },
  );
  const self = membership.self.bind(membership);
  const machines = new Machines({ ...common, self, readAddresses: context.system.listAddresses });
  const removalCheck = new RemovalCheck({ ...common, membership });
  const rediscovery = new PeerRediscovery({ ...common, discovery, logger: log('membership') });
  const reach = new ReachabilityCheck({ joined: await locationsOf(config.join) }, { mesh, stateStore });
  const clusterId = (): string | null => membership.clusterId;
  const knownPeers = membership.knownPeers.bind(membership);

  health.add('token-revoked', () => heldToken.healthWarning);
  health.add('unreachable', () => reach.healthWarning);
  health.add('addresses-exposed', () => machines.healthWarning);
  return { membership, machines, removalCheck, heldToken, rediscovery, reach, clusterId, knownPeers };
}

export async function joinCluster(context: Context, parts: MembershipParts): Promise<void> {
  const { stack, log } = context;
  const { membership, reach } = parts;

  stack.defer(() => membership.stop());
  const joined = await membership.start();
  if (!joined.ok) throw new StartError('MEMBERSHIP', joined.error.message);
  context.startServices(parts.removalCheck);
  if (reach.healthWarning !== null) log('mesh').warn({}, reach.healthWarning);
}

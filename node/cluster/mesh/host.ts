/** Creates this node's libp2p host with the mesh's admission control, and dials members. */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Libp2p } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { KnownPeer } from '../../../protocols/schema/member.ts';
import { orNull } from '../../base/lib/or-null.ts';
import type { DialRules } from '../../base/net/dial-rules.ts';
import type { NodeId } from '../consensus/types.ts';
import { dialable } from './dialable.ts';
import type { Gate } from './gate.ts';
import type { GossipGuard } from './gossip-guard.ts';
import { createHost, type HostOptions, type WithIdentify } from './libp2p-settings.ts';
import { MemberRegistrar } from './member-registrar.ts';
import type { PeerTable } from './peer-table.ts';

export interface GatedHost {
  readonly host: Libp2p<WithIdentify & { gossip: GossipSub }>;
  readonly registrar: MemberRegistrar;
}

/**
 * Creates a libp2p host, without starting it. The connection gate decides which connections are admitted, and the host
 * gossips only with members.
 */
export async function createGatedHost(
  options: Omit<HostOptions, 'gater'>,
  dependencies: { readonly table: PeerTable; readonly gate: Gate; readonly guard: GossipGuard },
): Promise<GatedHost> {
  const { table, gate, guard } = dependencies;
  const acceptsGossip = (id: NodeId) => table.isMember(id) && !guard.isMuted(id);
  const onBytes = (id: NodeId, count: number) => guard.received(id, count);
  const { gater } = gate;
  const made = Promise.withResolvers<MemberRegistrar>();
  const host = await createHost({ ...options, gater }, (components) => {
    const { peerId, peerStore, connectionManager, logger } = components;
    const registrar = new MemberRegistrar({ registrar: components.registrar, acceptsGossip, onBytes });
    made.resolve(registrar);
    return { privateKey: options.privateKey, peerId, peerStore, connectionManager, logger, registrar };
  });
  return { host, registrar: await made.promise };
}

/** Dials a member once, trying its known and permitted addresses in order. Rejects if none responds. */
export async function dialMember(
  host: Libp2p,
  { id, addresses }: KnownPeer,
  rules: DialRules,
): Promise<void> {
  // Use the addresses in the cluster state first, then those that the peer reported when it was last connected.
  const known = new Set(addresses);
  const peerId = peerIdFromString(id);
  if (await host.peerStore.has(peerId)) {
    for (const heard of (await host.peerStore.get(peerId)).addresses) known.add(heard.multiaddr.toString());
  }
  const withIds = [...known].flatMap((address) => withPeerId(address, id));
  const permitted = await Promise.all(withIds.map((address) => dialable(address, rules).catch(() => [])));
  // Given an empty list, libp2p would dial any address that it knows.
  if (permitted.flat().length === 0) throw new Error('no address of the member may be dialled');
  await host.dial(permitted.flat());
}

/** Appends the peer id, so that a different peer at that address is rejected. Returns [] for an invalid address. */
function withPeerId(address: string, id: NodeId): Multiaddr[] {
  const own = `/p2p/${id}`;
  return orNull(() => [multiaddr(address.endsWith(own) ? address : `${address}${own}`)]) ?? [];
}

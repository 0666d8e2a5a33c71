/** Cluster members and their addresses. */
import Type from 'typebox';
import {
  Addresses,
  AdvertisedAddresses,
  listOf,
  moment,
  name,
  nullable,
  PeerId,
  Sha256,
  type Value,
  whole,
} from './fields.ts';
import { TokenId } from './token.ts';

export const NewMember = Type.Object({
  id: PeerId,
  name: name(64),
  addresses: AdvertisedAddresses,
  /**
   * The `apiTokenHash` of the token in the node's data directory. Null if the node has no token or runs an older
   * version.
   */
  apiToken: nullable(Sha256),
});
/** A node that asks to join, or a member whose name or addresses have changed. */
export type NewMember = Value<typeof NewMember>;

export const MAX_MACHINE_RANGES = 256;

/** The addresses of a member's machine, whether or not the mesh uses them. */
export const MachineAddresses = Type.Object({
  /** Addresses and CIDR ranges. They contain all public addresses, and some private ones. */
  ranges: listOf(name(64), MAX_MACHINE_RANGES),
  /** The address that the REST server is bound to. */
  api: Type.Object({ host: name(64), port: whole({ maximum: 65_535 }) }),
});
export type MachineAddresses = Value<typeof MachineAddresses>;

export const Member = Type.Object({
  ...NewMember.properties,
  addresses: Addresses,
  mayVote: Type.Boolean({ description: 'Whether the node can become a voter.' }),
  /**
   * The id of the token with which the member joined. Null if the member created the cluster, or joined before tokens
   * had ids.
   */
  joinedBy: nullable(TokenId),
  joinedAtMs: moment(),
  machine: Type.Optional(MachineAddresses),
});
export type Member = Value<typeof Member>;

export const KnownPeer = Type.Object({ id: PeerId, addresses: Addresses });
/** A peer that the mesh's connection gate admits. */
export type KnownPeer = Value<typeof KnownPeer>;

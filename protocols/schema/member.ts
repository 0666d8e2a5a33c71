/** Cluster members and their addresses. */
import Type from 'typebox';
import {
  Addresses,
  AdvertisedAddresses,
  moment,
  name,
  nullable,
  PeerId,
  Sha256,
  type Value,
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
});
export type Member = Value<typeof Member>;

export const KnownPeer = Type.Object({ id: PeerId, addresses: Addresses });
/** A peer that the mesh's connection gate admits. */
export type KnownPeer = Value<typeof KnownPeer>;

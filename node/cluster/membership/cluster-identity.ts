/** This node's cluster id and last known peers, which it needs before its log is replayed. */

import Type from 'typebox';
import {
  ClusterId,
  listOf,
  MAX_MEMBERS,
  nullable,
  PeerId,
  type Value,
} from '../../../protocols/schema/fields.ts';
import { KnownPeer } from '../../../protocols/schema/member.ts';
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import type { LogStore } from '../consensus/log-store.ts';

const Format1 = Type.Object({
  format: Type.Literal(1),
  clusterId: ClusterId,
  /** True on the node that founded the cluster. Only that node may write the first log entry. */
  founder: Type.Boolean(),
  peers: listOf(KnownPeer, MAX_MEMBERS),
  /**
   * True once this node knows that it was removed. The log may not show this after a restart: the commit of an entry
   * is persisted only with the next entry, which a removed node never receives.
   */
  removed: Type.Boolean(),
});

const ClusterIdentity = Type.Object({
  ...Format1.properties,
  /** Version of the stored format. A format change takes the next number and must still read the earlier ones. */
  format: Type.Literal(2),
  /**
   * The member that admitted this node, or null if none is known. This node trusts that member while its own log is
   * empty.
   */
  introducer: nullable(PeerId),
});
export type ClusterIdentity = Omit<Value<typeof ClusterIdentity>, 'format'>;

type Store = Pick<LogStore, 'get' | 'put'>;
const KEY = 'cluster';

export class ClusterIdentityError extends Error {
  override readonly name = 'ClusterIdentityError';
  readonly code = 'DAMAGED';

  constructor(cause: unknown) {
    super(`the cluster identity in the data directory is damaged; ${MOVE_AWAY}, and rejoin the cluster`, {
      cause,
    });
  }
}

/**
 * Loads the stored identity. Returns null if this node has never been in a cluster.
 * @throws ClusterIdentityError
 */
export async function loadIdentity(store: Store): Promise<ClusterIdentity | null> {
  const bytes = await store.get(KEY);
  if (bytes === null) return null;
  try {
    const { format: _, ...identity } = decode(Type.Union([ClusterIdentity, Format1]), bytes);
    return { introducer: null, ...identity };
  } catch (cause) {
    throw new ClusterIdentityError(cause);
  }
}

export async function saveIdentity(store: Store, identity: ClusterIdentity): Promise<void> {
  await store.put(KEY, encode(ClusterIdentity, { format: 2, ...identity }));
}

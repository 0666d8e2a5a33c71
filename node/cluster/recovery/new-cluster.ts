/** Appends the entries that turn an existing log into the log of a new single-node cluster. */

import type { BlobStorage } from '../../../protocols/schema/blob-storage.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import type { LogStore } from '../consensus/log-store.ts';
import type { Entry, NodeId } from '../consensus/types.ts';
import { saveIdentity } from '../membership/cluster-identity.ts';
import { encodeCommand } from '../state/commands.ts';

export interface NewCluster {
  readonly node: NodeId;
  /** The id of the previous cluster, or null if unknown. */
  readonly clusterId: string | null;
  readonly newClusterId: string;
  /** Index of the log's last entry. */
  readonly lastIndex: number;
  /** The term of the appended entries. */
  readonly term: number;
  /** The members to leave out of the new cluster. */
  readonly removed: readonly { readonly id: NodeId }[];
  /** The action to record in the audit trail. */
  readonly action: 'recover' | 'restore';
  /**
   * The blob storage setting that prevents the new cluster from writing to the previous cluster's folder in the
   * bucket. Null if the setting need not change.
   */
  readonly storage: BlobStorage | null;
  /** Further changes of the state. */
  readonly commands?: readonly Command[];
}

export async function foundNewCluster(store: LogStore, newCluster: NewCluster, atMs: number): Promise<void> {
  const { node, newClusterId, lastIndex, term } = newCluster;
  const configuration = { voters: [node], learners: [] };
  const added: Entry[] = [{ kind: 'configuration', term, index: lastIndex + 1, configuration }];
  for (const command of commandsOf(newCluster, atMs)) {
    const index = lastIndex + 1 + added.length;
    added.push({ kind: 'command', term, index, data: encodeCommand(command) });
  }
  const commitIndex = lastIndex + added.length;
  await store.write({ hardState: { term, votedFor: node, commitIndex }, entries: added });
  await saveIdentity(store, {
    clusterId: newClusterId,
    founder: true,
    peers: [{ id: node, addresses: [] }],
    removed: false,
    introducer: null,
  });
}

/**
 * Records the action in the audit trail, and removes the other members so that they cannot rejoin by themselves. It
 * suspends all tokens, because the entries that this log lacks may have revoked any of them.
 */
function commandsOf(
  { node, clusterId, newClusterId, removed, action, storage, commands = [] }: NewCluster,
  atMs: number,
): readonly Command[] {
  const entry = {
    atMs,
    who: `operator (fsched ${action})`,
    tokenId: null,
    node,
    action,
    subject: `cluster ${clusterId ?? 'unknown'} as ${newClusterId}`,
  };
  return [
    { type: 'audit', entry },
    ...removed.map(({ id }): Command => ({ type: 'member-remove', id, atMs })),
    { type: 'feature-level', level: SUPPORTED_LEVEL, members: [node] },
    { type: 'tokens-suspend', atMs },
    ...(storage === null ? [] : [{ type: 'blob-storage-set', storage } as const]),
    ...commands,
  ];
}

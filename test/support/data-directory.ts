/** Creates data directories with a key, an identity and a log whose commands the test chooses. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { encode as encodeCbor } from 'cborg';
import type { Configuration, Entry } from '../../node/cluster/consensus/types.ts';
import { loadKey } from '../../node/cluster/mesh/key-file.ts';
import type { System } from '../../node/daemon/system.ts';

/** Creates the key in `dataDir` if necessary, and returns the peer id of a node that starts there. */
export async function peerIdIn(dataDir: string): Promise<string> {
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  return peerIdFromPrivateKey(await loadKey(join(dataDir, 'peer-key'))).toString();
}

export interface StoredNode {
  readonly founder: boolean;
  /** The peers that the node knew. */
  readonly peers: readonly { readonly id: string; readonly addresses: readonly string[] }[];
  readonly configuration: Configuration;
  /** Encoded log entries. See `format1`. */
  readonly commands: readonly Uint8Array[];
  readonly tokenFile: string;
}

/** Writes a node's data directory. The identity is in format 1, which every version reads. */
export async function writeDataDirectory(
  dataDir: string,
  left: StoredNode,
  open: System['openLogStore'],
): Promise<void> {
  const { founder, peers, configuration, commands, tokenFile } = left;
  await using store = await open({ directory: join(dataDir, 'log') });
  const term = 1;
  const entries: Entry[] = [
    { kind: 'configuration', term, index: 1, configuration },
    ...commands.map((data, at): Entry => ({ kind: 'command', term, index: at + 2, data })),
  ];
  await store.write({ hardState: { term, votedFor: null, commitIndex: entries.length }, entries });
  const identity = { format: 1, clusterId: 'c0ffee', founder, peers, removed: false };
  await store.put('cluster', encodeCbor(identity));
  await writeFile(join(dataDir, 'join-token'), `${tokenFile}\n`, { mode: 0o600 });
}

/** Encodes a command in format 1. */
export const format1 = (command: object): Uint8Array => Uint8Array.from([1, ...encodeCbor(command)]);

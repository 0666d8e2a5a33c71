/** The real reader and writer of the run archive, with blobs in memory and a fake log that commits asynchronously. */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { encodeCommand } from '../../node/cluster/state/commands.ts';
import type { StateStore } from '../../node/cluster/state/state-store.ts';
import { RunHistory } from '../../node/cluster/store/history/run-history.ts';
import { ArchiveWriter } from '../../node/master/archive/writer.ts';
import { EventStore } from '../../node/master/runs/event-store.ts';
import type { Command } from '../../protocols/schema/command.ts';
import { type Answer, succeed } from '../../protocols/schema/outcome.ts';

export function memoryArchive(stateStore: StateStore, blobs = new Map<string, Uint8Array>()) {
  const hooks = {
    replicate: async (): Promise<Answer<void>> => succeed(undefined),
    beforeApply: (_command: Command): void => {},
  };
  const blobStore = {
    open: async (sha256: string) => {
      const bytes = blobs.get(sha256);
      return bytes ? { size: bytes.length, content: Readable.from([bytes]) } : null;
    },
    ingest: async (content: AsyncIterable<Uint8Array>) => {
      const bytes = await buffer(content);
      const sha256 = hash('sha256', bytes);
      blobs.set(sha256, bytes);
      return succeed({ sha256, size: bytes.length });
    },
  };
  const history = new RunHistory({ stateStore, blobStore, ensureBlob: async (sha256) => blobs.has(sha256) });
  const propose = async (command: Command) => {
    await nextTurn();
    hooks.beforeApply(command);
    await nextTurn();
    return succeed(stateStore.apply(encodeCommand(command), 0));
  };
  const writer = new ArchiveWriter({
    stateStore,
    history,
    blobStore,
    propose,
    replicate: () => hooks.replicate(),
  });
  const events = new EventStore({
    blobStore,
    replicate: () => hooks.replicate(),
    reserve: () => succeed(new DisposableStack()),
    readOutput: async (output) => (output.kind === 'blob' && blobs.get(output.sha256)) || null,
  });
  return { events, history, writer, blobStore, blobs, hooks };
}

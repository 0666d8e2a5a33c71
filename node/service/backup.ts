/** Streams a backup of this node's current view of the cluster, without pausing the cluster. */
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { BlobShelf } from '../../protocols/blob/index.ts';
import type { Segment } from '../../protocols/schema/archive.ts';
import type { Consensus } from '../consensus/types.ts';
import type { Clock, Logger } from '../lib/ports.ts';
import { VERSION } from '../lib/version.ts';
import { type BackupFile, writeBackup } from '../recovery/backup-file.ts';
import type { StateStore } from '../state/state-store.ts';
import type { BlobKeeper } from '../store/blob-keeper.ts';

export interface BackupDependencies {
  readonly consensus: Pick<Consensus<unknown>, 'status'>;
  readonly stateStore: Pick<StateStore, 'snapshot' | 'archive' | 'featureLevel'>;
  readonly keeper: Pick<BlobKeeper, 'named' | 'ensure' | 'blobsIn'>;
  readonly shelf: Pick<BlobShelf, 'open'>;
  readonly clusterId: () => string | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

export function openBackup(dependencies: BackupDependencies): Readable {
  const { consensus, stateStore, keeper, clusterId, clock, logger } = dependencies;
  const { appliedIndex: index, term } = consensus.status();
  const { featureLevel } = stateStore;
  const head = {
    clusterId: clusterId(),
    version: VERSION,
    featureLevel,
    index,
    term,
    takenAtMs: clock.nowMs(),
  };
  // The blob names and the snapshot both reflect this moment, however late they are read.
  const names = withArchived(keeper.named(), stateStore.archive.segments, keeper);
  const content = writeBackup(head, yieldBetween(stateStore.snapshot()), filesOf(names, dependencies));
  const backup = Readable.from(content);
  // Log the cause, because the client sees only a truncated stream.
  backup.on('error', (err) => logger.error({ err }, 'backup failed'));
  return backup;
}

/** Yields to the event loop between chunks, because each takes several milliseconds to produce. */
async function* yieldBetween(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) {
    yield chunk;
    await nextTurn();
  }
}

/** Adds the blobs of archived runs, each once. The summary of the backup reports a missing segment. */
async function* withArchived(
  names: Set<string>,
  segments: readonly Segment[],
  keeper: BackupDependencies['keeper'],
): AsyncGenerator<string> {
  yield* names;
  for (const segment of segments)
    for (const { sha256 } of (await keeper.blobsIn(segment)) ?? []) {
      if (!names.has(sha256)) yield sha256;
      names.add(sha256);
    }
}

/** Opens each blob, fetching it from another member if necessary. Skips blobs that no member has. */
async function* filesOf(
  names: AsyncIterable<string>,
  { keeper, shelf, logger }: BackupDependencies,
): AsyncGenerator<BackupFile> {
  for await (const sha256 of names) {
    const file = (await keeper.ensure(sha256)) ? await shelf.open(sha256) : null;
    if (file === null) {
      logger.warn({ sha256 }, 'backup lacks a file that no member has');
      continue;
    }
    try {
      yield { sha256, ...file };
    } finally {
      file.content.destroy();
    }
  }
}

/** Writes the archives of volumes as of one moment, from copies, while their functions keep running. */
import { basename } from 'node:path';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import { copyLive } from './live-copy.ts';
import type { NodeVolumes } from './node-volumes.ts';
import { MIRRORED } from './tool-scripts.ts';
import type { RunTool } from './tools.ts';
import type { VolumeStore } from './volume-store.ts';

export interface SnapshotDependencies {
  readonly store: Pick<VolumeStore, 'open' | 'makeTemporary' | 'awaitsSeed'>;
  readonly volumes: Pick<NodeVolumes, 'whileFrozen'>;
  readonly runTool: RunTool;
  readonly clock: Clock;
}

export interface SnapshotPart {
  readonly volume: Volume;
  /** The temporary directory that gets the volume's archive. */
  readonly directory: string;
}

/** All copies exist at the freeze. Each is then removed as soon as its archive is complete. */
export const snapshotBytes = (usedBytes: readonly number[]): number =>
  sumOf(usedBytes, (each) => each) + Math.max(...usedBytes);

/** Resolves with how long the functions were frozen. */
export async function takeSnapshot(
  parts: readonly SnapshotPart[],
  kill: AbortSignal,
  { store, volumes, runTool, clock }: SnapshotDependencies,
): Promise<number> {
  await using cleanup = new AsyncDisposableStack();
  const copies: (SnapshotPart & { readonly source: string; readonly mirror: string })[] = [];
  for (const part of parts) {
    const mirror = cleanup.adopt(await store.makeTemporary(`${basename(part.directory)}-copy`), removeTree);
    copies.push({ ...part, mirror, source: (await store.open(part.volume)).source });
  }
  const group = parts.map(({ volume }) => volume);
  const awaitsSeed = new Map<Volume, boolean>();
  const frozenMs = await copyLive(kill, {
    async copy({ sinceMs, isFrozen }) {
      for (const { volume, source, mirror } of copies)
        await runTool(isFrozen ? 'mirrorFrozen' : 'mirrorRunning', {
          volume,
          from: source,
          to: mirror,
          kill,
          argument: sinceMs === null ? '' : (sinceMs / 1000).toFixed(3),
          isBackground: !isFrozen,
        });
    },
    whileFrozen: (work) =>
      volumes.whileFrozen(group, kill, async () => {
        await work();
        for (const volume of group) awaitsSeed.set(volume, await store.awaitsSeed(volume));
      }),
    fileTimeMs: Date.now,
    clock,
  });
  for (const { volume, mirror, directory } of copies) {
    await runTool(awaitsSeed.get(volume) ? 'packUnseeded' : 'pack', {
      volume,
      from: mirror,
      to: directory,
      kill,
      argument: MIRRORED,
      isBackground: true,
    });
    await removeTree(mirror);
  }
  return frozenMs;
}

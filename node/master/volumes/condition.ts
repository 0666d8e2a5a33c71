/** Decides the status of a volume, and what its owner is told. Pure. */
import type { Unsaved, Volume, VolumeReport } from '../../../protocols/schema/volume.ts';
import {
  adoptCommand,
  fillAdvice,
  labelOf,
  rescueAdvice,
  volumeCommand,
} from '../../../protocols/schema/volume-advice.ts';
import { formatIso } from '../../base/lib/format.ts';

export const VOLUME_STATUSES = [
  'ready',
  'full',
  'went-back',
  'node-drained',
  'node-away',
  'node-removed',
  'damaged',
] as const;

export interface Condition {
  readonly status: (typeof VOLUME_STATUSES)[number];
  /** Names the volume, the problem and the remedy. Null if there is no problem. */
  readonly warning: string | null;
}

export interface Facts extends Partial<Omit<VolumeReport, 'id'>> {
  readonly node: 'up' | 'drained' | 'away' | 'removed';
  readonly unsaved?: Unsaved;
  /** Whether the volume's mark is the time of the state that this cluster was restored from. */
  readonly isRestored?: boolean;
}

export const stopsFunction = ({ status }: Condition): boolean => status !== 'ready' && status !== 'full';

export const awayWarning = (volume: Volume): string =>
  `the volume ${labelOf(volume)} is on node ${volume.nodeName}, which does not respond: start that node; if it cannot run again, ${rescueAdvice(volume)}`;

export const removedWarning = (volume: Volume): string =>
  `the volume ${labelOf(volume)} was on node ${volume.nodeName}, which is not in this cluster: ${rescueAdvice(volume)}`;

export const deletedWarning = (volume: Pick<Volume, 'tenant' | 'name'>): string =>
  `the volume ${labelOf(volume)} was deleted: restore a backup with ${volumeCommand('restore', volume)}, or deploy again for an empty one`;

export const unsavedWarning = (volume: Volume, { cause, savedAtMs }: Unsaved): string =>
  `the volume ${labelOf(volume)} ${cause}, so ${savedAtMs === null ? 'it has no complete backup' : `its last complete backup is that of ${formatIso(savedAtMs)}`}`;

export function conditionOf(
  volume: Volume,
  { node, problem, wentBack, mark, usedShare = 0, unsaved, isRestored }: Facts,
): Condition {
  const subject = `the volume ${labelOf(volume)}`;
  const restore = volumeCommand('restore', volume, '--force');
  if (node === 'removed') return { status: 'node-removed', warning: removedWarning(volume) };
  if (node === 'away') return { status: 'node-away', warning: awayWarning(volume) };
  if (problem !== undefined)
    return {
      status: 'damaged',
      warning: `${subject} is damaged on node ${volume.nodeName} (${problem}): adopt another copy with ${adoptCommand(volume)}, or restore a backup with ${restore}; both leave the damaged files on the node`,
    };
  if (wentBack && isRestored)
    return {
      status: 'went-back',
      warning: `${subject} went back in time: the cluster was restored as of ${formatIso(volume.mark ?? 0)}, but that backup has no complete copy of it, so its files are those of ${formatIso(mark ?? 0)}; adopt newer ones from the original's node (see "fsched volume import --help"), or keep these with ${volumeCommand('accept', volume)}`,
    };
  if (wentBack)
    return {
      status: 'went-back',
      warning: `${subject} went back in time: node ${volume.nodeName} has ${mark ? `its files of ${formatIso(mark)}` : 'old files'}, but they changed until ${formatIso(volume.mark ?? 0)}; start that node with its newest disk, adopt that disk's files with ${adoptCommand(volume)}, restore the last backup with ${restore} if "fsched backups list" shows that it is newer, or keep these files with ${volumeCommand('accept', volume)}`,
    };
  if (node === 'drained')
    return {
      status: 'node-drained',
      warning: `${subject} is on node ${volume.nodeName}, which is drained: run "fsched undrain ${volume.nodeName}", or move the volume (see "fsched volume import --help")`,
    };
  const warnings = [fillAdvice(volume, usedShare), unsaved && unsavedWarning(volume, unsaved)];
  return { status: usedShare < 1 ? 'ready' : 'full', warning: warnings.filter(Boolean).join('; ') || null };
}

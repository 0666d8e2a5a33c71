/** The wording of every remedy that could otherwise destroy a volume. Pure. */
import { DEFAULT_TENANT } from './tenant.ts';
import { NEARLY_FULL, type Volume } from './volume.ts';

type Named = Pick<Volume, 'tenant' | 'name'>;

/** What to do with a data directory that its node can no longer use. */
export const MOVE_AWAY =
  'move the whole data directory away (do not delete it, because volumes have no other copy)';
const MAX_NAMED = 10;

export const labelOf = ({ tenant, name }: Named): string =>
  tenant === DEFAULT_TENANT ? name : `${name} of ${tenant}`;

export function nameVolumes(volumes: readonly Named[]): string {
  const more = volumes.length > MAX_NAMED ? ` and ${volumes.length - MAX_NAMED} more` : '';
  return `the volume${volumes.length > 1 ? 's' : ''} ${volumes.slice(0, MAX_NAMED).map(labelOf).join(', ')}${more}`;
}

export function volumeCommand(verb: string, { tenant, name }: Named, ...words: string[]): string {
  const flags = tenant === DEFAULT_TENANT ? [] : ['--tenant', tenant];
  return `"${['fsched volume', verb, name, ...words, ...flags].join(' ')}"`;
}

/** How to get a volume back from a data directory, on the machine that has it. */
export const adoptCommand = (volume: Named & Pick<Volume, 'id'>, dataDir = 'DATA-DIR'): string =>
  volumeCommand('import', volume, `${dataDir}/volumes/${volume.id}`, '--force');

/** The remedies for a volume whose node will not return. */
export const rescueAdvice = (volume: Named & Pick<Volume, 'id'>): string =>
  `adopt its files with ${adoptCommand(volume)} on the machine that has them, or if they are lost, restore a backup with ${volumeCommand('restore', volume, '--force')}`;

/** Continues a message that suggests removing a node with these volumes. */
export function onlyCopyAdvice(volumes: readonly (Named & Pick<Volume, 'id'>)[]): string {
  const [first] = volumes;
  if (first === undefined) return '';
  return `; it has the only copy of ${nameVolumes(volumes)}, so keep its data directory: if the node cannot run again, adopt ${volumes.length > 1 ? 'each as in' : 'the files with'} ${adoptCommand(first)}`;
}

/** Null while the volume has room. */
export function fillAdvice(volume: Named, usedShare: number): string | null {
  if (usedShare < NEARLY_FULL) return null;
  const degree = usedShare < 1 ? `${Math.floor(100 * usedShare)}% full` : 'full';
  return `the volume ${labelOf(volume)} is ${degree}, in bytes or in number of files: deploy with a larger size in --volume, or delete files that you do not need with "fsched exec"`;
}

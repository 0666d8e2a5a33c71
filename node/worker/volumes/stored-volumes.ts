/** Finds the volumes in a data directory without the cluster's state, and says how to get each one back. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import Type from 'typebox';
import { isValid } from '../../../protocols/schema/check.ts';
import { Volume } from '../../../protocols/schema/volume.ts';
import { labelOf, MOVE_AWAY, volumeCommand } from '../../../protocols/schema/volume-advice.ts';
import { orNull } from '../../base/lib/or-null.ts';

const Label = Type.Pick(Volume, ['tenant', 'name']);
const MAX_NAMED = 10;

export interface StoredVolume extends Pick<Volume, 'id' | 'tenant' | 'name'> {
  readonly path: string;
}

/** Null if the volume's directory has no files. */
export function readStored(directory: string, id: string): StoredVolume | null {
  const path = join(directory, id);
  if (!['disk.img', 'data'].some((name) => existsSync(join(path, name)))) return null;
  const label: unknown = orNull(() => JSON.parse(readFileSync(join(path, 'volume.json'), 'utf8')));
  return { ...(isValid(Label, label) ? label : { tenant: 'default', name: 'NAME' }), id, path };
}

/** Ends a message that tells the operator to move the data directory away, with the volumes in it. */
export function withVolumesOf(dataDir: string, message: string): string {
  // biome-ignore lint/plugin: The advice itself is the mark, so that no message can give it without the volumes.
  if (!message.includes(MOVE_AWAY)) return message;
  const directory = join(dataDir, 'volumes');
  const commands = (orNull(() => readdirSync(directory)) ?? [])
    .flatMap((id) => readStored(directory, id) ?? [])
    .map((each) => volumeCommand('import', each, each.path, '--force'));
  if (commands.length === 0) return message;
  const more = commands.length > MAX_NAMED ? ', and so on' : '';
  return `${message}; before you move it, adopt its volumes with ${commands.slice(0, MAX_NAMED).join(', ')}${more}, but first save with "fsched volume export" any that the cluster serves, which may be newer`;
}

/**
 * The warning about files that the cluster does not use.
 * @param namesake whether the cluster has a volume of that name, and if so, on a member
 */
export function leftoverWarning(stored: StoredVolume, namesake: 'none' | 'stranded' | 'present'): string {
  const { path, name } = stored;
  if (namesake === 'present') {
    const copy = { ...stored, name: `${name.slice(0, 59)}-old` };
    return `${path} holds other files of the volume ${labelOf(stored)}, which may be newer: adopt them beside it with ${volumeCommand('import', copy, path)}, and move that directory away`;
  }
  const flags = namesake === 'stranded' ? ['--force'] : [];
  return `${path} holds the volume ${labelOf(stored)}, which the cluster does not have on any node: adopt it with ${volumeCommand('import', stored, path, ...flags)}, and move that directory away`;
}

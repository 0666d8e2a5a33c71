/** Where a sandbox can show a volume. Pure. */
import { resolve } from 'node:path/posix';
import type { VolumeMount } from '../../../protocols/schema/volume.ts';
import { SHOWN_SECRETS } from './image-view.ts';
import { MOUNT_POINTS } from './types.ts';

const OF_SANDBOX = ['/proc', '/dev', '/sys', '/.fsched', '/.outside', SHOWN_SECRETS, '/etc/passwd'];
/** An image has its own copies of these. */
const OF_NODE = ['/usr', '/etc', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32'];

const contains = (parent: string, path: string): boolean =>
  parent === '/' || `${path}/`.startsWith(`${parent}/`);
const overlap = (one: string, other: string): boolean => contains(one, other) || contains(other, one);

export interface VolumePlace {
  /** The image's working directory, or null for a function without an image. */
  readonly imageDirectory: string | null;
  /** Further paths that the program needs. */
  readonly taken?: readonly string[];
}

export const targetOf = ({ path }: VolumeMount, { imageDirectory }: VolumePlace): string =>
  resolve('/', imageDirectory ?? MOUNT_POINTS.code, path);

/** Returns why the volumes cannot be mounted at their paths, or null. */
export function pathProblem(mounts: readonly VolumeMount[], place: VolumePlace): string | null {
  const isImage = place.imageDirectory !== null;
  for (const [at, mount] of mounts.entries()) {
    const { name, path } = mount;
    const target = targetOf(mount, place);
    const problem = `the volume ${name} cannot be mounted at ${path}`;
    if (path.split('/').includes('..') || path.startsWith('~'))
      return `${problem}: give a path without ".." and "~"; for the home directory, also set --env HOME=PATH`;
    if (!isImage && Object.values(MOUNT_POINTS).some((each) => contains(target, each)))
      return `${problem}, where it would hide the code: choose the directory that holds only data`;
    const taken = [...OF_SANDBOX, ...(isImage ? [] : OF_NODE), ...(place.taken ?? [])].find((each) =>
      overlap(each, target),
    );
    if (taken !== undefined) return `${problem}, because the sandbox needs ${taken}: choose another path`;
    const other = mounts
      .slice(0, at)
      .find((each) => each.name === name || overlap(targetOf(each, place), target));
    if (other !== undefined)
      return `${problem}, because ${other.name} is at ${other.path}: give each volume its own name and directory`;
  }
  return null;
}

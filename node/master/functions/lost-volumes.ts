/** Finds the data that a function would no longer reach under another version. Pure. */
import { resolve } from 'node:path/posix';
import { variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { formatMount, type VolumeMount } from '../../../protocols/schema/volume.ts';
import { usedNames } from '../../cluster/state/stored-secrets.ts';
import { targetOf } from '../../worker/isolation/volume-paths.ts';

type Version = Pick<Task, 'name' | 'settings' | 'deployment' | 'environment'>;
type Secrets = readonly { readonly name: string }[];

const mountsOf = ({ settings }: Version): readonly VolumeMount[] => settings?.volumes ?? [];

/** The absolute path at which a version's processes see a mount. */
export const mountPointOf = (mount: VolumeMount, { deployment }: Version): string =>
  targetOf(mount, { imageDirectory: deployment?.image?.variants[0]?.workingDirectory ?? null });

/** Describes each volume of `live` that `next` lacks at the same path. */
export function lostMounts(live: Version | undefined, next: Version): string[] {
  if (live === undefined) return [];
  return mountsOf(live).flatMap((mount) => {
    const point = mountPointOf(mount, live);
    const successor = mountsOf(next).find((each) => mountPointOf(each, next) === point);
    if (successor?.name === mount.name) return [];
    const moved = mountsOf(next).find(({ name }) => name === mount.name);
    const change = successor
      ? `the volume ${successor.name} replaces the volume ${mount.name} at ${point}`
      : moved
        ? `the volume ${mount.name} moves from ${point} to ${mountPointOf(moved, next)}`
        : `the volume ${mount.name} is detached from ${point}`;
    const isListed = successor === undefined && moved === undefined && mountsOf(next).length > 0;
    const again = formatMount(moved?.path === mount.path ? { ...mount, path: point } : mount);
    const remedy = isListed
      ? `--volume replaces the whole list, so add --volume ${again} to keep it`
      : `--volume ${again} mounts it as before`;
    return `${change}, so ${live.name} will not find its data there; the files stay in the volume, and ${remedy}`;
  });
}

/** Whether a path or URL, such as sqlite:////data/shop.db, leads into a mount. */
function leadsInto(value: string, mount: VolumeMount, version: Version): boolean {
  const directory = mountPointOf({ ...mount, path: '.' }, version);
  const path = value.replace(/^[\w+:]+:/, '').replace(/\?.*/s, '');
  const hasHost = /^\/\/[^/.]/.test(path);
  if (hasHost) return false;
  // After a scheme, three slashes begin an absolute path for some libraries, and a relative one for others.
  const readings = path === value ? [path] : [path, path.replace(/^\/{2,3}/, '')];
  return readings.some((each) =>
    `${resolve(directory, each)}/`.startsWith(`${mountPointOf(mount, version)}/`),
  );
}

/** Describes each variable that leads `live` into a volume which `next` keeps, but no longer leads to. */
function lostVariables(live: Version, next: Version, secrets: Secrets): string[] {
  const kept = mountsOf(next);
  return (live.environment ?? []).flatMap(({ name, value }) => {
    const mount = mountsOf(live).find((each) => leadsInto(value, each, live));
    const own = kept.find((each) => each.name === mount?.name);
    const isSecret = usedNames(next).includes(name) || secrets.some((each) => variableOf(each.name) === name);
    if (own === undefined || isSecret) return [];
    const now = next.environment?.find((each) => each.name === name)?.value;
    if (now === value || (now !== undefined && leadsInto(now, own, next))) return [];
    return `the variable ${name} no longer leads into the volume ${own.name}, so ${live.name} may not find its data; the files stay in the volume`;
  });
}

/** @param secrets those of `next`, whose values are not examined */
export const lostVolumes = (live: Version | undefined, next: Version, secrets: Secrets): string[] =>
  live === undefined ? [] : [...lostMounts(live, next), ...lostVariables(live, next, secrets)];

/** Returns the version that serves once `id` is deleted, if that is another than now. */
export const revivedBy = <T extends Pick<Task, 'id'>>(id: string, versions: readonly T[]): T | undefined =>
  versions.at(-1)?.id === id ? versions.at(-2) : undefined;

/** @param versions those of the function, oldest first */
export function lostByDeletion(id: string, versions: readonly Task[]): string[] {
  const next = revivedBy(id, versions);
  return next === undefined ? [] : lostVolumes(versions.at(-1), next, next.secrets);
}

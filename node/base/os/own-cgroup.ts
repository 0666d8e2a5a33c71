import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../lib/or-null.ts';
import { parseMounts } from './mountinfo.ts';

/** Returns the directory of this process's cgroup (v2), or null if there is none. */
export function findOwnCgroup(procRoot = '/proc'): string | null {
  const read = (name: string): string =>
    orNull(() => readFileSync(join(procRoot, 'self', name), 'utf8')) ?? '';
  const own = /^0::(\/.*)$/m.exec(read('cgroup'))?.[1];
  if (own === undefined) return null;
  for (const { type, root, point } of parseMounts(read('mountinfo'))) {
    if (type !== 'cgroup2') continue;
    if (root === '/') return join(point, own);
    // A bind mount of a part of the hierarchy shows only what is below that part.
    if (own === root || own.startsWith(`${root}/`)) return join(point, own.slice(root.length));
  }
  return null;
}

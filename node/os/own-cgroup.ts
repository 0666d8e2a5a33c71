import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../lib/or-null.ts';

/** Returns the directory of this process's cgroup (v2), or null if there is none. */
export function findOwnCgroup(): string | null {
  const mounts = orNull(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';
  const own = /^0::(\/.*)$/m.exec(orNull(() => readFileSync('/proc/self/cgroup', 'utf8')) ?? '')?.[1];
  for (const line of mounts.split('\n')) {
    const [left = '', right = ''] = line.split(' - ');
    if (!right.startsWith('cgroup2 ') || own === undefined) continue;
    const [, , , root = '/', point = ''] = left.split(' ');
    // A bind mount of a part of the hierarchy shows only what is below that part.
    if (root !== '/' && own !== root && !own.startsWith(`${root}/`)) continue;
    return join(point, root === '/' ? own : own.slice(root.length));
  }
  return null;
}

/** Mounts a function's layers at /opt, around whatever the sandbox shows there of the node, such as an interpreter. */
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isInside } from '../../base/os/installation.ts';

export const OPT = '/opt';
/** This bounds the cost of a start. */
const MAX_MOUNTS = 128;

/** A file or directory of the layers at `path` in the sandbox, or a link whose target is `source`. */
export interface OptMount {
  readonly kind: 'directory' | 'file' | 'link';
  readonly source: string;
  readonly path: string;
}

/**
 * Returns the mounts that show `source` at /opt without hiding any of `occupied`. Returns null if that is impossible,
 * because the layers have a file at or inside one of those paths.
 * @param source a directory without symbolic links in its path
 */
export function optMounts(source: string, occupied: readonly string[]): OptMount[] | null {
  const mounts: OptMount[] = [];
  const pending: OptMount[] = [{ kind: 'directory', source, path: OPT }];
  for (const mount of pending) {
    if (pending.length > MAX_MOUNTS || occupied.some((path) => isInside(mount.path, path))) return null;
    if (!occupied.some((path) => isInside(path, mount.path))) mounts.push(mount);
    else if (mount.kind === 'directory') for (const child of childrenOf(mount)) pending.push(child);
    else return null;
  }
  return mounts;
}

function childrenOf(parent: OptMount): OptMount[] {
  return readdirSync(parent.source, { withFileTypes: true }).map((entry) => {
    const source = join(parent.source, entry.name);
    const path = join(parent.path, entry.name);
    // A bind mount would follow the link on the node.
    if (entry.isSymbolicLink()) return { kind: 'link', source: readlinkSync(source), path };
    return { kind: entry.isDirectory() ? 'directory' : 'file', source, path };
  });
}

/**
 * Chooses the default Node of functions, so that an upgrade of fsched does not move deployed handlers and their native
 * modules to another major version. It is the machine's Node if that has started fsched, and otherwise the Node 24 that
 * the package includes beside the daemon's.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isInside } from '../../../base/os/installation.ts';

const INCLUDED = `node_modules/node24-linux-${process.arch}/bin/node`;

/** Returns the nearest directory with the included Node, which npm may have hoisted. */
function holderOf(directory: string): string | null {
  if (existsSync(join(directory, INCLUDED))) return directory;
  return directory === dirname(directory) ? null : holderOf(dirname(directory));
}

/**
 * Returns the Nodes that a node has without a search, with the default first.
 * @param from a directory of the package
 * @param starter the Node that has started fsched. cli/bin/launch.mjs names it if it has switched to another
 */
export function ownNodes(
  from = import.meta.dirname,
  starter = process.env._FSCHED_MACHINE_NODE ?? process.execPath,
): readonly [string, ...string[]] {
  const holder = holderOf(from);
  if (holder === null) return [starter, process.execPath];
  const included = join(holder, INCLUDED);
  const isPackaged = starter === join(holder, 'bin/node') || isInside(starter, join(holder, 'node_modules'));
  return isPackaged ? [included, process.execPath] : [starter, process.execPath, included];
}

/** The default Node, which also runs builds and static sites. */
export const defaultNode = (): string => ownNodes()[0];

/**
 * Chooses the default Node of functions. Beside the Node that runs the daemon, fsched's package includes Node 24. It is
 * the default wherever the daemon runs on the package's Node, so that an upgrade of fsched does not move deployed
 * handlers and their native modules to another major version.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isInside } from '../../../base/os/installation.ts';

const INCLUDED = `node_modules/node24-linux-${process.arch}/bin/node`;

/**
 * Returns the daemon's Node and the included one, with the default first.
 * @param own the daemon's executable
 * @param from a directory of the package. npm may have hoisted the included Node to one of its parents
 */
export function ownNodes(own = process.execPath, from = import.meta.dirname): readonly [string, ...string[]] {
  const included = join(from, INCLUDED);
  if (!existsSync(included)) return from === dirname(from) ? [own] : ownNodes(own, dirname(from));
  const isPackaged = own === join(from, 'bin/node') || isInside(own, join(from, 'node_modules'));
  return isPackaged ? [included, own] : [own, included];
}

/** The default Node, which also runs builds and static sites. */
export const defaultNode = (): string => ownNodes()[0];

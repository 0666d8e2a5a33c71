/** Limits the upload of a static site that is already built to its directory. */

import { readdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../node/base/lib/or-null.ts';
import {
  MIDDLEWARE_DIRECTORIES,
  prefixOf,
  rulesDirectoryOf,
} from '../../node/code/runtimes/static/public-paths.ts';
import { siteDirectoryOf } from '../../protocols/schema/function.ts';
import { CONFIG_FILE, type FunctionConfig, PROCFILE } from '../../protocols/schema/function-config.ts';

const SETTINGS = [CONFIG_FILE, PROCFILE];

/** Returns a test for the paths to leave out, or null if the deploy may need all of them. */
export function outsideSite(root: string, settings: FunctionConfig): ((path: string) => boolean) | null {
  const prefix = prefixOf(siteDirectoryOf(settings) ?? '');
  if (prefix === '' || (settings.build ?? settings.release) !== undefined) return null;
  const needed = [prefix.slice(0, -1), ...rulesAbove(root, prefix)];
  // A link needs its target, and the master explains a missing directory.
  const isPlain = (path: string) =>
    orNull(() => realpathSync(join(root, path)) === join(realpathSync(root), path));
  if (!needed.every(isPlain)) return null;
  return (path) =>
    !path.startsWith(prefix) &&
    !needed.some((each) => `${each}/`.startsWith(`${path}/`)) &&
    !SETTINGS.includes(path);
}

/** Lists the files of other hosts outside the site, which the master names or refuses. */
function rulesAbove(root: string, prefix: string): string[] {
  const parents = prefix.split('/').map((_, depth, names) => prefixOf(names.slice(0, depth).join('/')));
  const pathsIn = (parent: string, isDeep: boolean): string[] =>
    (orNull(() => readdirSync(join(root, parent), { withFileTypes: true })) ?? []).flatMap((entry) =>
      isDeep && entry.isDirectory() && entry.name !== 'node_modules'
        ? pathsIn(`${parent}${entry.name}/`, true)
        : parent + entry.name,
    );
  return [
    ...parents.flatMap((each) => pathsIn(each, false)),
    ...MIDDLEWARE_DIRECTORIES.flatMap((each) => pathsIn(each, true)),
  ].filter((path) => !path.startsWith(prefix) && rulesDirectoryOf(prefix, path) !== undefined);
}

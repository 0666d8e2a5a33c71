/** Limits the upload of a static site that is already built to its directory. */

import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../node/base/lib/or-null.ts';
import { FOREIGN_RULES } from '../../node/code/runtimes/static/detect.ts';
import { prefixOf } from '../../node/code/runtimes/static/public-paths.ts';
import { CONFIG_FILE, PROCFILE } from '../../protocols/schema/function-config.ts';
import type { DeployFields } from './deploy-code.ts';

/** The master reads these, or warns that it does not. */
const INSPECTED = [CONFIG_FILE, PROCFILE, ...FOREIGN_RULES];

/** Returns a test for the paths to leave out, or null if the deploy may need all of them. */
export function outsideSite(root: string, settings: DeployFields): ((path: string) => boolean) | null {
  const prefix = prefixOf(settings.static ?? '');
  // Only the master knows whether a kept setting is a command.
  if (prefix === '' || (settings.build ?? settings.release ?? settings.keep_settings) !== undefined)
    return null;
  // A link needs its target, and the master explains a missing directory.
  if (!orNull(() => `${realpathSync(join(root, prefix))}/` === join(realpathSync(root), prefix))) return null;
  return (path) => !path.startsWith(prefix) && !prefix.startsWith(`${path}/`) && !INSPECTED.includes(path);
}

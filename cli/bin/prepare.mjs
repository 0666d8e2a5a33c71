/**
 * npm's `prepare` hook. It builds the program when the package is installed from git or from a directory, and does
 * nothing when a clone installs its own dependencies.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageRoot } from './launch.mjs';

const { env } = process;
const isThisTree = (path) => path !== undefined && existsSync(path) && realpathSync(path) === packageRoot;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';

/**
 * Replaces npm's temporary link at the global destination with an empty directory.
 *
 * To prepare a git dependency, npm runs `npm install` in a temporary clone. That process inherits --global, so it
 * replaces the destination with a link to the clone, which is about to be deleted. It would also destroy dependencies
 * that are being unpacked at the destination, so `bundleDependencies` in package.json makes npm finish this package
 * first.
 */
function restoreDestination() {
  const destination = join(env.npm_config_global_prefix, 'lib/node_modules', env.npm_package_name);
  const isPackingClone =
    basename(packageRoot).startsWith('git-clone') && isThisTree(env.npm_package_resolved);
  if (!isPackingClone || !isThisTree(destination)) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

if (isGlobal) restoreDestination();
if (isGlobal || env.npm_command === 'link' || !isThisTree(env.npm_config_local_prefix)) {
  // These variables describe the outer installation, so they are removed. The build needs all dependencies, installed
  // in this tree.
  const outer = /^(NODE_ENV|npm_config_(global|location|local_prefix|omit|production|allow_scripts))$/i;
  const { status } = spawnSync(process.execPath, [join(packageRoot, 'cli/bin/dev.mjs'), '--prepare'], {
    env: Object.fromEntries(Object.entries(env).filter(([name]) => !outer.test(name))),
    stdio: 'inherit',
  });
  process.exitCode = status ?? 1;
}

/** Programs from conda-forge for the suite `external`, installed once into the user's cache with micromamba. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'conda');

/** The reason to skip tests that need micromamba, or false if it is installed. */
export const NO_CONDA = spawnSync('micromamba', ['--version']).status !== 0 && 'micromamba is not installed';

/** Returns the prefix of an environment with the packages, which are written as `NAME=VERSION`. */
export async function condaPrefix(...packages: readonly string[]): Promise<string> {
  const prefix = join(CACHE, packages.join('+').replaceAll('=', '-'));
  // Environments contain their own path, so they cannot be built elsewhere and renamed.
  const complete = join(prefix, '.complete');
  if (existsSync(complete)) return prefix;
  rmSync(prefix, { recursive: true, force: true });
  const words = ['create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge', ...packages];
  await promisify(execFile)('micromamba', words);
  writeFileSync(complete, '');
  return prefix;
}

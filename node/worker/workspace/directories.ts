/** Creates directories and links in a run directory before the run can reach it. They belong to the run's user. */

import { lchown, lstat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { giveTo, makeDirectory, type Owner } from '../isolation/work-directory.ts';
import { invalidRun } from '../process/launch.ts';
import { type LaunchPlan, PREPARED, type Preparation, type RunContext } from './step.ts';

/** NAME_MAX of Linux file systems. */
const MAX_NAME_BYTES = 255;
/** The disk space that a directory, a link or the last block of a file may take. */
const BLOCK_BYTES = 4096;

/** Exempts entries that the node created from the disk limits of the run. */
export function exempt(plan: LaunchPlan, files: number, bytes = 0): void {
  plan.bytes += bytes;
  plan.allowance.files += files;
  plan.allowance.bytes += bytes + files * BLOCK_BYTES;
}

export async function makeFile(path: string, text: string, owner: Owner, mode = 0o400): Promise<void> {
  await writeFile(path, text, { mode, flag: 'wx' });
  await giveTo(owner, path);
}

export async function makeLink(target: string, path: string, owner: Owner): Promise<void> {
  await symlink(target, path);
  if (owner !== null) await lchown(path, owner.uid, owner.gid);
}

/** The directories above the given relative paths, parents before their children. */
export function ancestorsOf(names: readonly string[]): ReadonlySet<string> {
  return new Set(names.flatMap((name) => [...name.matchAll(/\//g)].map(({ index }) => name.slice(0, index))));
}

/** Creates the parent directories of inputs or outputs. It never passes through a link. */
export async function makeParents(
  names: readonly string[],
  { cwd, owner }: RunContext,
  plan: LaunchPlan,
): Promise<Preparation> {
  const long = names.find((name) => name.split('/').some((part) => Buffer.byteLength(part) > MAX_NAME_BYTES));
  if (long !== undefined)
    return invalidRun(
      `the file name "${long}" has a component of more than ${MAX_NAME_BYTES} bytes; shorten it`,
    );
  for (const parent of ancestorsOf(names)) {
    const found = await lstat(join(cwd, parent)).catch(() => null);
    if (found?.isDirectory()) continue;
    if (found !== null)
      return invalidRun(
        `"${parent}" is a file, but an input or output uses it as a directory; rename one of them`,
      );
    await makeDirectory(join(cwd, parent), owner);
    exempt(plan, 1);
  }
  return PREPARED;
}

/**
 * Reproduces the layout that a function has on its author's machine: the code is in the working directory, and
 * `node_modules` is inside the code directory.
 */

import type { Dirent } from 'node:fs';
import { lstat, readdir, stat, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isServer } from '../../../protocols/schema/function.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import { requirementOf } from '../../base/lib/interpreter-choice.ts';
import type { BundleLease, BundleSource } from '../../code/bundle/types.ts';
import { ancestorsOf, exempt } from './directories.ts';
import { addEntries } from './entries.ts';
import type { LaunchPlan, RunContext } from './step.ts';

/** These limits bound the cost of starting a run. Directories beyond the limits become symbolic links. */
const MAX_MOUNTS = 256;
const MAX_MIRRORED_ENTRIES = 1000;

const find = (path: string) => lstat(path).catch(() => null);

/**
 * Returns a variant of the code with a link to the installed packages beside each package.json above `entry`. Vendored
 * packages take precedence, so there is no link at or below a `node_modules` of the bundle.
 */
export function withNodeModules(code: BundleSource, entry: string, environment: string): BundleSource {
  const parents = ['.', ...ancestorsOf([entry])];
  async function apply(root: string): Promise<void> {
    for (const parent of parents) {
      const directory = join(root, parent);
      const link = join(root, parent, 'node_modules');
      if (!(await find(directory))?.isDirectory() || (await find(link))) return;
      if (await find(join(directory, 'package.json'))) await symlink(join(environment, 'node_modules'), link);
    }
  }
  return { ...code, variant: { key: `${parents.at(-1)}\0${environment}`, apply } };
}

/**
 * Fills the writable working directory with the entries of the code, so that relative reads and writes both work.
 *
 * Most entries are links. Functions such as `os.walk` do not follow a link to a directory, so a handler's directories
 * are mounted instead. Without a sandbox they are mirrored, which means real directories with links inside. Inputs and
 * outputs shadow entries of the code, and the directories above them are always mirrored.
 */
export async function showCode(
  code: BundleLease,
  run: RunContext,
  plan: LaunchPlan,
  { isSandboxed, isWritable }: { readonly isSandboxed: boolean; readonly isWritable: boolean },
): Promise<void> {
  const { process, cwd } = run;
  const inputs = new Set(process.inputs.map(({ name }) => name));
  const outputs = new Set(process.outputs);
  const ancestors = ancestorsOf([...inputs, ...outputs]);
  const list = async (parent: string): Promise<(readonly [string, Dirent])[]> =>
    (await readdir(join(code.directory, parent), { withFileTypes: true })).map((entry) => [
      join(parent, entry.name),
      entry,
    ]);
  // A Node server starts from the working directory. Mounting its code directories would give a module a second real
  // path, and Node would load that module twice. A mount would also bypass a writable layer.
  const isNodeServer = isServer(process) && requirementOf(process.deployment)?.runtime === 'node';
  const showsDirectories =
    process.deployment?.handler != null &&
    hasBehaviour(process, 'lambdaConventions') &&
    !isNodeServer &&
    !isWritable;
  const links: string[] = [];
  const mounts: string[] = [];
  const mirrored: string[] = [];
  const pending = await list('.');
  for (const [name, entry] of pending) {
    if (inputs.has(name)) continue;
    if (outputs.has(name) || ancestors.has(name)) {
      if (!(await stat(join(code.directory, name)).catch(() => null))?.isDirectory()) continue;
      mirrored.push(name);
      if (!outputs.has(name)) for (const child of await list(name)) pending.push(child);
      continue;
    }
    // Leave `node_modules` as a link. Node resolves a link to its target, and so loads each package only once.
    const isWalked = entry.isDirectory() && entry.name !== 'node_modules' && showsDirectories;
    const children =
      isWalked && !isSandboxed && pending.length < MAX_MIRRORED_ENTRIES ? await list(name) : null;
    if (children !== null && pending.length + children.length <= MAX_MIRRORED_ENTRIES) {
      mirrored.push(name);
      pending.push(...children);
    } else (isWalked && isSandboxed && mounts.length < MAX_MOUNTS ? mounts : links).push(name);
  }
  const inWork = (name: string): string => join(basename(cwd), name);
  const entries = [
    ...[...mirrored, ...mounts].map((name) => [inWork(name), null] as const),
    ...links.map((name) => [inWork(name), join(plan.codeDirectory, name), 'link'] as const),
  ];
  await addEntries(entries, plan, run);
  plan.access.codeMounts = Object.fromEntries(
    mounts.map((name) => [join(cwd, name), join(code.directory, name)]),
  );
  exempt(plan, pending.length);
}

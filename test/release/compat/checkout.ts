/** Checks out earlier commits from git history. They use this tree's node_modules, so nothing is downloaded. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '../../..');

/** Extracts `commit` into a new directory under `parent` and returns that directory. */
export function checkOut(commit: string, parent: string): string {
  const tree = join(parent, commit);
  mkdirSync(tree, { recursive: true });
  try {
    execFileSync('git', ['archive', '--output', `${tree}.tar`, commit], { cwd: ROOT });
  } catch (cause) {
    throw new Error(`cannot read commit ${commit}; in a shallow clone, run: git fetch --unshallow`, {
      cause,
    });
  }
  execFileSync('tar', ['-xf', `${tree}.tar`, '-C', tree]);
  symlinkSync(join(ROOT, 'node_modules'), join(tree, 'node_modules'));
  return tree;
}

/** Builds a checkout with its own build script and returns the path of its bundle. */
export function build(tree: string): string {
  execFileSync(process.execPath, ['cli/bin/build.mjs'], { cwd: tree, stdio: 'inherit' });
  return join(tree, 'dist/fsched.js');
}

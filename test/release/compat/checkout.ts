/** Checks out earlier commits from git history. They use this tree's node_modules, so nothing is downloaded. */
import { execFile, execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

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
export async function build(tree: string): Promise<string> {
  await promisify(execFile)(process.execPath, ['cli/bin/build.mjs'], { cwd: tree });
  return join(tree, 'dist/fsched.js');
}

/** Checks out and builds a commit. The build is cached for as long as the libraries stay the same. */
export async function buildRelease(commit: string, parent: string): Promise<string> {
  const tree = checkOut(commit, parent);
  const libraries = hash('sha256', readFileSync(join(ROOT, 'package-lock.json'))).slice(0, 12);
  const cached = join(ROOT, `node_modules/.cache/releases/${commit}-${libraries}.tar`);
  if (existsSync(cached)) execFileSync('tar', ['-xf', cached, '-C', tree]);
  else {
    await build(tree);
    mkdirSync(dirname(cached), { recursive: true });
    const draft = `${cached}.${process.pid}`;
    execFileSync('tar', ['-cf', draft, '-C', tree, 'dist']);
    renameSync(draft, cached);
  }
  return join(tree, 'dist/fsched.js');
}

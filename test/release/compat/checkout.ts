/**
 * Checks out earlier commits from git history. Each gets the libraries of its own lock file, because its nodes meet
 * this tree's in a rolling upgrade.
 */
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const ROOT = join(import.meta.dirname, '../../..');
const CACHE = join(ROOT, 'node_modules/.cache/releases');

/** Returns a directory with the checkout's lock file and the libraries that it lists. */
function installLibraries(tree: string, commit: string): string {
  const cached = join(CACHE, commit);
  if (existsSync(cached)) return cached;
  const draft = `${cached}.${process.pid}`;
  for (const name of ['package.json', 'package-lock.json']) cpSync(join(tree, name), join(draft, name));
  // The scripts only install Node and native TensorFlow, and the release runs without both.
  execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: draft });
  renameSync(draft, cached);
  return cached;
}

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
  symlinkSync(join(installLibraries(tree, commit), 'node_modules'), join(tree, 'node_modules'));
  return tree;
}

/** Builds a checkout with its own build script and returns the path of its bundle. */
export async function build(tree: string): Promise<string> {
  await promisify(execFile)(process.execPath, ['cli/bin/build.mjs'], { cwd: tree });
  return join(tree, 'dist/fsched.js');
}

/** Checks out and builds a commit. The build is cached. */
export async function buildRelease(commit: string, parent: string): Promise<string> {
  const tree = checkOut(commit, parent);
  const cached = join(CACHE, `${commit}.tar`);
  if (existsSync(cached)) execFileSync('tar', ['-xf', cached, '-C', tree]);
  else {
    await build(tree);
    mkdirSync(CACHE, { recursive: true });
    const draft = `${cached}.${process.pid}`;
    execFileSync('tar', ['-cf', draft, '-C', tree, 'dist']);
    renameSync(draft, cached);
  }
  return join(tree, 'dist/fsched.js');
}

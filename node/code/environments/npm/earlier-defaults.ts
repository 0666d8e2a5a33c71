/**
 * Makes npm 12 install what earlier releases do, so that a build does not depend on its node's npm. By default, npm 12
 * refuses dependencies from Git and URLs, skips their install scripts, and ignores npm-shrinkwrap.json.
 */
import { appendFileSync, copyFileSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { orNull } from '../../../base/lib/or-null.ts';
import { type BuildJob, homeOf } from '../job.ts';

const FIRST_STRICT_MAJOR = 12;
const SCRIPT_POLICY = /"allowScripts"\s*:|^\s*(?:strict-)?allow-scripts\b/m;

type Job = Pick<BuildJob, 'installer' | 'workDirectory'>;

const textOf = (path: string): string => orNull(() => readFileSync(path, 'utf8')) ?? '';

function isStrict(job: Job): boolean {
  const [, program] = job.installer.words;
  const manifest = program && orNull(() => JSON.parse(textOf(join(program, '../../package.json'))));
  return Number.parseInt(manifest?.version, 10) >= FIRST_STRICT_MAJOR;
}

const filesIn = (tree: string, name: string): string[] =>
  globSync(`**/${name}`, { cwd: tree, exclude: ['**/node_modules'] }).map((path) => join(tree, path));

/** The settings are those of the build's user, so a project's own .npmrc overrides them. */
export function allowDependencies(job: Job, tree: string): void {
  if (!isStrict(job)) return;
  // Allowing all scripts would also run those that the project denies.
  const hasPolicy = filesIn(tree, '{package.json,.npmrc}').some((path) => SCRIPT_POLICY.test(textOf(path)));
  const lines = ['allow-git=all', 'allow-remote=all', `dangerously-allow-all-scripts=${!hasPolicy}`];
  appendFileSync(join(homeOf(job.workDirectory), '.npmrc'), `${lines.join('\n')}\n`);
}

/** Copies each npm-shrinkwrap.json to the package-lock.json beside it, over which it used to take precedence. */
export function copyShrinkwraps(job: Job, tree: string): void {
  if (!isStrict(job)) return;
  for (const path of filesIn(tree, 'npm-shrinkwrap.json'))
    copyFileSync(path, join(dirname(path), 'package-lock.json'));
}

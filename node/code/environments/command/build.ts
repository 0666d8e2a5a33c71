/** Runs a build command on a copy of the source, and packs the resulting tree as the function's code. */
import {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { CODE_FILE } from '../../../../protocols/schema/function.ts';
import { formatBytes, plural } from '../../../base/lib/format.ts';
import { writeTar } from '../../bundle/write-tar.ts';
import { DependencyError } from '../../manifests/inputs.ts';
import { belongsToSite, mayGuardSite, prefixOf } from '../../runtimes/static/public-paths.ts';
import { type BuildJob, type CommandRequest, type InstallerSettings, SETTINGS_FILES } from '../job.ts';
import { allowDependencies, copyShrinkwraps } from '../npm/earlier-defaults.ts';
import { Workspace } from '../workspace.ts';
import { installNodePackages } from './node-packages.ts';
import { installPythonPackages } from './python-packages.ts';
import { Shell } from './shell.ts';

const CACHES = /(?:^|\/)(?:\.next\/cache|node_modules\/\.cache|node_gyp_bins)$/;
/** The directories of Cargo's intermediate files, which lie beside a program and are many times its size. */
const CARGO_DIRECTORIES = ['deps', 'build', 'incremental', '.fingerprint'];

export async function runBuildCommand(
  job: BuildJob,
  settings: InstallerSettings,
  command: CommandRequest,
): Promise<void> {
  const tree = command.treeDirectory;
  copySource(realpathSync(job.codeDirectory), tree);
  const workspace = new Workspace(job, settings, '.');
  const shell = new Shell(command, workspace);
  allowDependencies(job, tree);
  copyShrinkwraps(job, tree);
  keepGemsInTree(tree);
  const keep = installPythonPackages(job, command, shell);
  const prune = await installNodePackages(command, shell, workspace);
  console.error(`Running ${command.text}`);
  shell.run('the command', ['/bin/sh', '-c', command.text]);
  const { site } = job.step;
  if (site !== undefined && !existsSync(join(tree, site))) refuseMissingSite(tree, job.codeDirectory, site);
  if (site === undefined) keep();
  if (site === undefined || prefixOf(site) === '') prune();
  // A link cannot be packed without its target.
  const isGuard = (directory: string, path: string): boolean =>
    /^nginx(?:\/conf(?:\.d)?)?$/.test(path)
      ? lstatSync(join(tree, path)).isDirectory()
      : mayGuardSite(directory, path) && lstatSync(join(tree, path)).isFile();
  const { files, bytes } = await writeTar(tree, join(job.workDirectory, CODE_FILE), {
    gzipLevel: 1,
    excludes: (path) =>
      (site !== undefined && !belongsToSite(site, path) && !isGuard(site, path)) ||
      CACHES.test(path) ||
      (CARGO_DIRECTORIES.includes(basename(path)) && existsSync(join(tree, dirname(path), '.cargo-lock'))),
  });
  if (files === 0)
    throw new DependencyError(
      `the command left no files${site === undefined ? '' : ` in ${site}: correct --static`}`,
    );
  console.error(`Packed ${plural(files, 'file')}, ${formatBytes(bytes)}`);
}

/** Names the page that the command has made elsewhere, if there is one. */
function refuseMissingSite(tree: string, source: string, site: string): void {
  const [page] = globSync('{*,*/*,*/*/*,.output/*}/index.html', { cwd: tree, exclude: ['**/node_modules'] })
    .filter((path) => !existsSync(join(source, path)))
    .sort((a, b) => a.length - b.length);
  if (page !== undefined)
    throw new DependencyError(`the command left no files in ${site}, but it made ${page}: correct --static`);
}

function copySource(source: string, tree: string): void {
  for (const name of readdirSync(source).filter((each) => !SETTINGS_FILES.includes(each)))
    cpSync(join(source, name), join(tree, name), {
      recursive: true,
      preserveTimestamps: true,
      verbatimSymlinks: true,
    });
  makeWritable(tree);
}

function makeWritable(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isSymbolicLink()) continue;
    const path = join(directory, entry.name);
    chmodSync(path, statSync(path).mode | 0o200);
    if (entry.isDirectory()) makeWritable(path);
  }
}

/** Makes Bundler install into the tree. The setting is in a file, so that it also applies when the function runs. */
function keepGemsInTree(tree: string): void {
  const file = join(tree, '.bundle/config');
  if (!existsSync(join(tree, 'Gemfile'))) return;
  const text = existsSync(file) ? readFileSync(file, 'utf8') : null;
  if (text?.includes('BUNDLE_PATH:')) return;
  mkdirSync(dirname(file), { recursive: true });
  appendFileSync(file, `${text === null ? '---' : ''}\nBUNDLE_PATH: "vendor/bundle"\n`);
}

/** Installs a project's Node packages for its build command, and removes the development packages afterwards. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { openBundleFiles } from '../../bundle/files.ts';
import { BuildInputs } from '../../manifests/inputs.ts';
import type { CommandRequest } from '../job.ts';
import { chooseManager, PNPM_LOCK } from '../npm/manager.ts';
import { QUIET } from '../npm/npm.ts';
import { fetchPnpm, PNPM_SETTINGS } from '../npm/pnpm.ts';
import { findProject } from '../npm/project.ts';
import { CommandFailure, type Workspace, warn } from '../workspace.ts';
import { hasOwnInstall } from './own-install.ts';
import type { Shell } from './shell.ts';

/** Installs the packages of the package.json at the top of the tree. Returns the function that prunes them. */
export async function installNodePackages(
  { treeDirectory: tree, launcher, text }: CommandRequest,
  shell: Shell,
  workspace: Workspace,
): Promise<() => void> {
  const has = (name: string): boolean => existsSync(join(tree, name));
  if (!has('package.json')) return () => {};
  const inputs = new BuildInputs(await openBundleFiles(tree));
  const manager = await chooseManager(inputs, await findProject(inputs, 'package.json'));
  if (manager.name === 'npm' && manager.unsupported !== undefined) {
    warn(`${manager.unsupported}, so the build command must install the Node packages if it needs them`);
    return () => {};
  }
  console.error(`Installing package.json with ${manager.name}`);
  let prune: () => void;
  if (manager.name === 'pnpm') {
    shell.link('pnpm', fetchPnpm(manager.version, workspace));
    const install = ['pnpm', 'install', ...PNPM_SETTINGS, '--config.confirm-modules-purge=false'] as const;
    shell.run('pnpm', [
      ...install,
      '--prod=false',
      has(PNPM_LOCK) ? '--frozen-lockfile' : '--no-frozen-lockfile',
    ]);
    // By default, pnpm keeps unused packages in node_modules for a week.
    const unused = launcher === undefined ? [] : ['--config.modules-cache-max-age=0'];
    prune = () => shell.run('pnpm', [...install, '--prod', '--ignore-scripts', ...unused]);
  } else {
    const npm = workspace.job.installer.words;
    const isLocked = has('package-lock.json') || has('npm-shrinkwrap.json');
    try {
      shell.run('npm', [
        ...npm,
        isLocked ? 'ci' : 'install',
        '--include=dev',
        '--foreground-scripts',
        ...QUIET,
      ]);
    } catch (error) {
      if (!(error instanceof CommandFailure && hasOwnInstall(text))) throw error;
      warn(
        'npm could not install the packages, so the build command does, and the development packages stay',
      );
      return () => {};
    } finally {
      if (launcher !== undefined) shell.link('yarn', launcher);
    }
    prune = () => shell.run('npm', [...npm, 'prune', '--omit=dev', '--ignore-scripts', ...QUIET]);
  }
  // A command that removed node_modules has made a result that needs no packages, or that brings its own.
  return () => (has('node_modules') && has('package.json') ? prune() : undefined);
}

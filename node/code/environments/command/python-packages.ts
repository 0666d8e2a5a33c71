/** Installs a project's Python development packages into the virtual environment of its build command. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { decodeText } from '../../bundle/text.ts';
import { listOf, parseTable, type Table, tableAt } from '../../manifests/inputs.ts';
import type { BuildJob, CommandRequest } from '../job.ts';
import { CommandFailure, warn } from '../workspace.ts';
import type { Shell } from './shell.ts';

const REQUIREMENTS = 'requirements-dev.txt';

/** Returns the requirements of the dependency group `dev` (PEP 735) with the groups that it includes, and uv's own. */
export function developmentRequirements(project: Table): string[] {
  const groups = new Set(['dev']);
  const requirements = listOf(tableAt(project, 'tool', 'uv')['dev-dependencies']).map(String);
  for (const group of groups)
    for (const entry of listOf(tableAt(project, 'dependency-groups')[group]))
      if (typeof entry === 'string') requirements.push(entry);
      else groups.add(String(tableAt(entry)['include-group']));
  return requirements;
}

/** The environment ends with the build, so these packages never reach the function. */
export function installPythonPackages(
  { pythonInstaller: installer }: BuildJob,
  command: CommandRequest,
  shell: Shell,
): void {
  const environment = command.shell.variables.VIRTUAL_ENV;
  if (installer === undefined || environment === undefined) return;
  const file = join(command.treeDirectory, 'pyproject.toml');
  const project = existsSync(file) ? parseTable('pyproject.toml', decodeText(readFileSync(file)), parse) : {};
  const wanted = [
    ...(existsSync(join(command.treeDirectory, REQUIREMENTS)) ? ['-r', REQUIREMENTS] : []),
    ...developmentRequirements(project),
  ];
  if (wanted.length === 0) return;
  const python = ['--python', join(environment, 'bin/python3')];
  const install = installer.name === 'uv' ? ['pip', 'install', ...python] : [...python, 'install'];
  console.error(`Installing the development packages with ${installer.name}`);
  try {
    shell.run(installer.name, [...installer.words, ...install, ...wanted]);
  } catch (error) {
    // Most development packages are test tools that a build does not use, and some may be private.
    if (!(error instanceof CommandFailure)) throw error;
    warn('the Python development packages could not be installed, so the build command runs without them');
  }
}

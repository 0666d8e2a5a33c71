/** Gives a build command its Python development packages, and keeps the packages that it installs itself. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { decodeText } from '../../bundle/text.ts';
import { listOf, parseTable, type Table, tableAt } from '../../manifests/inputs.ts';
import { KEPT_DIRECTORY, KEPT_VERSION_FILE } from '../../manifests/kept-packages.ts';
import { type BuildJob, type CommandRequest, scratchOf } from '../job.ts';
import { CommandFailure, warn } from '../workspace.ts';
import { HIDES_DEVELOPMENT, type Shell } from './shell.ts';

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

/** The virtual environment has no pip, so this runs the one on the PATH. */
const PIP_MODULE = 'import os, sys\nos.execvp("pip", ["pip", *sys.argv[1:]])\n';

const namesIn = (directory: string): string[] => (existsSync(directory) ? readdirSync(directory) : []);

/** Returns the function that copies the command's own packages from the virtual environment into the tree. */
export function installPythonPackages(job: BuildJob, command: CommandRequest, shell: Shell): () => void {
  const environment = command.shell.variables.VIRTUAL_ENV;
  if (job.pythonInstaller === undefined || environment === undefined) return () => {};
  const [library = ''] = readdirSync(join(environment, 'lib'));
  const site = join(environment, 'lib', library, 'site-packages');
  const bin = join(environment, 'bin');
  const development = join(scratchOf(job.workDirectory), 'development');
  const target = ['--python', join(bin, 'python3')];
  const { name, words } = job.pythonInstaller;
  const install = name === 'uv' ? ['pip', 'install', ...target] : [...target, 'install'];
  installDevelopment(command.treeDirectory, name, (wanted) =>
    shell.run(name, [...words, ...install, '--target', development, ...wanted]),
  );
  mkdirSync(development, { recursive: true });
  writeFileSync(join(development, 'pip.py'), PIP_MODULE);
  // The name sorts last, so that the function's own packages keep their locked versions.
  const line = `import os, site; os.getenv("${HIDES_DEVELOPMENT}") or site.addsitedir(${JSON.stringify(development)})\n`;
  writeFileSync(join(site, 'zz-development.pth'), line);
  for (const each of namesIn(join(development, 'bin')))
    if (!existsSync(join(bin, each))) symlinkSync(join(development, 'bin', each), join(bin, each));
  // The stand-in for a package manager looks for the real one there.
  shell.appendPath(join(development, 'bin'));
  const before = new Set(namesIn(site));
  return () => {
    const added = namesIn(site).filter((each) => !before.has(each) && each !== '__pycache__');
    if (added.length === 0) return;
    if (command.launcher === undefined)
      return warn('the Python packages that the command installed are not kept: deploy the code again');
    const kept = join(command.treeDirectory, KEPT_DIRECTORY);
    for (const each of added) cpSync(join(site, each), join(kept, each), { recursive: true });
    keepCommands(added.map((each) => join(site, each, 'RECORD')).filter(existsSync), bin, join(kept, 'bin'));
    writeFileSync(join(command.treeDirectory, KEPT_VERSION_FILE), /\d+\.\d+/.exec(library)?.[0] ?? '');
  };
}

/** A script names the interpreter of the build's environment, whose path differs in every run. */
function keepCommands(records: readonly string[], from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const record of records)
    for (const [, name = ''] of readFileSync(record, 'utf8').matchAll(/^(?:\.\.\/)+bin\/([^,/]+),/gm)) {
      const text = readFileSync(join(from, name), 'latin1');
      const start = /^#!(?:\/bin\/sh\n'''exec'.*\n' '''|.*python.*)/;
      writeFileSync(join(to, name), text.replace(start, '#!/usr/bin/env python3'), {
        encoding: 'latin1',
        mode: 0o755,
      });
    }
}

function installDevelopment(
  tree: string,
  installer: string,
  install: (wanted: readonly string[]) => void,
): void {
  const file = join(tree, 'pyproject.toml');
  const project = existsSync(file) ? parseTable('pyproject.toml', decodeText(readFileSync(file)), parse) : {};
  const wanted = [
    ...(existsSync(join(tree, REQUIREMENTS)) ? ['-r', REQUIREMENTS] : []),
    ...developmentRequirements(project),
  ];
  if (wanted.length === 0) return;
  console.error(`Installing the development packages with ${installer}`);
  try {
    install(wanted);
  } catch (error) {
    // Most development packages are test tools that a build does not use, and some may be private.
    if (!(error instanceof CommandFailure)) throw error;
    warn('the Python development packages could not be installed, so the build command runs without them');
  }
}

/** Resolves and installs the dependencies of a Node function. This file has what npm and pnpm share. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import satisfies from 'semver/functions/satisfies.js';
import { decodeText } from '../../bundle/text.ts';
import { ancestorsOf, DependencyError, type Table, URL_CREDENTIALS } from '../../manifests/inputs.ts';
import { WORKSPACE_MIRROR } from '../../runtimes/javascript/packages.ts';
import type { Installer, Workspace } from '../workspace.ts';
import type { NpmDeclaration } from './declaration.ts';
import { PNPM_LOCK, VARIABLE_LINE } from './manager.ts';
import { npmDriver } from './npm.ts';
import { dependenciesOf } from './package-json.ts';
import { pnpmDriver } from './pnpm.ts';

/** These files repeat the URLs of packages and registries, with their credentials. */
const PRIVATE_FILES = [
  '.npmrc',
  'package-lock.json',
  'yarn.lock',
  PNPM_LOCK,
  'node_modules/.package-lock.json',
  'node_modules/.modules.yaml',
  'node_modules/.pnpm/lock.yaml',
  'node_modules/.pnpm-workspace-state-v1.json',
];

export function nodeInstaller(declaration: NpmDeclaration, workspace: Workspace): Installer {
  const { project } = workspace;
  // The lock file must not contain the credentials in dependency URLs. Each is replaced by a placeholder, numbered by
  // its position in the package.json files.
  const credentials: string[] = JSON.stringify(declaration.packages).match(URL_CREDENTIALS) ?? [];
  const placeholders = credentials.map((_, index) => `credentials-${index}@`);
  const exchange = (lock: Table, from: string[], to: string[]): Table =>
    JSON.parse(JSON.stringify(lock).replace(URL_CREDENTIALS, (found) => to[from.indexOf(found)] ?? ''));

  for (const [directory, json] of Object.entries(declaration.packages))
    workspace.write(
      join(directory, 'package.json'),
      JSON.stringify(directory === '.' ? { name: 'fsched-function', ...json } : json),
    );
  for (const name of ['.npmrc', 'npm-shrinkwrap.json', 'package-lock.json', 'yarn.lock', PNPM_LOCK]) {
    if (!existsSync(join(project, name))) continue;
    const text = decodeText(readFileSync(join(project, name)));
    writeFileSync(join(project, name), name === '.npmrc' ? text.replace(VARIABLE_LINE, '') : text);
  }
  const { manager } = declaration;
  const driver =
    manager.name === 'pnpm'
      ? pnpmDriver(declaration, manager.version, workspace)
      : npmDriver(declaration, workspace);

  return {
    resolve(): Table {
      // npm can loop forever if a workspace member's version does not satisfy a dependency, so check this before
      // running npm.
      if (manager.name === 'npm')
        refuseSubstitutes(declaration, (_, name, spec) => {
          const member = Object.values(declaration.packages).find((json) => json.name === name);
          return (
            member !== undefined &&
            (['', '*'].includes(spec) || satisfies(String(member.version), spec, { loose: true }))
          );
        });
      const lock = driver.resolve();
      refuseSubstitutes(declaration, (directory, name) => driver.isLinked(lock, directory, name));
      return exchange(lock, credentials, placeholders);
    },
    install(lock: Table): void {
      // Earlier releases locked every project with npm, so install an npm lock with npm even if the project uses pnpm.
      ('packages' in lock && manager.name !== 'npm' ? npmDriver(declaration, workspace) : driver).install(
        exchange(lock, placeholders, credentials),
      );
      for (const name of PRIVATE_FILES) rmSync(join(project, name), { force: true });
      // node_modules is missing if every package is optional and meant for another platform.
      mkdirSync(join(project, 'node_modules'), { recursive: true });
      if (declaration.hasLinks) keepTree(declaration, workspace);
      else renameSync(join(project, 'node_modules'), join(workspace.environment, 'node_modules'));
    },
  };
}

/**
 * Throws if a workspace member would be installed from the registry. npm and pnpm both do that if the local version or
 * the specifier does not match.
 */
function refuseSubstitutes(
  { directory: root, importers, packages, members, manager }: NpmDeclaration,
  isLinked: (directory: string, name: string, spec: string) => boolean,
): void {
  for (const directory of importers)
    for (const [name, spec] of dependenciesOf(packages[directory] ?? {})) {
      const namesOrigin = /^(?!catalog:)[\w+]+:|\//.test(spec);
      if (!members.includes(name) || namesOrigin || isLinked(directory, name, spec)) continue;
      const local =
        manager.name === 'pnpm' ? 'write "workspace:*"' : 'make it a member and allow the local version';
      throw new DependencyError(
        `${join(root, directory, 'package.json')} would get ${name}@${spec} from the registry, although the workspace has a package of that name: ${local}, or write "npm:${name}@${spec}" to mean the registry's`,
      );
    }
}

/**
 * Keeps the whole installed tree, and links the packages that the handler can import into the environment's top level.
 */
function keepTree({ directory, importers, packages }: NpmDeclaration, workspace: Workspace): void {
  for (const [path, json] of Object.entries(packages))
    workspace.write(join(path, 'package.json'), JSON.stringify(json).replace(URL_CREDENTIALS, ''));
  const mirror = join(workspace.environment, WORKSPACE_MIRROR);
  mkdirSync(dirname(mirror));
  renameSync(workspace.sources, mirror);
  const linked = new Set<string>();
  for (const parent of ancestorsOf(join(directory, importers[0], 'package.json'))) {
    const modules = join(mirror, parent, 'node_modules');
    const names = (existsSync(modules) ? readdirSync(modules) : []).flatMap((name) => {
      if (name === '.bin' || name.startsWith('@'))
        return readdirSync(join(modules, name)).map((child) => join(name, child));
      return name.startsWith('.') ? [] : name;
    });
    for (const name of names.filter((name) => !linked.has(name))) {
      const link = join(dirname(mirror), name);
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(relative(dirname(link), join(modules, name)), link);
      linked.add(name);
    }
  }
}

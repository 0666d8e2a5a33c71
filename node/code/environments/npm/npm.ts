/** Runs npm, which also reads the yarn.lock of Yarn 1. */

import { existsSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  ancestorsOf,
  DependencyError,
  parseTable,
  pick,
  type Table,
  tableAt,
} from '../../manifests/inputs.ts';
import type { Installer } from '../workspace.ts';
import { CommandFailure, type Workspace, warn, warnAboutChanges } from '../workspace.ts';
import type { NpmDeclaration } from './declaration.ts';
import { allowDependencies } from './earlier-defaults.ts';
import { dependenciesOf, SECTIONS } from './package-json.ts';

export const QUIET = ['--no-audit', '--no-fund', '--no-update-notifier', '--no-progress'];
const FLAGS = [
  '--omit=dev',
  // Copies `file:` directories. A link would point out of the environment.
  '--install-links',
  // Omit registry URLs from the lock, because another node may use a different mirror. The integrity hashes still pin
  // the content.
  '--omit-lockfile-registry-resolved',
  '--package-lock',
  '--lockfile-version=3',
  ...QUIET,
];
const ALL_SECTIONS = [...SECTIONS, 'devDependencies'];
const RESOLVE = ['install', '--package-lock-only', '--save', '--ignore-scripts', ...FLAGS];

/** NAME@VERSION of each package from a registry. */
const versionsIn = (lock: Table): string[] =>
  Object.entries(tableAt(lock, 'packages')).flatMap(([path, value]) => {
    const { name = path.split('node_modules/').at(-1), version, resolved, dev } = tableAt(value);
    const isLocal = !path.includes('node_modules/') || String(resolved).startsWith('file:');
    return version && !isLocal && !dev ? `${name}@${version}` : [];
  });

const versionsInYarnLock = (text: string): string[] =>
  Array.from(
    text.matchAll(/^"?(@?[^@\s"]+)@.*:\n +version "(.+)"/gm),
    ([, name, version]) => `${name}@${version}`,
  );

export function npmDriver(declaration: NpmDeclaration, workspace: Workspace): Driver {
  const inProject = (name: string): string => join(workspace.project, name);
  const lockFile = inProject('package-lock.json');
  const rewrite = (change: (json: Table, directory: string) => Table): void => {
    for (const directory of Object.keys(declaration.packages)) {
      const path = join(directory, 'package.json');
      workspace.write(
        path,
        JSON.stringify(change(JSON.parse(readFileSync(inProject(path), 'utf8')), directory)),
      );
    }
  };
  const source = ['npm-shrinkwrap.json', 'package-lock.json', 'yarn.lock'].find((name) =>
    existsSync(inProject(name)),
  );
  const text = source === undefined ? '' : readFileSync(inProject(source), 'utf8');
  if (source === 'npm-shrinkwrap.json') renameSync(inProject(source), lockFile);
  allowDependencies(workspace.job, workspace.project);

  /** npm would choose the newest version for a tag whose locked package has no URL, or that of another registry. */
  const keepLockedTags = (given: Table): void => {
    const pinned = structuredClone(given);
    pinTags(tableAt(pinned, 'packages'));
    if (isDeepStrictEqual(pinned, given)) return;
    workspace.write('package-lock.json', JSON.stringify(pinned));
    rewrite((json, directory) => {
      for (const section of ALL_SECTIONS) {
        const path = ['packages', directory === '.' ? '' : directory, section];
        for (const [name, spec] of Object.entries(tableAt(given, ...path)))
          if (tableAt(json, section)[name] === spec)
            tableAt(json, section)[name] = tableAt(pinned, ...path)[name];
      }
      return json;
    });
  };

  return {
    resolve(): Table {
      // Parse the lock file here to detect damage, because npm would ignore a damaged lock file and choose new
      // versions.
      const given = source?.endsWith('.json') ? parseTable(source, text, JSON.parse) : {};
      if (/^<{7} /m.test(text)) throw new DependencyError(`cannot parse ${source}: it has a merge conflict`);
      refuseMissingMembers(declaration, given, (path) => existsSync(inProject(join(path, 'package.json'))));
      keepLockedTags(given);
      try {
        workspace.runInstaller(RESOLVE);
      } catch (error) {
        const hasDevelopment = (json: Table) => Object.keys(tableAt(json, 'devDependencies')).length > 0;
        if (!(error instanceof CommandFailure) || !Object.values(declaration.packages).some(hasDevelopment))
          throw error;
        // Retry without development dependencies. They may be private, and nodes should not need access to packages
        // that they do not install.
        rewrite(({ devDependencies, ...json }) => json);
        workspace.runInstaller(RESOLVE);
        warn('the devDependencies could not be resolved and were left out, which can change other versions');
      }
      const lock = JSON.parse(readFileSync(lockFile, 'utf8'));
      // Drop deprecation notices from the lock, because a registry can change their text at any time.
      for (const entry of Object.values(tableAt(lock, 'packages'))) delete tableAt(entry).deprecated;
      const all = Object.entries(tableAt(given, 'packages')).map(([path, entry]) => [
        path,
        { ...tableAt(entry), dev: false },
      ]);
      const locked =
        source === 'yarn.lock' ? versionsInYarnLock(text) : versionsIn({ packages: Object.fromEntries(all) });
      if (source !== undefined && locked.length > 0) warnAboutChanges(source, locked, versionsIn(lock));
      return lock;
    },
    isLinked(lock, directory, name): boolean {
      const entries = ancestorsOf(join(directory, 'package.json')).map(
        (parent) => tableAt(lock, 'packages')[join(parent, 'node_modules', name)],
      );
      const entry = entries.find(Boolean);
      return entry === undefined || tableAt(entry).link === true;
    },
    install(lock: Table): void {
      pinTags(tableAt(lock, 'packages'));
      // Take the dependency sections of each package.json from the lock. The two can differ, because the lock may lack
      // the development dependencies or come from an earlier release.
      rewrite((json, directory) => ({
        ...pick(
          json,
          Object.keys(json).filter((key) => !ALL_SECTIONS.includes(key)),
        ),
        ...pick(tableAt(lock, 'packages', directory === '.' ? '' : directory), ALL_SECTIONS),
      }));
      workspace.write('package-lock.json', JSON.stringify(lock));
      workspace.runInstaller(['ci', '--foreground-scripts', ...FLAGS]);
    },
  };
}

/**
 * Replaces each tag, such as `latest`, with its locked version. npm accepts a locked package for a tag only if the lock
 * has its URL.
 */
export function pinTags(packages: Table): void {
  for (const [path, entry] of Object.entries(packages))
    for (const section of ALL_SECTIONS.map((name) => tableAt(entry, name)))
      for (const [name, spec] of Object.entries(section)) {
        const [, alias = '', tag] = /^(npm:@?[^@]+@)?([a-z][\w.-]*)$/i.exec(String(spec)) ?? [];
        if (tag === undefined || /^v\d|\.(?:tgz|tar|gz)$/i.test(tag)) continue;
        const locked = ancestorsOf(join(path, 'package.json'))
          .map((parent) => tableAt(packages, join(parent, 'node_modules', name)).version)
          .find(Boolean);
        if (locked !== undefined) section[name] = `${alias}${locked}`;
      }
}

/**
 * Throws if the bundle lacks a workspace member, because npm would install the registry's package of that name
 * instead.
 */
function refuseMissingMembers(
  { packages }: NpmDeclaration,
  lock: Table,
  exists: (path: string) => boolean,
): void {
  for (const [name, spec] of Object.values(packages).flatMap(dependenciesOf)) {
    const { link, resolved } = tableAt(lock, 'packages', `node_modules/${name}`);
    if (link && !spec.includes(':') && !exists(String(resolved)))
      throw new DependencyError(
        `the lock file has ${name} in ${resolved}, which is not in the bundle: check .fschedignore, or update the lock file`,
      );
  }
}

export interface Driver extends Installer {
  /** Whether the lock links the dependency `name` of the package in `directory` to a local package. */
  isLinked(lock: Table, directory: string, name: string): boolean;
}

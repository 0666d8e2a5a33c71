/** Runs pnpm. Nodes need not have it: npm fetches the project's version from the configured registry. */

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { parseTable, type Table, tableAt } from '../../manifests/inputs.ts';
import { scratchOf } from '../job.ts';
import { type Workspace, warnAboutChanges } from '../workspace.ts';
import type { NpmDeclaration } from './declaration.ts';
import { PNPM_LOCK } from './manager.ts';
import { type Driver, QUIET } from './npm.ts';
import { SECTIONS } from './package-json.ts';

/** Parses the project's lock, which is the file's last YAML document. An earlier document locks pnpm itself. */
function parseLock(text: string): Table {
  return parseTable(PNPM_LOCK, text, () => {
    const document = parseAllDocuments(text).at(-1);
    if (document?.errors[0]) throw document.errors[0];
    return document?.toJS();
  });
}

const versionsIn = (text: string): string[] => Object.keys(tableAt(parseLock(text), 'packages'));

export const PNPM_SETTINGS = ['--config.update-notifier=false', '--reporter=append-only'];

/** Installs this version of pnpm in the build's scratch directory, and returns the path of its program. */
export function fetchPnpm(version: string, workspace: Workspace): string {
  const prefix = join(scratchOf(workspace.job.workDirectory), 'pnpm');
  mkdirSync(prefix, { recursive: true });
  // `--prefix` keeps the function's own .npmrc from deciding where pnpm is downloaded from.
  workspace.runInstaller([
    'install',
    '--prefix',
    prefix,
    '--ignore-scripts',
    '--no-save',
    ...QUIET,
    `pnpm@${version}`,
  ]);
  const programs = ['pnpm.mjs', 'pnpm.cjs'].map((name) => join(prefix, 'node_modules/pnpm/bin', name));
  return programs.find(existsSync) ?? 'pnpm';
}

export function pnpmDriver(
  { importers, packages }: NpmDeclaration,
  version: string,
  workspace: Workspace,
): Driver {
  const lockFile = join(workspace.project, PNPM_LOCK);
  const run = (words: readonly string[]): void => {
    const program = fetchPnpm(version, workspace);
    workspace.run('pnpm', [process.execPath, program, 'install', ...words, ...PNPM_SETTINGS], {
      CI: 'true',
    });
  };
  return {
    resolve(): Table {
      // Parse the lock file here to detect damage, because pnpm would ignore a damaged lock file and choose new
      // versions.
      const locked = existsSync(lockFile) ? versionsIn(readFileSync(lockFile, 'utf8')) : null;
      run(['--lockfile-only', '--no-frozen-lockfile', '--ignore-scripts']);
      const text = readFileSync(lockFile, 'utf8');
      if (locked !== null) warnAboutChanges(PNPM_LOCK, locked, versionsIn(text));
      return { pnpm: text };
    },
    isLinked(lock, directory, name): boolean {
      const parsed = parseLock(String(lock.pnpm));
      const importer = 'importers' in parsed ? tableAt(parsed, 'importers', directory) : parsed;
      const entry = SECTIONS.map((section) => tableAt(importer, section)[name]).find(Boolean);
      return entry === undefined || /^(?:link|file):/.test(String(tableAt(entry).version ?? entry));
    },
    install(lock: Table): void {
      workspace.write(PNPM_LOCK, String(lock.pnpm));
      const filters = Object.keys(packages).length > 1 ? importers.map((path) => `--filter={${path}}`) : [];
      run(['--prod', '--frozen-lockfile', ...filters]);
    },
  };
}

/** Resolves and installs the dependencies of a Node function with npm. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeText } from '../../bundle/text.ts';
import { parseTable, type Table, tableAt, URL_CREDENTIALS } from '../inputs.ts';
import type { Installer, Workspace } from '../workspace.ts';
import { NPM_FILES, type NpmDeclaration } from './declaration.ts';

const FLAGS = [
  '--omit=dev',
  // Copies `file:` directories. A link would point out of the environment.
  '--install-links',
  // Another node may use another mirror. The integrity hashes still pin the content.
  '--omit-lockfile-registry-resolved',
  '--package-lock',
  '--lockfile-version=3',
  '--no-audit',
  '--no-fund',
  '--no-update-notifier',
  '--no-progress',
];

export function npmInstaller(declaration: NpmDeclaration, workspace: Workspace): Installer {
  const inProject = (name: string): string => join(workspace.project, name);
  const lockFile = inProject('package-lock.json');
  const packageJson = JSON.stringify({ name: 'fsched-function', ...declaration.packageJson });
  // The lock refers to the credentials in dependency URLs by their position in package.json.
  const credentials: string[] = packageJson.match(URL_CREDENTIALS) ?? [];
  const placeholders = credentials.map((_, index) => `credentials-${index}@`);
  const exchange = (text: string, from: string[], to: string[]): string =>
    text.replace(URL_CREDENTIALS, (found) => to[from.indexOf(found)] ?? '');

  writeFileSync(inProject('package.json'), packageJson);
  for (const name of NPM_FILES.filter((name) => existsSync(inProject(name)))) {
    const text = decodeText(readFileSync(inProject(name)));
    // npm would ignore a damaged lock file and choose new versions.
    if (name.endsWith('.json')) parseTable(name, text, JSON.parse);
    writeFileSync(inProject(name), text);
  }
  if (existsSync(inProject('npm-shrinkwrap.json'))) renameSync(inProject('npm-shrinkwrap.json'), lockFile);
  warnAboutIgnored(join(workspace.job.codeDirectory, declaration.directory), existsSync(lockFile));

  return {
    resolve(): Table {
      workspace.runInstaller(['install', '--package-lock-only', '--save', '--ignore-scripts', ...FLAGS]);
      const lock = JSON.parse(exchange(readFileSync(lockFile, 'utf8'), credentials, placeholders));
      // A registry can change this text at any time.
      for (const entry of Object.values(tableAt(lock, 'packages'))) delete tableAt(entry).deprecated;
      return lock;
    },
    install(lock: Table): void {
      writeFileSync(lockFile, exchange(JSON.stringify(lock), placeholders, credentials));
      workspace.runInstaller(['ci', '--foreground-scripts', ...FLAGS]);
      // It is missing if every package is optional and for another platform.
      mkdirSync(inProject('node_modules'), { recursive: true });
      // This file repeats the URLs, with their credentials.
      rmSync(inProject('node_modules/.package-lock.json'), { force: true });
      renameSync(inProject('node_modules'), join(workspace.environment, 'node_modules'));
    },
  };
}

function warnAboutIgnored(directory: string, hasLock: boolean): void {
  const scripts = tableAt(JSON.parse(decodeText(readFileSync(join(directory, 'package.json')))), 'scripts');
  for (const name of ['preinstall', 'install', 'postinstall', 'prepare'])
    if (name in scripts) console.error(`warning: the function's own "${name}" script is not run`);
  for (const name of ['pnpm-lock.yaml', 'bun.lock', 'bun.lockb'])
    if (!hasLock && existsSync(join(directory, name)))
      console.error(`warning: ${name} is not used: add a package-lock.json to pin versions`);
}

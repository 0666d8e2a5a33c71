/** Real releases of npm from the machine's registry. */
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { output } from './projects.ts';

export const NPM_RELEASES = ['10.9.11', '11.21.3', '12.2.3'] as const;

/** Installs a release under `parent`. Returns a PATH that starts with it, and with a Node that it supports. */
export async function pathWithNpm(version: string, parent: string): Promise<string> {
  const prefix = join(parent, `npm-${version}`);
  mkdirSync(prefix);
  const flags = ['--prefix', prefix, '--no-audit', '--no-fund', '--prefer-offline'];
  await output(prefix, ['npm', 'install', ...flags, `npm@${version}`]);
  const programs = join(prefix, 'node_modules/.bin');
  symlinkSync(process.execPath, join(programs, 'node'));
  return `${programs}:${process.env.PATH}`;
}

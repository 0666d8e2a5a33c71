/** The applications whose idle instances are measured. Their libraries are vendored, because the guest has no network. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Each one's fields of `fsched.json`. */
export const APPS = {
  pandas: { handler: 'summary.handler', runtime: 'python' },
  django: { serve: 'python3 -m gunicorn --bind 127.0.0.1:$PORT page' },
  express: { serve: 'node app.cjs' },
} as const;
export type AppName = keyof typeof APPS;

const EXPRESS = `require('express')()
  .get('/', (request, response) => response.json({ rows: [...Array(20).keys()] }))
  .listen(process.env.PORT);`;

const python =
  (file: string, ...packages: string[]) =>
  (directory: string): void => {
    cpSync(join(import.meta.dirname, 'apps', file), join(directory, file));
    const words = ['-m', 'pip', 'install', '--quiet', '--target', directory, ...packages];
    execFileSync('/usr/bin/python3', words, { stdio: 'inherit' });
    // An archive may have only 10,000 entries.
    execFileSync('find', [
      directory,
      '(',
      '-name',
      'tests',
      '-o',
      '-name',
      '*.po',
      ')',
      '-prune',
      '-exec',
      'rm',
      '-r',
      '{}',
      '+',
    ]);
  };

const INSTALLERS: Record<AppName, (directory: string) => void> = {
  pandas: python('summary.py', 'pandas==2.2.3'),
  django: python('page.py', 'django==5.2', 'gunicorn==23.0.0'),
  express(directory) {
    writeFileSync(join(directory, 'app.cjs'), EXPRESS);
    execFileSync('npm', ['install', '--silent', '--prefix', directory, 'express@5.1.0'], {
      stdio: 'inherit',
    });
    // The node would install a manifest's packages again.
    for (const file of ['package.json', 'package-lock.json']) rmSync(join(directory, file));
  },
};

/** Writes `NAME.tar` for each application. */
export function packApps(parent: string): void {
  for (const [name, install] of Object.entries(INSTALLERS)) {
    const directory = join(parent, name);
    mkdirSync(directory);
    install(directory);
    execFileSync('tar', ['-cf', `${directory}.tar`, '-C', directory, '.']);
    rmSync(directory, { recursive: true });
  }
}

/** Runs the bundled program. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { BUNDLE } from '../../../support/daemon-process.ts';

/** The only package that is not in the bundle. */
const UNBUNDLED = 'node_modules/classic-level';

/**
 * The program that `npm test` has built, run with an empty home directory. The program is copied away from this
 * clone's node_modules, so a module that the bundle lacks is missing here just as it is for users.
 */
export class Bundle implements Disposable {
  readonly program: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'fsched-home-'));

  constructor() {
    const dist = dirname(BUNDLE);
    const installed = join(this.#folder, 'installed');
    cpSync(dist, join(installed, 'dist'), { recursive: true });
    mkdirSync(join(installed, 'node_modules'));
    symlinkSync(join(dirname(dist), UNBUNDLED), join(installed, UNBUNDLED));
    this.program = join(installed, 'dist/fsched.js');
  }

  run(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<Ended> {
    return new Promise((resolve) => {
      // The shell's FSCHED_* variables must not reach the program.
      const env = { PATH: process.env.PATH, HOME: this.#folder, ...environment };
      execFile(process.execPath, [this.program, ...args], { env }, (error, stdout, stderr) => {
        resolve({ exitCode: error === null ? 0 : Number(error.code), stdout, stderr });
      });
    });
  }
  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true });
  }
}

export interface Ended {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

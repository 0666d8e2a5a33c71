/** Runs the CLI: as the bundled program, or from its sources in this process. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Writable } from 'node:stream';
import { runCommandLine } from '../../../../cli/command-line.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';

/** The only package that is not in the bundle. */
const UNBUNDLED = 'node_modules/classic-level';
/** These commands start programs, load code that only the bundle has, or end their process. */
const NEED_A_PROCESS = ['start', 'profile', 'selftest', 'demo', 'doctor', 'completion'];
/** The commands that have run as the bundled program. */
const started = new Set<string>();
let isBusy = false;

function replaceVariables(variables: NodeJS.ProcessEnv): void {
  // Assigning to `process.env` itself would not reach the time zone or `homedir`.
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, variables);
}

/** Lends this process's arguments, variables, output streams and exit code to one command. */
async function runHere(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<Ended> {
  const { argv, stdout, stderr } = Object.getOwnPropertyDescriptors(process);
  const before = { env: { ...process.env }, exitCode: process.exitCode };
  const printed = { stdout: [] as Buffer[], stderr: [] as Buffer[] };
  for (const [name, pieces] of Object.entries(printed)) {
    const write = (piece: Buffer, _: unknown, done: () => void): void => {
      pieces.push(piece);
      done();
    };
    Object.defineProperty(process, name, { value: new Writable({ write }), configurable: true });
  }
  process.argv = [process.execPath, program, ...args];
  process.exitCode = 0;
  replaceVariables(env);
  isBusy = true;
  try {
    await runCommandLine();
    return {
      exitCode: Number(process.exitCode),
      stdout: Buffer.concat(printed.stdout).toString(),
      stderr: Buffer.concat(printed.stderr).toString(),
    };
  } finally {
    isBusy = false;
    Object.defineProperties(process, { argv, stdout, stderr });
    process.exitCode = before.exitCode;
    replaceVariables(before.env);
  }
}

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

  /** Each command runs as the real program the first time, and later in this process, which is far cheaper. */
  run(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<Ended> {
    const [command = ''] = args;
    // The shell's FSCHED_* variables must not reach the program.
    const env = { PATH: process.env.PATH, HOME: this.#folder, ...environment };
    if (started.has(command) && !isBusy && !NEED_A_PROCESS.includes(command))
      return runHere(this.program, args, env);
    started.add(command);
    return new Promise((resolve) => {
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

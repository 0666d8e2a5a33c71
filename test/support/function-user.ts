/** Acts as a user of a test cluster, who runs the CLI in a scratch directory. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from './builders/directories.ts';
import { BUNDLE, type DaemonProcess } from './daemon-process.ts';

export const EXAMPLES = join(import.meta.dirname, '../../examples');

export class FunctionUser implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'fsched-user-'));
  node: DaemonProcess;
  /** The bundle of the CLI. */
  program = BUNDLE;

  constructor(node: DaemonProcess) {
    this.node = node;
  }

  write(files: Record<string, string | Uint8Array>) {
    writeFiles(this.directory, files);
  }

  read(path: string) {
    return readFileSync(join(this.directory, path));
  }

  run(...args: string[]) {
    const options = { env: this.node.environment, cwd: this.directory, maxBuffer: 2 ** 26 };
    return new Promise<{ exitCode: number; stdout: string; stderr: string }>((resolve) => {
      execFile(process.execPath, [this.program, ...args], options, (error, stdout, stderr) =>
        resolve({ exitCode: error === null ? 0 : Number(error.code), stdout, stderr }),
      );
    });
  }

  /** Runs a command that must succeed, and returns its standard output. */
  async ok(...args: string[]) {
    const { exitCode, stdout, stderr } = await this.run(...args);
    assert.equal(exitCode, 0, `fsched ${args.join(' ')}\n${stderr}${stdout.slice(0, 4000)}`);
    return stdout.trim();
  }

  async json(...args: string[]) {
    return JSON.parse(await this.ok(...args, '--json'));
  }

  /** Runs a command that must exit with `code`, and returns its standard error. */
  async fails(code: number, ...args: string[]) {
    const { exitCode, stderr } = await this.run(...args);
    assert.equal(exitCode, code, `fsched ${args.join(' ')}\n${stderr}`);
    return stderr;
  }

  [Symbol.dispose]() {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

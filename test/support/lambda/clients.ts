/** AWS's own clients, installed from the machine's registries. They only ever get a loopback endpoint. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

const run = promisify(execFile);
const PACKAGES = ['boto3==1.45.8', 'awscli==1.46.3'];
/** This version builds with the Go compiler of Debian 12. */
const GO_LIBRARY = 'github.com/aws/aws-lambda-go@v1.52.0';
const cacheOf = (packages: readonly string[]): string =>
  join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', packages.join('-'));

export type Key = readonly [id: string, secret: string];

/** The clients must not use the machine's AWS profile, proxy or metadata service. */
const env = {
  PATH: process.env.PATH,
  PYTHONPATH: cacheOf(PACKAGES),
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
};

/** Installs Python packages once, and returns their directory. */
export async function installPackages(packages: readonly string[]): Promise<string> {
  const directory = cacheOf(packages);
  if (existsSync(directory)) return directory;
  const draft = `${directory}.${process.pid}`;
  await run('python3', ['-m', 'pip', 'install', '--quiet', '--no-compile', '--target', draft, ...packages]);
  // Another test process may have finished the same installation meanwhile.
  if (existsSync(directory)) rmSync(draft, { recursive: true });
  else renameSync(draft, directory);
  return directory;
}

export const installClients = (): Promise<string> => installPackages(PACKAGES);

export async function buildBootstrap(
  directory: string,
  source = join(import.meta.dirname, 'main.go'),
): Promise<void> {
  mkdirSync(directory);
  cpSync(source, join(directory, 'main.go'));
  const go = (...words: string[]) =>
    run('go', words, { cwd: directory, env: { ...process.env, CGO_ENABLED: '0' } });
  await go('mod', 'init', 'function');
  await go('get', GO_LIBRARY);
  await go('build', '-tags', 'lambda.norpc', '-ldflags', '-s', '-o', 'bootstrap');
}

export async function awsCli(endpoint: string, [id, secret]: Key, words: readonly string[]): Promise<string> {
  const options = { env: { ...env, AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } };
  return (
    await run(
      'python3',
      ['-m', 'awscli', '--endpoint-url', endpoint, '--region', 'us-east-1', ...words],
      options,
    )
  ).stdout;
}

export class Boto3 implements Disposable {
  readonly #child = spawn('python3', [join(import.meta.dirname, 'client.py')], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  readonly #lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();

  /** Calls a boto3 operation and returns its response. If boto3 raises a ClientError, returns the error's response. */
  async call(endpoint: string, key: Key, operation: string, parameters: object, config: object = {}) {
    this.#child.stdin.write(
      `${JSON.stringify({ endpoint, key, operation, arguments: parameters, config })}\n`,
    );
    const { value, done } = await this.#lines.next();
    assert.ok(!done, 'boto3 raised an unexpected exception');
    return JSON.parse(value);
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}

/** Installs the Serverless Framework with three plugins, and runs it against a loopback server instead of AWS. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { scratch } from '../builders/directories.ts';

// biome-ignore lint/suspicious/noExplicitAny: the framework's schema and templates have no types here.
export type Json = any;

export interface Flags {
  readonly stage?: string | undefined;
  readonly region?: string | undefined;
}

const PACKAGES = [
  'serverless@3.40.0',
  'serverless-python-requirements@6.1.2',
  'serverless-dotenv-plugin@6.0.0',
  'serverless-esbuild@1.57.2',
  'esbuild@0.28.2',
];

const OFFLINE = {
  SLS_TELEMETRY_DISABLED: '1',
  SLS_NOTIFICATIONS_MODE: 'off',
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_EC2_METADATA_DISABLED: 'true',
  PIP_NO_INDEX: '1',
};

/** Version 2 of the AWS SDK ignores the variable for the endpoint, so this script sets it before the framework starts. */
const USE_ENDPOINT = "require('aws-sdk').config.update({ endpoint: process.env.AWS_ENDPOINT_URL }, true);";

/** For a service with layers, the framework asks CloudFormation for the last deployment. */
const NO_STACK =
  '<ErrorResponse><Error><Code>ValidationError</Code><Message>Stack does not exist</Message></Error></ErrorResponse>';

const SCHEMA_PLUGIN = `module.exports = class {
  constructor({ configSchemaHandler }) {
    this.commands = { schema: { lifecycleEvents: ['write'] } };
    this.hooks = {
      'schema:write': () => require('node:fs').writeFileSync('schema.json', JSON.stringify(configSchemaHandler.schema)),
    };
  }
};`;

const run = promisify(execFile);

export class Framework {
  readonly modules: string;
  readonly #home: string;
  readonly #aws = createServer((_, response) => response.writeHead(400).end(NO_STACK));

  private constructor(home: string, tools: string) {
    this.#home = home;
    this.modules = join(tools, 'node_modules');
  }

  /** @param installed a directory in which the packages are already installed */
  static async install(installed: string | undefined): Promise<Framework> {
    const home = mkdtempSync(join(tmpdir(), 'fsched-serverless-'));
    const options = ['--ignore-scripts', '--no-audit', '--no-fund', '--legacy-peer-deps', '--prefix', home];
    if (installed === undefined) await run('npm', ['install', ...options, ...PACKAGES]);
    writeFileSync(join(home, 'endpoint.cjs'), USE_ENDPOINT);
    const framework = new Framework(home, installed ?? home);
    await once(framework.#aws.listen(0, '127.0.0.1'), 'listening');
    return framework;
  }

  remove(): void {
    this.#aws.close();
    rmSync(this.#home, { recursive: true, force: true });
  }

  /** Writes the directory's `.serverless`. A failure has the framework's message in `stdout`. */
  async package(
    directory: string,
    flags: Flags,
    environment: Readonly<Record<string, string>>,
  ): Promise<void> {
    const words = Object.entries(flags).flatMap(([name, value]) => (value ? [`--${name}`, value] : []));
    await this.#run(directory, ['package', ...words], environment);
  }

  /** Returns the schema of serverless.yml, with the parts that the built-in plugins and two others define. */
  async schema(): Promise<Json> {
    const plugins = ['./schema.js', 'serverless-python-requirements', 'serverless-esbuild'];
    const service = { service: 'a', provider: { name: 'aws', runtime: 'nodejs20.x' }, plugins };
    using directory = scratch({
      'schema.js': SCHEMA_PLUGIN,
      'serverless.yml': JSON.stringify(service),
    });
    await this.#run(directory.path, ['schema'], {});
    return JSON.parse(readFileSync(join(directory.path, 'schema.json'), 'utf8'));
  }

  #run(cwd: string, words: readonly string[], environment: Readonly<Record<string, string>>) {
    const env = {
      ...environment,
      ...OFFLINE,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(this.#aws.address() as AddressInfo).port}`,
      PATH: process.env.PATH,
      HOME: this.#home,
      NODE_PATH: this.modules,
    };
    return run(
      process.execPath,
      [
        '--require',
        join(this.#home, 'endpoint.cjs'),
        join(this.modules, 'serverless/bin/serverless.js'),
        ...words,
      ],
      {
        cwd,
        env,
      },
    );
  }
}

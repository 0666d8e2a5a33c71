/** RabbitMQ as a child process, with its own directory and port mapper. Everything listens on loopback only. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { eventually } from './eventually.ts';
import { ownPort } from './own-port.ts';

/**
 * These scripts are run directly, because the wrappers on PATH would switch to the system's RabbitMQ user and data.
 */
const DEBIAN_SCRIPTS = '/usr/lib/rabbitmq/bin';
export const WITHOUT_RABBITMQ: string | false =
  !existsSync(DEBIAN_SCRIPTS) && 'rabbitmq-server is not installed';
export const PASSWORD = 'c0rrect/h@rse';

/** PEM files. */
interface Tls {
  readonly certFile: string;
  readonly keyFile: string;
}

interface Options {
  readonly tls?: Tls;
  /** The prefix of a conda environment with RabbitMQ. By default, Debian's RabbitMQ is used. */
  readonly prefix?: string | undefined;
  /** Erlang terms for the application `rabbit`. */
  readonly settings?: readonly string[];
}

const isRunning = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null;

async function kill(child: ChildProcess | null): Promise<void> {
  if (child === null || !isRunning(child)) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}

export class RabbitMq implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(tmpdir(), 'fsched-rabbitmq-'));
  #environment: NodeJS.ProcessEnv = {};
  #epmd: ChildProcess | null = null;
  #server: ChildProcess | null = null;
  #output = '';
  #scripts = DEBIAN_SCRIPTS;
  url = '';
  tlsUrl = '';

  static async create(options: Options = {}): Promise<RabbitMq> {
    const broker = new RabbitMq();
    await broker.#configure(options);
    return broker;
  }

  async #configure({ tls, prefix, settings: more = [] }: Options): Promise<void> {
    if (prefix) this.#scripts = join(prefix, 'lib/rabbitmq/sbin');
    const [amqp, amqps, epmd] = await Promise.all([ownPort(), ownPort(), ownPort()]);
    // RabbitMQ checks that the distribution port is free on every address, and a port from `ownPort` is not. This
    // range lies between the ports of `ownPort` and the kernel's ephemeral ports.
    const distribution = 30_000 + (amqp % 2_768);
    const path = (name: string): string => join(this.#directory, name);
    const login = `fsched:${encodeURIComponent(PASSWORD)}`;
    this.url = `amqp://${login}@127.0.0.1:${amqp}`;
    this.tlsUrl = `amqps://${login}@127.0.0.1:${amqps}`;
    const settings = [
      `{tcp_listeners, [{"127.0.0.1", ${amqp}}]}`,
      `{default_user, <<"fsched">>}, {default_pass, <<"${PASSWORD}">>}`,
      ...more,
      ...(tls
        ? [
            `{ssl_listeners, [{"127.0.0.1", ${amqps}}]}`,
            `{ssl_options, [{certfile, "${tls.certFile}"}, {keyfile, "${tls.keyFile}"}]}`,
          ]
        : []),
    ];
    writeFileSync(path('rabbitmq.config'), `[{rabbit, [${settings.join(', ')}]}].\n`);
    writeFileSync(path('plugins'), '[].\n');
    this.#environment = {
      PATH: prefix ? `${prefix}/bin:${process.env.PATH}` : process.env.PATH,
      LANG: 'C.UTF-8',
      HOME: this.#directory,
      ERL_EPMD_ADDRESS: '127.0.0.1',
      ERL_EPMD_PORT: String(epmd),
      // Also applies to the helper nodes that the server starts.
      ERL_FLAGS: '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
      // This makes the start script exec the server, so that signals reach the server.
      RUNNING_UNDER_SYSTEMD: 'true',
      RABBITMQ_SERVER_ERL_ARGS: '+S 1 +sbwt none +sbwtdcpu none +sbwtdio none',
      RABBITMQ_NODENAME: 'rabbit@localhost',
      RABBITMQ_DIST_PORT: String(distribution),
      RABBITMQ_CONF_ENV_FILE: path('none'),
      RABBITMQ_CONFIG_FILE: path('rabbitmq.config'),
      RABBITMQ_CONFIG_FILES: path('conf.d'),
      RABBITMQ_ADVANCED_CONFIG_FILE: path('advanced.config'),
      RABBITMQ_ENABLED_PLUGINS_FILE: path('plugins'),
      RABBITMQ_MNESIA_BASE: path('data'),
      RABBITMQ_LOG_BASE: path('log'),
    };
    this.#epmd = this.#spawn('epmd');
  }

  /** Spawns a program that is killed when the test process dies. */
  #spawn(program: string): ChildProcess {
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', program], {
      env: this.#environment,
      cwd: this.#directory,
    });
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        this.#output += text;
      });
    return child;
  }

  async start(): Promise<void> {
    const server = this.#spawn(join(this.#scripts, 'rabbitmq-server'));
    this.#server = server;
    await eventually('RabbitMQ', async () => {
      if (isRunning(server)) await (await connect(this.url)).close();
      return true;
    });
    assert.ok(isRunning(server), this.#output);
  }

  /** Runs `rabbitmqctl`. */
  async control(...words: string[]): Promise<void> {
    const env = { ...this.#environment, RABBITMQ_CTL_ERL_ARGS: '+S 1 +sbwt none' };
    await promisify(execFile)(join(this.#scripts, 'rabbitmqctl'), words, { env, cwd: this.#directory });
  }

  kill(): Promise<void> {
    return kill(this.#server);
  }

  /** Opens a channel on a new connection, which closes when the broker stops. */
  async channel(): Promise<ConfirmChannel> {
    const connection = await connect(this.url, { noDelay: true });
    connection.on('error', () => {});
    return connection.createConfirmChannel();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await kill(this.#epmd);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

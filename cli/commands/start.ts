import { type Command, Option } from 'commander';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import { type Environment, type NodeConfig, readHost } from '../../node/daemon/config/config.ts';
import { ConfigError, loadConfig, unknownVariables } from '../../node/daemon/config/load.ts';
import { NODE_OPTIONS, type NodeOption } from '../../node/daemon/config/options.ts';
import type { Daemon } from '../../node/daemon/daemon.ts';
import { DaemonLog } from '../../node/daemon/log.ts';
import { withVolumesOf } from '../../node/worker/volumes/stored-volumes.ts';
import { printableJson } from '../../protocols/schema/text.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { logsToJournal, withPriority } from '../journal.ts';
import { readableLine } from '../log-lines.ts';
import { makeLogStream } from '../log-stream.ts';
import { type OptionGroups, withLongHelp } from '../long-help.ts';
import { note } from '../output.ts';
import { onInterrupt } from '../signals.ts';
import { explainStartFailure } from '../start-failure.ts';
import { erased, StartSummary, wantsSummary } from '../start-summary.ts';
import { hasLogin } from '../stored-login.ts';
import { exitOnUncaughtErrors } from '../uncaught-errors.ts';

const EXAMPLES = `
Examples:
  fsched start                                    a single-node cluster
  fsched start --function-urls 127.0.0.1:8280     also serve function URLs
  fsched start --listen 0.0.0.0:8300 --join 10.0.0.1:8300 --token-file token`;

const OPTION_GROUPS: OptionGroups = {
  'Common options': '--name --data-dir --rest --function-urls --config',
  'Forming a cluster':
    '--listen --announce --join --token-file --founding-token-ttl --mdns --allow-dial --label',
  'HTTP and TLS': `--https --https-listen --acme-directory --api-domain --function-domain --function-public-url
    --api-token-file --tls-cert --tls-key --allow-plain-http --allowed-host --trusted-proxy --proxy-timeout
    --rate-limit --gateways`,
  'Sandbox and builds': `--sandbox --sandbox-network --allow-network --share-with --run-as --run-uids --work-dir
    --builds --build-network --build-time-limit-ms --allow-registry`,
  Limits: `--time-limit-ms --memory-limit --cpu-limit --process-limit --open-file-limit --disk-limit --file-limit
    --output-limit-bytes --queue-limit --max-upload-bytes --max-file-bytes --drain-timeout`,
  'Cache and memory bandwidth': `--llc --llc-geometry --observe --cache-time-sharing --pool-bandwidth --run-bandwidth
    --memory-bandwidth --background-profiling`,
  'Storage and retention': `--disk-reserve --bundle-cache-bytes --blob-store --blob-store-endpoint
    --blob-store-region --blob-cache-bytes --keep-runs --keep-runs-for --keep-runs-bytes --keep-logs-for
    --keep-logs-bytes --runs-in-memory`,
  'Consensus and failover': `--voters --replace-voter-after --serve-stale-for --trust-tokens-for --heartbeat-ms
    --election-timeout-ms --compact-after`,
  'Logs and traces': '--log-level --log-format --otlp-endpoint --otlp-logs-endpoint',
};

const MORE = `
Each option can also be an environment variable (--data-dir: FSCHED_DATA_DIR) or
a key in the --config file ({"dataDir": …}). Flags override the environment,
which overrides the file. Without --join a new node forms its own cluster.

Logs go to standard error. When ready, the node prints to standard output:
{"event":"ready","peer":…,"mesh":[…],"rest":"http://…"}
On a terminal's screen a summary replaces it, unless --log-format is given.

Signals:
  SIGINT, SIGTERM  stop after the node's runs finish, or after --drain-timeout;
                   a second signal kills the runs, a third exits immediately
  SIGUSR2          toggle debug logging
  SIGHUP           reload --config and --tls-cert, and log what changed and what
                   needs a restart; with neither option, stop the node`;

export function registerStart(program: Command, environment: Environment): void {
  withLongHelp(withNodeOptions(program.command('start')), EXAMPLES, OPTION_GROUPS)
    .description('start a node in the foreground')
    .addHelpText('after', MORE)
    .action((flags: NodeFlags) => start(flags, environment));
}

export type NodeFlags = Readonly<Record<string, string | readonly string[] | undefined>>;

/** Adds the options of a node. */
export function withNodeOptions(command: Command): Command {
  for (const option of NODE_OPTIONS) command.addOption(toFlag(option));
  return command.option('--config <FILE>', 'JSON file with any of these options');
}

/** Defaults appear only in the help text, because `loadConfig` must know which flags were given. */
function toFlag(option: NodeOption): Option {
  const help = option.default === null ? option.help : `${option.help} (default: ${option.default})`;
  const value = option.bare === null ? `<${option.value}>` : `[${option.value}]`;
  const flag = new Option(`${option.flag} ${value}`, help);
  if (option.bare !== null) flag.preset(option.bare);
  return option.repeats
    ? flag.argParser((given: string, before: readonly string[] = []) => [...before, given])
    : flag;
}

/** Loads the configuration that a node started with these flags would have on this host. */
export const configOf = (
  flags: NodeFlags,
  environment: Environment,
  warn = (message: string): void => note(`warning: ${message}`),
): Promise<NodeConfig> =>
  loadConfig({ flags, environment, workingDirectory: process.cwd(), host: readHost() }, warn).catch(
    (cause) => {
      throw cause instanceof ConfigError ? new CliError(EXIT.USAGE, cause.message, { cause }) : cause;
    },
  );

async function start(flags: NodeFlags, environment: Environment): Promise<void> {
  const warnings: string[] = [];
  const config = await configOf(flags, environment, (message) => warnings.push(message));
  const interrupted = Promise.withResolvers<'interrupted'>();
  const reloads = config.tlsCert !== null || Boolean(flags.config ?? environment.FSCHED_CONFIG);
  /** Set while a graceful shutdown waits for runs. */
  let waiting: AbortController | null = null;
  onInterrupt(() => interrupted.resolve('interrupted'), {
    ...(reloads && { signals: ['SIGINT', 'SIGTERM'] }),
    skipWait: () => {
      const isFirst = waiting?.signal.aborted === false;
      waiting?.abort();
      return isFirst;
    },
  });
  // Handle SIGHUP from the beginning, because a certificate renewal may send it while the node is starting.
  const starting = Promise.withResolvers<Launched>();
  let reloaded: Promise<unknown> = starting.promise;
  if (reloads) {
    process.on('SIGHUP', () => {
      // Reloads run one after another, so that the newest configuration is applied last.
      reloaded = reloaded.then(async () => {
        const running = await starting.promise;
        await reload(
          running,
          configOf(flags, environment, (message) => running.logger.warn({}, message)),
        );
      });
    });
  }

  const summary = wantsSummary(config, flags, process.stderr.isTTY === true) ? new StartSummary() : null;
  const launched = await launchDaemon(config, environment, summary);
  for (const warning of warnings) launched.logger.warn({}, warning);
  starting.resolve(launched);
  const { daemon } = launched;
  const line = JSON.stringify({ event: 'ready', ...daemon.ready });
  const erases = summary !== null && process.stdout.isTTY && environment.TERM !== 'dumb';
  process.stdout.write(erases ? erased(line) : `${line}\n`);
  if (summary !== null)
    process.stderr.write(summary.finish(daemon.ready, environment, hasLogin(environment)));
  let end = await Promise.race([interrupted.promise, daemon.failed]);
  if (end === 'interrupted') {
    waiting = new AbortController();
    const left = daemon.leave(waiting.signal).then(() => 'interrupted' as const);
    end = await Promise.race([left, daemon.failed]);
    waiting = null;
  }
  await daemon.stop();
  if (end !== 'interrupted')
    throw new CliError(EXIT.START_FAILED, withVolumesOf(config.dataDir, `the node stopped: ${end.message}`), {
      cause: end,
    });
  // Exit explicitly, because leftover handles could keep the event loop alive.
  process.exit(EXIT.OK);
}

interface Launched {
  readonly daemon: Daemon;
  readonly logger: DaemonLog;
}

/** Reloads the configuration, unless it is invalid. The TLS certificate is reloaded in either case. */
async function reload({ daemon, logger }: Launched, reading: Promise<NodeConfig>): Promise<void> {
  const [next] = await Promise.all([
    reading.catch((error: unknown) => {
      logger.error({}, `reload failed, so the configuration is unchanged: ${messageOf(error)}`);
      return null;
    }),
    daemon.reload(),
  ]);
  if (next === null) return;
  const { changed, needRestart } = daemon.configure(next);
  if (changed.logLevel !== undefined) logger.level = changed.logLevel;
  logger.info({ changed }, 'configuration reloaded');
  if (needRestart.length > 0)
    logger.warn({ needRestart }, 'some configuration changes take effect only after a restart');
}

/** Imports and starts the daemon. The daemon is most of the program, so only this command loads it. */
async function launchDaemon(
  config: NodeConfig,
  environment: Environment,
  summary: StartSummary | null,
): Promise<Launched> {
  const [{ default: pino }, { startDaemon }] = await Promise.all([
    import('pino'),
    import('../../node/daemon/daemon.ts'),
  ]);
  const isReadable = config.logFormat === 'pretty' || (config.logFormat === 'auto' && process.stderr.isTTY);
  const format = summary?.present.bind(summary) ?? (isReadable ? readableLine : undefined);
  const sink = pino(
    // A log line may contain untrusted text and be read at a terminal, so control characters are escaped.
    { level: 'debug', base: { node: config.name }, hooks: { streamWrite: printableJson } },
    makeLogStream(logsToJournal(environment) ? withPriority(format) : format),
  );
  const logger = new DaemonLog({ level: config.logLevel }, { sink });
  // SIGUSR2 toggles debug logging. Unlike `fsched log-level`, it works without a master.
  process.on('SIGUSR2', () => {
    logger.level = logger.level === 'debug' ? config.logLevel : 'debug';
  });
  exitOnUncaughtErrors(logger);
  for (const { variable, meant } of unknownVariables(environment))
    logger.warn({ variable }, `unknown option ${variable}; did you mean ${meant}?`);
  try {
    const searchPath = searchPathOf(environment);
    const daemon = await startDaemon(config, { logger, searchPath, environment, lang: environment.LANG });
    return { daemon, logger };
  } catch (error) {
    throw explainStartFailure(error, config);
  }
}

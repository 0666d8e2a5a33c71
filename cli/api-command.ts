/** The options that all REST commands share, and the client that is built from them. */

import { randomUUID } from 'node:crypto';
import { type Command, Option } from 'commander';
import type { Submission } from '../client/index.ts';
import { findAmbiguity } from '../node/daemon/config/ambiguity.ts';
import { parseDuration, parseSize } from '../node/daemon/config/values.ts';
import { readInteger, readNumber } from '../protocols/input/number.ts';
import { readTraceParent } from '../protocols/schema/trace.ts';
import { ApiClient, DEFAULT_API } from './api-client.ts';
import { findToken } from './api-token.ts';
import { knownCluster } from './clusters.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';
import { readLogin } from './stored-login.ts';

/** The default request timeout. It is long enough for a request that has to wait for the election of a new master. */
export const QUERY_TIMEOUT = '30s';

export interface ApiFlags {
  readonly api?: string;
  readonly apiTokenFile?: string;
  readonly caFile?: string;
  readonly json?: boolean;
  readonly timeout?: string;
  readonly stale?: boolean;
  readonly tenant?: string;
  readonly stage?: string;
  /** Set once `stage` has been looked up. `tenant` is then that of the stage. */
  readonly selected?: { readonly production: string };
}

export const caFileOption = (): Option =>
  new Option('--ca-file <file>', 'trust only these CA certificates (PEM) for HTTPS').env('FSCHED_CA_FILE');

/** Adds `--api`, `--api-token-file`, `--ca-file`, `--timeout` and `--json`. `patient` removes the default timeout. */
export function withApiOptions(command: Command, { patient = false } = {}): Command {
  const timeout = new Option('--timeout <time>', 'request timeout, such as 500ms or 30s');
  return command
    .addOption(
      new Option(
        '--api <url>',
        `URL of any node, or a name from clusters.json (default: the login, or ${DEFAULT_API})`,
      ).env('FSCHED_API'),
    )
    .option('--api-token-file <file>', 'file with the API token (see fsched token --help)')
    .addOption(caFileOption())
    .addOption(
      new Option('--tenant <name>', 'act as this tenant (the token must have access to it)').env(
        'FSCHED_TENANT',
      ),
    )
    .option('--stage <name>', 'act on this stage, such as staging or preview/BRANCH (default: production)')
    .addOption(patient ? timeout : timeout.default(QUERY_TIMEOUT))
    .option('--json', 'print the API response as JSON')
    .hook('preAction', refuseEmptyTenant)
    .hook('preAction', inheritOptions);
}

/** With an unset shell variable as its value, the flag would select the objects of the default tenant. */
export function refuseEmptyTenant(command: Command): void {
  if (command.getOptionValue('tenant') === '' && command.getOptionValueSource('tenant') === 'cli')
    throw usage('--tenant', 'the name is empty: give a tenant, such as default, or omit the flag');
}

/**
 * A `preAction` hook for a command that cannot be limited to a tenant. FSCHED_TENANT and the tenant of a named cluster
 * are defaults for other commands, and do not stop it.
 */
export function refuseTenant(command: Command): void {
  // Commander stores the flag in the first command that declares it.
  for (const flag of ['tenant', 'stage'])
    if ([command, command.parent].some((each) => each?.getOptionValueSource(flag) === 'cli'))
      throw usage(`--${flag}`, 'this applies to the whole cluster, with all its tenants: omit the flag');
}

/** Commander stores a flag in the first command that declares it, so a subcommand needs the values of its parent. */
function inheritOptions(command: Command): void {
  // The parent's default timeout would end a patient subcommand.
  for (const [key, value] of Object.entries(command.parent?.opts() ?? {}))
    if (key !== 'timeout' || command.parent?.getOptionValueSource(key) !== 'default')
      command.setOptionValue(key, value);
}

/** Adds `--stale` to a read-only command. The flag lets any node respond from its local state. */
export const withStaleOption = (command: Command): Command =>
  command.option('--stale', "read the node's local state, which may be stale; works without a master");

/** The `Age` header of a response whose age is unknown. */
const UNKNOWN_AGE = 2 ** 31;

function noteAge(seconds: number): void {
  const age = seconds >= UNKNOWN_AGE ? 'of unknown age' : `${seconds} s old`;
  process.stderr.write(`(${age}: the cluster state may have changed)\n`);
}

/**
 * Creates a client from the flags. Passing `onStaleResponse` allows stale reads; see `ApiOptions`. The tenant null
 * also overrides that of a named cluster.
 */
export function makeClient(
  flags: Omit<ApiFlags, 'tenant'> & { readonly tenant?: string | null },
  onStaleResponse: ((seconds: number) => void) | null = flags.stale ? noteAge : null,
): ApiClient {
  const login = flags.api === undefined ? readLogin(process.env) : null;
  const known = flags.api === undefined ? null : knownCluster(flags.api, process.env);
  const file = flags.apiTokenFile || known?.apiTokenFile || null;
  return new ApiClient({
    ...(onStaleResponse !== null && { onStaleResponse }),
    onWarning: (warning) => note(`warning: the node ${warning}`),
    api: known?.api ?? flags.api ?? login?.api ?? DEFAULT_API,
    token: (api) => findToken(api, { file, environment: process.env, stored: login?.token }),
    caFile: flags.caFile || (known ?? login)?.caFile || null,
    tenant: flags.tenant === null ? null : flags.tenant || known?.tenant || null,
    // Continue the caller's trace. fsched also sets this variable for the programs that it runs.
    traceparent: readTraceParent(process.env.TRACEPARENT),
    timeoutMs: flags.timeout === undefined ? null : durationMs('--timeout', flags.timeout),
  });
}

/**
 * Returns an idempotency key header, so that the node can resend the request after a failover without executing it
 * twice.
 */
export const repeatable = (key: string = randomUUID()): Readonly<Record<string, string>> => ({
  'idempotency-key': key,
});

const usage = (name: string, message: string): CliError => new CliError(EXIT.USAGE, `${name}: ${message}`);

const warned = new Set<string>();

/** If a size or duration is ambiguous, prints a one-time warning that says how it was interpreted. */
export function warnIfAmbiguous(flag: string, kind: 'SIZE' | 'TIME', text: string, parsed: number): void {
  const ambiguity = findAmbiguity({ key: flag, value: kind }, text, parsed);
  if (ambiguity === null || warned.has(flag)) return;
  warned.add(flag);
  note(`warning: ${flag}: ${ambiguity.message}`);
}

/** Parses a size in bytes, or throws a usage error that names the flag. */
export function sizeBytes(flag: string, value: string): number {
  const parsed = parseSize(0, Number.MAX_SAFE_INTEGER)(value);
  if (!parsed.ok) throw usage(flag, parsed.error);
  warnIfAmbiguous(flag, 'SIZE', value, parsed.value);
  return parsed.value;
}

/**
 * Parses a duration, or throws a usage error that names the flag. A unit is required, because REST uses seconds and
 * node options use milliseconds, so a bare 30 would be ambiguous.
 */
export function durationMs(flag: string, value: string, maxMs = 7 * 86_400_000): number {
  if (readNumber(value).ok) throw usage(flag, `missing unit: use ${value}s or ${value}ms`);
  const parsed = parseDuration(1, maxMs)(value);
  if (!parsed.ok) throw usage(flag, parsed.error);
  warnIfAmbiguous(flag, 'TIME', value, parsed.value);
  return parsed.value;
}

/** Like `durationMs`, for an age or a retention time, which may be years. */
export const ageMs = (flag: string, value: string): number => durationMs(flag, value, 3650 * 86_400_000);

/** Like `durationMs`, in the seconds that REST uses. */
export const durationSeconds = (flag: string, value: string): number => durationMs(flag, value) / 1000;

/** The `--max-slowdown` option of all commands that start runs. The node applies the default. */
export const maxSlowdownOption = (
  description = "reserve cache for this maximum slowdown, such as 1.05 (default: the function's limit, or else best effort)",
): Option =>
  new Option('--max-slowdown <factor>', description).argParser((value) => {
    const factor = /^\d+(\.\d+)?$/.test(value) ? Number(value) : Number.NaN;
    if (factor >= 1 && factor <= 100) return factor;
    throw usage(
      '--max-slowdown',
      `expected a factor from 1 to 100 such as 1.05, not ${JSON.stringify(value)}`,
    );
  });

/** The `--race` option, which is safe only for programs that may run twice. */
export const raceOption = (): Option =>
  new Option(
    '--race',
    'start a speculative attempt on another node if the run is unusually slow; the first success wins',
  );

/** The flags for a run's memory and CPU requirements. */
export interface NeedsFlags {
  readonly memory?: string;
  readonly cpus?: string;
}

export const withNeedsOptions = (command: Command): Command =>
  command
    .option('--memory <size>', 'memory reservation and limit per run, such as 2GiB')
    .option(
      '--cpus <n>',
      'CPU reservation and limit of a run, such as 2 or 0.1 (default: no limit; reserves 1, or what a waiting handler uses)',
    );

/** The parser of a repeatable option. */
export const collect = (value: string, before: readonly string[] = []): readonly string[] => [
  ...before,
  value,
];

/** Parses a flag's value. Returns undefined if the flag was not given. */
export const flagOf = <T>(
  flag: string,
  written: string | undefined,
  read: (flag: string, written: string) => T,
): T | undefined => (written === undefined ? undefined : read(flag, written));

/** Converts the flags to request fields. */
export const needsOf = ({ memory, cpus }: NeedsFlags): Pick<Submission, 'memory_bytes' | 'cpus'> => ({
  memory_bytes: flagOf('--memory', memory, sizeBytes),
  cpus: flagOf('--cpus', cpus, decimalNumber),
});

/** The flags that control when and where a run executes. */
export interface SchedulingFlags extends NeedsFlags {
  readonly timeLimit?: string;
  readonly priority?: string;
  readonly startBy?: string;
  readonly finishBy?: string;
  readonly after?: string;
  readonly afterAnyEnd?: true;
  readonly afterOutputs?: true;
  readonly retries?: string;
  readonly backoff?: string;
  readonly retryOn?: string;
  readonly requires?: string[];
  readonly prefers?: string[];
  readonly spread?: true;
}

/** Adds the run options that also apply to schedules and triggers. */
export const withRecurringOptions = (command: Command): Command =>
  withNeedsOptions(command)
    .option('--time-limit <time>', 'time limit of each attempt, such as 10m')
    .option('--priority <n>', 'priority within the tenant; higher starts first (default: 0)')
    .option('--retries <n>', 'maximum retries after the program fails (default: 0)')
    .option('--backoff <time>', 'delay before the first retry, doubled for each further one (default: 1s)')
    .option('--retry-on <statuses>', 'exit codes (or timeout) that trigger a retry, such as 75,timeout')
    .option('--requires <labels...>', 'run only on nodes with these labels, such as gpu=a100')
    .option('--prefers <labels...>', 'prefer nodes with these labels, if one has capacity')
    .option('--spread', 'prefer the node with the fewest --spread runs of the same function version');

export const withSchedulingOptions = (command: Command): Command =>
  withRecurringOptions(command)
    .option('--start-by <when>', 'start deadline, such as 10m or 2025-01-31T12:00:00Z')
    .option('--finish-by <when>', 'finish deadline, such as 1h or 2025-01-31T12:00:00Z')
    .option('--after <runs>', 'start after these runs (ID,ID) succeed; cancel the run if one fails')
    .option('--after-any-end', 'start even if an --after run does not succeed')
    .option('--after-outputs', 'stage the output files of the --after runs in ./after/0, ./after/1, …');

/** Converts the flags to request fields. */
export const schedulingFieldsOf = (flags: SchedulingFlags): Partial<Submission> => ({
  after: flagOf('--after', flags.after, runIds),
  after_any_end: flags.afterAnyEnd,
  after_outputs: flags.afterOutputs,
  retries: flagOf('--retries', flags.retries, wholeNumber),
  backoff_seconds: flagOf('--backoff', flags.backoff, durationSeconds),
  retry_on: flags.retryOn?.split(',').map(exitOrTimeout),
  requires: flags.requires,
  prefers: flags.prefers,
  spread: flags.spread,
  ...needsOf(flags),
  time_limit_seconds: flagOf('--time-limit', flags.timeLimit, durationSeconds),
  priority: flagOf('--priority', flags.priority, anyWholeNumber),
  start_by: flagOf('--start-by', flags.startBy, deadline),
  finish_by: flagOf('--finish-by', flags.finishBy, deadline),
});

/** Splits run ids at commas and white space. */
function runIds(flag: string, value: string): string[] {
  const ids = value.match(/[^\s,]+/g);
  if (ids === null) throw usage(flag, 'expected at least one run id');
  return ids;
}

const exitOrTimeout = (value: string): number | 'timeout' =>
  value === 'timeout' ? value : wholeNumber('--retry-on', value);

/** Converts a duration to seconds from now. A timestamp is returned unchanged, for the node to validate. */
const deadline = (flag: string, value: string): number | string =>
  /^\d{4}-/.test(value) ? value : durationSeconds(flag, value);

export function decimalNumber(name: string, value: string): number {
  const parsed = readNumber(value);
  if (parsed.ok) return parsed.value;
  throw usage(name, `expected a number such as 2 or 0.5, not ${JSON.stringify(value)}`);
}

function anyWholeNumber(name: string, value: string): number {
  return value.startsWith('-') ? -wholeNumber(name, value.slice(1)) : wholeNumber(name, value);
}

/** Parses a non-negative integer, such as an input size. */
export function wholeNumber(name: string, value: string): number {
  const parsed = readInteger(value);
  if (parsed.ok && parsed.value >= 0) return parsed.value;
  throw usage(name, `expected a whole number such as 1000, not ${JSON.stringify(value)}`);
}

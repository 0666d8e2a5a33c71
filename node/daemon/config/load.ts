/**
 * Loads a node's configuration. The precedence is flags, environment, file, defaults. The result is complete,
 * validated and frozen. Each error names the source of the bad value and says what to write.
 */

import { dirname, resolve } from 'node:path';
import { parseJson } from '../../../protocols/input/text.ts';
import { memberSource } from '../../base/lib/json-source.ts';
import { formatHostPort, isLoopback } from '../../base/net/addresses.ts';
import { isPublicDomain } from '../../base/net/domain-names.ts';
import { readSmallFile } from '../../base/os/small-file.ts';
import { deletesData, findAmbiguity } from './ambiguity.ts';
import { defaultsOf, type Environment, FIXED_DEFAULTS, type Host, type NodeConfig } from './config.ts';
import { NODE_OPTIONS, type NodeOption } from './options.ts';
import { textOf } from './values.ts';

export type ConfigErrorCode = 'FILE_UNREADABLE' | 'FILE_NOT_JSON' | 'UNKNOWN_KEY' | 'BAD_VALUE' | 'CONFLICT';

/** `message` is shown to the operator. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly code: ConfigErrorCode;
  /** The keys of the affected options. Empty if the error is about the file itself. */
  readonly keys: readonly string[];
  constructor(code: ConfigErrorCode, keys: readonly string[], message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.keys = keys;
  }
}

export interface ConfigSources {
  /** Raw command-line values by `NodeConfig` key. `config` names the configuration file. */
  readonly flags: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly environment: Environment;
  readonly workingDirectory: string;
  readonly host: Host;
}

interface Written {
  readonly value: unknown;
  /** A JSON number as written in the file, because parsing turns `5.000` into 5. */
  readonly source?: string | null;
  /** The source as shown in errors: `--rest`, `FSCHED_REST` or `"rest" in FILE`. */
  readonly place: string;
  /** The directory against which a relative path is resolved. */
  readonly base: string;
}

export interface ExaminedConfig {
  /** The configuration, in which each invalid option is replaced by its default. */
  readonly config: NodeConfig;
  /** All errors, not only the first. */
  readonly faults: readonly ConfigError[];
  /** Accepted values that may not mean what was intended. */
  readonly warnings: readonly string[];
}

/** Loads and validates the configuration. Throws a `ConfigError` for the first error. */
export async function loadConfig(
  sources: ConfigSources,
  warn: (message: string) => void = () => {},
): Promise<NodeConfig> {
  const { config, faults, warnings } = await examineConfig(sources);
  for (const warning of warnings) warn(warning);
  const [first, ...others] = faults;
  if (first === undefined) return config;
  if (others.length === 0) throw first;
  const more = `${first.message} (and ${others.length} more: "fsched config check" lists them)`;
  throw new ConfigError(first.code, first.keys, more, { cause: first });
}

export async function examineConfig(sources: ConfigSources): Promise<ExaminedConfig> {
  const { flags, environment, workingDirectory, host } = sources;
  const faults: ConfigError[] = [];
  const warnings: string[] = [];
  const noteFault = (error: unknown): null => {
    if (!(error instanceof ConfigError)) throw error;
    faults.push(error);
    return null;
  };
  const configFile = flags.config ?? (environment.FSCHED_CONFIG || undefined);
  const file =
    typeof configFile === 'string'
      ? await readConfigFile(resolve(workingDirectory, configFile)).catch(noteFault)
      : null;
  if (file !== null) faults.push(...unknownKeys(file));

  const config: Record<string, unknown> = { ...defaultsOf(environment, host) };
  for (const option of NODE_OPTIONS) {
    const written = find(option, sources, file);
    if (written === null) continue;
    const parsed = await parse(option, written, host).catch(noteFault);
    const ambiguity =
      typeof parsed === 'number'
        ? findAmbiguity(option, written.source ?? textOf(written.value), parsed)
        : null;
    if (ambiguity?.isUnsafe && deletesData(option.key)) {
      const message = `${written.place} is ambiguous and could delete data: ${ambiguity.message}`;
      faults.push(new ConfigError('BAD_VALUE', [option.key], message));
    } else if (ambiguity !== null) warnings.push(`${written.place}: ${ambiguity.message}`);
    if (!faults.some(({ keys }) => keys.includes(option.key))) config[option.key] = parsed;
  }
  const whole = deepFreeze(withImplied(config as unknown as NodeConfig));
  const wrong = new Set(faults.flatMap(({ keys }) => keys));
  // Skip conflicts that involve an invalid option, because its intended value is unknown.
  faults.push(...conflicts(whole).filter(({ keys }) => !keys.some((key) => wrong.has(key))));
  return { config: whole, faults, warnings };
}

/**
 * FSCHED_ variables that are not node options, but cause no warning. Some belong to the CLI. A node sets the rest for
 * the programs that it runs, and such a program may itself start a node.
 */
const OTHER_VARIABLES: readonly string[] = [
  'FSCHED_API',
  'FSCHED_API_TOKEN',
  'FSCHED_ATTEMPT',
  'FSCHED_CA_FILE',
  'FSCHED_CONFIG',
  'FSCHED_DEBUG',
  'FSCHED_INPUT_SIZE',
  'FSCHED_PARAMETERS',
  'FSCHED_PARAMETERS_BYTES',
  'FSCHED_RUN_ID',
  'FSCHED_SECRETS_DIR',
  'FSCHED_TASK_ID',
];

/** Finds FSCHED_ variables that are not options, each with the closest valid name. */
export function unknownVariables(
  environment: Environment,
): readonly { readonly variable: string; readonly meant: string }[] {
  const options = NODE_OPTIONS.map(({ variable }) => variable);
  const known = [...options, ...OTHER_VARIABLES];
  return Object.keys(environment)
    .filter((variable) => variable.startsWith('FSCHED_') && !known.includes(variable))
    .map((variable) => ({ variable, meant: nearest(variable, [...options, 'FSCHED_CONFIG']) }));
}

/** Finds the value with the highest precedence. An empty environment variable counts as unset. */
function find(option: NodeOption, sources: ConfigSources, file: ConfigFile | null): Written | null {
  const { flags, environment, workingDirectory } = sources;
  const flag = flags[option.key];
  if (flag !== undefined) return { value: flag, place: option.flag, base: workingDirectory };
  const variable = environment[option.variable];
  if (variable) return { value: variable, place: option.variable, base: workingDirectory };
  const entry = file?.entries[option.key];
  if (file === null || entry === undefined || entry === null) return null;
  const source = typeof entry === 'number' ? memberSource(file.text, option.key) : null;
  return { value: entry, source, place: `"${option.key}" in ${file.path}`, base: dirname(file.path) };
}

async function parse(option: NodeOption, written: Written, host: Host): Promise<unknown> {
  const parsed = await option.parse(written.value, host);
  if (!parsed.ok) throw new ConfigError('BAD_VALUE', [option.key], `${written.place}: ${parsed.error}`);
  return option.isPath && typeof parsed.value === 'string'
    ? resolve(written.base, parsed.value)
    : parsed.value;
}

interface ConfigFile {
  readonly text: string;
  readonly path: string;
  readonly entries: Readonly<Record<string, unknown>>;
}

export async function readConfigFile(path: string): Promise<ConfigFile> {
  const text = await readSmallFile(path).catch((cause: Error) => {
    const message = `cannot read the configuration file: ${cause.message}`;
    throw new ConfigError('FILE_UNREADABLE', [], message, { cause });
  });
  const json = parseJson(text);
  if (!json.ok) throw new ConfigError('FILE_NOT_JSON', [], `${path} ${json.error}`);
  const entries = json.value.value;
  if (typeof entries !== 'object' || entries === null || Array.isArray(entries)) {
    throw new ConfigError(
      'FILE_NOT_JSON',
      [],
      `${path}: expected a JSON object such as {"rest": "127.0.0.1:8200"}`,
    );
  }
  return { path, entries: { ...entries }, text: json.value.text };
}

function unknownKeys({ path, entries }: ConfigFile): readonly ConfigError[] {
  const keys: readonly string[] = NODE_OPTIONS.map((option) => option.key);
  return Object.keys(entries)
    .filter((key) => !keys.includes(key))
    .map((unknown) => {
      const message = `${path}: unknown option "${unknown}"; did you mean "${nearest(unknown, keys)}"?`;
      return new ConfigError('UNKNOWN_KEY', [unknown], message);
    });
}

/** `--https` also serves function URLs: to everyone if their domain is public, and else to this machine. */
export function withImplied(config: NodeConfig): NodeConfig {
  if (!config.https) return config;
  const { functionUrls, functionPublicUrl, functionDomain } = config;
  return {
    ...config,
    functionUrls: functionUrls ?? { host: '127.0.0.1', port: 8400 },
    functionPublicUrl:
      functionPublicUrl ?? (isPublicDomain(functionDomain) ? `https://${functionDomain}` : null),
  };
}

/** Whether tokens would reach REST unencrypted, over a network for which the operator has not vouched. */
function exposesTokens({ rest, tlsCert, tlsKey, trustedProxy, allowPlainHttp }: NodeConfig): boolean {
  // A proxy on another machine terminates TLS, and the operator has chosen the network behind it.
  const hasRemoteProxy = trustedProxy.some((network) => !isLoopback(network.replace(/\/\d+$/, '')));
  return !isLoopback(rest.host) && (tlsCert ?? tlsKey) === null && !hasRemoteProxy && !allowPlainHttp;
}

/** Checks the constraints that involve several options. */
function conflicts(config: NodeConfig): readonly ConfigError[] {
  const { tlsCert, tlsKey, electionTimeoutMs, heartbeatMs } = config;
  const found: ConfigError[] = [];
  if ((tlsCert === null) !== (tlsKey === null)) {
    const [given, missing] = tlsKey === null ? ['--tls-cert', '--tls-key'] : ['--tls-key', '--tls-cert'];
    const message = `${given} requires ${missing}: TLS needs both a certificate and its key`;
    found.push(new ConfigError('CONFLICT', ['tlsCert', 'tlsKey'], message));
  }
  if (exposesTokens(config)) {
    const message = `--rest ${formatHostPort(config.rest)} would take tokens and secrets unencrypted from other machines: add --tls-cert and --tls-key, or name your TLS proxy with --trusted-proxy; if a VPN or a private network protects the API, add --allow-plain-http ("allowPlainHttp": true in a configuration file)`;
    const keys = ['rest', 'tlsCert', 'tlsKey', 'trustedProxy', 'allowPlainHttp'];
    found.push(new ConfigError('CONFLICT', keys, message));
  }
  for (const key of ['httpsListen', 'acmeDirectory', 'apiDomain'] as const)
    if (!config.https && config[key] !== FIXED_DEFAULTS[key]) {
      const flag = NODE_OPTIONS.find((option) => option.key === key)?.flag;
      found.push(new ConfigError('CONFLICT', [key, 'https'], `${flag} requires --https accept-terms`));
    }
  if (config.apiDomain?.endsWith(`.${config.functionDomain}`)) {
    const message = `--api-domain is below --function-domain ${config.functionDomain}, where a function could have that name and set its cookies: choose another name`;
    found.push(new ConfigError('CONFLICT', ['apiDomain', 'functionDomain'], message));
  }
  const publicDomain = URL.parse(config.functionPublicUrl ?? '')?.hostname ?? config.functionDomain;
  if (publicDomain !== config.functionDomain) {
    const message = `--function-public-url names ${publicDomain}, but function URLs are under ${config.functionDomain}: add --function-domain ${publicDomain}`;
    found.push(new ConfigError('CONFLICT', ['functionPublicUrl', 'functionDomain'], message));
  }
  if (electionTimeoutMs < 3 * heartbeatMs) {
    const advice = `use at least three heartbeat intervals (${3 * heartbeatMs} ms)`;
    const message = `an election timeout of ${electionTimeoutMs} ms lets one lost heartbeat trigger an election: ${advice}`;
    found.push(new ConfigError('CONFLICT', ['electionTimeoutMs', 'heartbeatMs'], message));
  }
  return found;
}

/** The candidate with the smallest case-insensitive edit distance. */
function nearest(word: string, candidates: readonly string[]): string {
  const distances = candidates.map((candidate) => editDistance(word.toLowerCase(), candidate.toLowerCase()));
  return candidates[distances.indexOf(Math.min(...distances))] ?? '';
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}

function deepFreeze<T extends object>(value: T): T {
  for (const part of Object.values(value)) {
    if (typeof part === 'object' && part !== null) deepFreeze(part);
  }
  return Object.freeze(value);
}

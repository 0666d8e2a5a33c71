/** Named clusters: `--api prod` selects a URL with its token and CA file from clusters.json. */

import { dirname, isAbsolute, join, resolve } from 'node:path';
import { homeDirectory } from '../node/base/os/home.ts';
import { readSmallFileSync } from '../node/base/os/small-file.ts';
import type { Environment } from '../node/daemon/config/config.ts';
import { parseJson } from '../protocols/input/text.ts';
import { CliError, EXIT } from './exit-codes.ts';

/** One entry of clusters.json. Its paths are relative to that file. */
export interface KnownCluster {
  readonly api: string;
  readonly apiTokenFile?: string;
  readonly caFile?: string;
  readonly tenant?: string;
}

const KEYS = ['api', 'apiTokenFile', 'caFile', 'tenant'];
/** A value of this form is looked up as a cluster name first, and is otherwise treated as a host name. */
const NAME = /^[A-Za-z][\w-]*$/;

/** The path of one of the CLI's own configuration files. */
export const configFile = (name: string, { XDG_CONFIG_HOME: given = '' }: Environment): string =>
  join(isAbsolute(given) ? given : join(homeDirectory(), '.config'), 'fsched', name);

/** Looks up a cluster by name, and returns null if there is none. Throws `CliError` if clusters.json is invalid. */
export function knownCluster(api: string, environment: Environment): KnownCluster | null {
  if (!NAME.test(api)) return null;
  const path = configFile('clusters.json', environment);
  let clusters: Readonly<Record<string, unknown>>;
  try {
    const json = parseJson(readSmallFileSync(path));
    if (!json.ok) throw new Error(`it ${json.error}`);
    if (Array.isArray(json.value.value))
      throw new Error('expected an object with one key per cluster, not an array');
    clusters = json.value.value as typeof clusters;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw CliError.because(EXIT.USAGE, `${path} cannot be read`, cause);
  }
  const found = Object.hasOwn(clusters ?? {}, api) ? clusters[api] : undefined;
  if (found === undefined) return null;
  if (!isCluster(found)) {
    const example = '{"api": "https://10.0.0.1:8200", "apiTokenFile": "token"}';
    throw new CliError(
      EXIT.USAGE,
      `${path}: invalid entry ${api}: expected an object such as ${example}; allowed keys: ${KEYS.join(', ')}`,
    );
  }
  const { apiTokenFile, caFile } = found;
  return {
    ...found,
    ...(apiTokenFile !== undefined && { apiTokenFile: resolve(dirname(path), apiTokenFile) }),
    ...(caFile !== undefined && { caFile: resolve(dirname(path), caFile) }),
  };
}

const isCluster = (value: unknown): value is KnownCluster =>
  typeof value === 'object' &&
  value !== null &&
  'api' in value &&
  Object.entries(value).every(([key, text]) => KEYS.includes(key) && typeof text === 'string' && text !== '');

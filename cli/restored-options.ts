/** Gives a restored node the options of the original's nodes: in the service's configuration file, or as flags. */
import { existsSync } from 'node:fs';
import { chmod, realpath, stat } from 'node:fs/promises';
import { shellQuoted } from '../node/base/lib/shell-quote.ts';
import { isLoopback, parseHostPort } from '../node/base/net/addresses.ts';
import { writeDurably } from '../node/base/os/durable-file.ts';
import { listInterfaces } from '../node/base/os/interfaces.ts';
import { readHost } from '../node/daemon/config/config.ts';
import { examineConfig, readConfigFile } from '../node/daemon/config/load.ts';
import { NODE_OPTIONS } from '../node/daemon/config/options.ts';
import { NOT_RECORDED, type NodeOptions } from '../protocols/schema/restoration.ts';

export interface AppliedOptions {
  /** The keys that were added to the file. */
  readonly added: readonly string[];
  /** The keys that the file already had. Their values stay. */
  readonly kept: readonly string[];
  /** What the operator must settle before the node can serve as the original did. */
  readonly problems: readonly string[];
}

const flagOf = (key: string): string => NODE_OPTIONS.find((option) => option.key === key)?.flag ?? key;

export const flagsOf = (options: NodeOptions): string[] =>
  Object.entries(options)
    .filter(([, value]) => value !== NOT_RECORDED)
    .map(([key, value]) => `${flagOf(key)} ${shellQuoted(value)}`);

const isOwnAddress = (host: string): boolean =>
  ['0.0.0.0', '::', 'localhost'].includes(host) ||
  isLoopback(host) ||
  Object.values(listInterfaces()).some((all) => all?.some(({ address }) => address === host));

/** Finds the values that cannot work on this machine. Leaving them out could expose more than the original did. */
export function problemsOf(options: NodeOptions): string[] {
  return Object.entries(options).flatMap(([key, value]) => {
    if (value === NOT_RECORDED) return `${flagOf(key)} was too long to record: set it again`;
    if (key === 'tlsCert' || key === 'tlsKey')
      return existsSync(value) ? [] : `${flagOf(key)} ${value} is missing: copy it to this machine`;
    const listener = key === 'functionUrls' ? parseHostPort(value) : null;
    const host = listener?.ok ? listener.value.host : key === 'httpsListen' ? value : null;
    return host === null || isOwnAddress(host)
      ? []
      : `${flagOf(key)} ${value} is not an address of this machine: change it`;
  });
}

/** Adds the options that the file lacks. It leaves the file unchanged if the node would refuse the result. */
export async function applyOptions(options: NodeOptions, file: string): Promise<AppliedOptions> {
  const { entries } = await readConfigFile(file);
  const isSet = (key: string): boolean => (entries[key] ?? null) !== null;
  const kept = Object.keys(options).filter(isSet);
  const lacking = Object.entries(options).filter(([key]) => !isSet(key));
  const problems = problemsOf(Object.fromEntries(lacking));
  const added = Object.fromEntries(lacking.filter(([, value]) => value !== NOT_RECORDED));
  const { faults } = await examineConfig({
    flags: { ...added, config: file },
    environment: {},
    workingDirectory: '/',
    host: readHost(),
  });
  if (faults.length > 0) {
    const unfit = `the original's ${flagsOf(added).join(' ')} cannot be added: ${faults[0]?.message}`;
    return { added: [], kept, problems: [...problems, unfit] };
  }
  if (Object.keys(added).length > 0) {
    const path = await realpath(file);
    const { mode } = await stat(path);
    await writeDurably(path, `${JSON.stringify({ ...entries, ...added }, null, 2)}\n`);
    await chmod(path, mode);
  }
  return { added: Object.keys(added), kept, problems };
}

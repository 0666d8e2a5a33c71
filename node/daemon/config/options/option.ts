import type { Outcome } from '../../../../protocols/schema/outcome.ts';
import { formatHostPort } from '../../../base/net/addresses.ts';
import { FIXED_DEFAULTS, type Host, type NodeConfig } from '../config.ts';
import { formatDuration, formatSize } from '../values.ts';
import { parseDirectory, parseFile } from './parsers.ts';

export interface NodeOption {
  readonly key: keyof NodeConfig;
  readonly flag: string;
  readonly variable: string;
  /** Placeholder of the value in help texts. */
  readonly value: string;
  readonly help: string;
  /** The default as help shows it, or null if there is none. */
  readonly default: string | null;
  /** May be given more than once. */
  readonly repeats: boolean;
  /** The value that the flag implies when it is given without one, or null if a value is required. */
  readonly bare: string | null;
  /** The value is a path, which is resolved against the configuration file or the working directory. */
  readonly isPath: boolean;
  readonly parse: (
    value: unknown,
    host: Host,
  ) => Outcome<unknown, string> | Promise<Outcome<unknown, string>>;
}

/** Formats the default as a user would write it. Null if there is none, or if it depends on the machine. */
function formatDefault(key: keyof NodeConfig): string | null {
  if (key === 'rest') return formatHostPort(FIXED_DEFAULTS.rest);
  const value = (FIXED_DEFAULTS as Partial<NodeConfig>)[key] ?? null;
  if (typeof value === 'object') return null;
  if (typeof value !== 'number') return String(value);
  return key.endsWith('Bytes') || key === 'diskLimit'
    ? formatSize(value)
    : key.endsWith('Ms')
      ? formatDuration(value)
      : String(value);
}

/** Defines an option. Its flag (`--data-dir`) and variable (`FSCHED_DATA_DIR`) derive from the key. */
export function option(
  key: keyof NodeConfig,
  value: string,
  help: string,
  parse: NodeOption['parse'],
  more: Partial<Pick<NodeOption, 'default' | 'repeats' | 'bare'>> = {},
): NodeOption {
  const words = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return {
    key,
    flag: `--${words}`,
    variable: `FSCHED_${words.replaceAll('-', '_').toUpperCase()}`,
    value,
    help,
    default: more.default ?? formatDefault(key),
    repeats: more.repeats ?? false,
    isPath: parse === parseFile || parse === parseDirectory,
    bare: more.bare ?? null,
    parse,
  };
}

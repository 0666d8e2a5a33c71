/** The items of `submit --array` and `submit --batch`. */
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { ArrayRequest } from '../../client/index.ts';
import { readInteger } from '../../protocols/input/number.ts';
import { readText } from '../../protocols/input/text.ts';
import { MAX_ARRAY_ITEMS, withArrayIndex } from '../../protocols/schema/array.ts';
import { MAX_PARAMETERS_BYTES } from '../../protocols/schema/fields.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { note } from '../output.ts';
import { type BatchFormat, parseBatch } from './batch-text.ts';

export interface Source {
  /** The parameters of each run as JSON text. */
  readonly items: readonly string[];
  /** A range and a parameter template from which the server can generate the items itself. */
  readonly compact?: { readonly range: ArrayRequest['range']; readonly parameters: string };
  /** Names an item for the user, such as "line 3". */
  readonly label: (index: number) => string;
}

/** Reads the items of a `--batch` file. A `file` of `-` means standard input. */
export async function readBatch(file: string, format?: BatchFormat): Promise<Source> {
  const name = `--batch: ${file === '-' ? 'standard input' : file}`;
  const bytes = await (file === '-' ? buffer(process.stdin) : readFile(file)).catch((cause: unknown) => {
    throw CliError.because(EXIT.USAGE, `${name} cannot be read`, cause);
  });
  const text = readText(bytes);
  if (!text.ok) throw new CliError(EXIT.USAGE, `${name} ${text.error}`);
  const batch = parseBatch(text.value, file, format);
  if (!batch.ok) throw new CliError(EXIT.USAGE, `${name}: ${batch.error}`);
  const { items, notes } = batch.value;
  const label = (index: number): string => {
    const line = items[index]?.line;
    const sharesLine = items[index - 1]?.line === line || items[index + 1]?.line === line;
    return sharesLine ? `element ${index + 1} (line ${line})` : `line ${line}`;
  };
  const large = items.findIndex(({ parameters }) => Buffer.byteLength(parameters) > MAX_PARAMETERS_BYTES);
  if (large !== -1)
    throw new CliError(
      EXIT.USAGE,
      `${name}: ${label(large)} exceeds ${MAX_PARAMETERS_BYTES / 1024} KiB; pass large data with --input`,
    );
  for (const each of notes) note(`${name}: ${each}`);
  return { items: items.map(({ parameters }) => parameters), label };
}

/**
 * Expands an `--array` range into items.
 * @param written FIRST-LAST[:STEP]
 * @param parameters valid JSON
 */
export function readRange(written: string, parameters = '{}'): Source {
  const parts = /^(\w+)-(\w+)(?::(\w+))?$/.exec(written)?.slice(1) ?? [];
  const [first = Number.NaN, last = Number.NaN, step = 1] = parts.map((part) => {
    const number = readInteger(part ?? '1');
    return number.ok ? number.value : Number.NaN;
  });
  const length = Math.floor((last - first) / step) + 1;
  if (!(length >= 1 && length <= MAX_ARRAY_ITEMS))
    throw new CliError(
      EXIT.USAGE,
      `--array: expected 1-100 or 0-90:10, for at most ${MAX_ARRAY_ITEMS} runs, not ${JSON.stringify(written)}`,
    );
  if (!parameters.trim().startsWith('{') || 'array_index' in JSON.parse(parameters))
    throw new CliError(
      EXIT.USAGE,
      `--array adds array_index to PARAMETERS: write an object without it, such as '{"input_size": 1000}'`,
    );
  return {
    items: Array.from({ length }, (_, index) => withArrayIndex(parameters, first + index * step)),
    compact: { range: { first, last, step }, parameters },
    label: (index) => `array_index ${first + index * step}`,
  };
}

/** Nodes and default proxies accept 1 MiB per request. This limit on items leaves space for secrets and options. */
const REQUEST_BYTES = 400_000;

/** Returns as many of the first items as fit into one request, and always at least one item. */
export function fitRequest(texts: readonly string[]): readonly string[] {
  let bytes = 0;
  const end = texts.findIndex((text) => {
    bytes += Buffer.byteLength(text);
    return bytes > REQUEST_BYTES;
  });
  return end === -1 ? texts : texts.slice(0, Math.max(1, end));
}

/** Reads the text of a `--batch` file: JSON lines, a JSON array, CSV with a header, or input sizes. Pure. */
import { elementSources } from '../../node/base/lib/json-source.ts';
import { columnKey } from '../../protocols/input/csv.ts';
import { decimalMarkOf } from '../../protocols/input/number.ts';
import { parseJson } from '../../protocols/input/text.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { Batch, BatchItem } from './batch.ts';
import { parseCsvBatch, readSize } from './batch-csv.ts';
import { looksNumeric } from './batch-layout.ts';

export const BATCH_FORMATS = ['json', 'jsonl', 'csv'] as const;
export type BatchFormat = (typeof BATCH_FORMATS)[number];

const verbatim = (format: BatchFormat): string => `--batch-format ${format} passes values on as they are`;

/** Parses a batch file. The format is detected if absent. With `json` and `jsonl`, the values are used verbatim. */
export function parseBatch(written: string, fileName: string, format?: BatchFormat): Outcome<Batch, string> {
  const text = written.replace(/\r*\n|\r/g, '\n');
  const lines = text
    .split('\n')
    .flatMap((line, at) => (line.trim() === '' ? [] : [{ parameters: line.trim(), line: at + 1 }]));
  if (lines[0]?.parameters.startsWith('```'))
    return fail(`line ${lines[0].line} is a Markdown fence; remove both fences`);
  const isCsvFile = /\.[ct]sv$/i.test(fileName);
  const kind = format ?? detect(lines, isCsvFile);
  const parse = (): Outcome<Batch, string> => {
    if (kind === 'csv') return parseCsvBatch(text, format ? 'option' : isCsvFile ? 'name' : 'content');
    if (kind === 'sizes') return toSizes(lines, 'jsonl');
    const items = kind === 'json' ? parseDocument(text) : parseLines(lines);
    if (!items.ok) return items;
    return format === undefined ? interpret(items.value, kind) : succeed({ items: items.value, notes: [] });
  };
  const batch = parse();
  if (!batch.ok) return batch;
  const { items, notes } = batch.value;
  return items.length === 0
    ? fail('there are no items')
    : succeed({ items, notes: [...notes, ...misspelledSize(items)] });
}

function detect(lines: readonly BatchItem[], isCsvFile: boolean): BatchFormat | 'sizes' {
  const [first = '', ...rest] = lines.map(({ parameters }) => parameters);
  const isValue = parseJson(first).ok;
  if (first.startsWith('[')) return isValue && rest.length > 0 ? 'jsonl' : 'json';
  if (first === '{') return 'json';
  if (first === '' || first.startsWith('{') || rest.some((line) => /^(?:\[?\{"|\[$)/.test(line)))
    return 'jsonl';
  // Unquoted commas in a CSV file separate cells.
  if (looksNumeric(unquote(first)))
    return isCsvFile && first.includes(',') ? 'csv' : isCsvFile || !first.startsWith('"') ? 'sizes' : 'jsonl';
  const isHeader =
    isCsvFile ||
    columnKey(unquote(first)) === 'inputsize' ||
    (rest.length > 0 && rest.every((line) => looksNumeric(unquote(line))));
  return isValue && !isHeader ? 'jsonl' : 'csv';
}

const unquote = (text: string): string => text.replace(/^"(.*)"$/, '$1');

function parseLines(lines: readonly BatchItem[]): Outcome<readonly BatchItem[], string> {
  for (const { line, parameters } of lines) {
    const json = parseJson(parameters);
    if (!json.ok) return fail(`line ${line} ${json.error.replace(/ \(line 1 column \d+\)/, '')}`);
  }
  return succeed(lines);
}

function parseDocument(text: string): Outcome<readonly BatchItem[], string> {
  const json = parseJson(text);
  if (!json.ok || !Array.isArray(json.value.value))
    return fail(
      `the file ${json.ok ? 'is a single JSON value' : json.error}; a batch is one JSON array, or one value per line`,
    );
  let counted = 0;
  let end = text.indexOf('[') + 1;
  let line = 1;
  return succeed(
    elementSources(json.value.text).map((parameters) => {
      const start = text.indexOf(parameters, end);
      for (; counted < start; counted++) if (text[counted] === '\n') line++;
      end = start + parameters.length;
      return { parameters, line };
    }),
  );
}

/** Treats a file of bare numbers as input sizes. Fails for numbers among other values, and for whole REST requests. */
function interpret(items: readonly BatchItem[], format: BatchFormat): Outcome<Batch, string> {
  const numbers = items.filter(({ parameters }) => /^[-\d]/.test(parameters));
  if (numbers.length === items.length) return toSizes(items, format);
  if (numbers[0] !== undefined)
    return fail(
      `line ${numbers[0].line} has a bare number among other values; write {"input_size": ${numbers[0].parameters}} (${verbatim(format)})`,
    );
  const request = items.find(({ parameters }) => {
    const value = parameters.includes('"function_name"') ? JSON.parse(parameters) : {};
    return (
      (value.function_name !== undefined && value.parameters !== undefined) ||
      value.runs?.[0]?.function_name !== undefined
    );
  });
  if (request !== undefined)
    return fail(
      `line ${request.line} has a REST request; write only the value of its "parameters" (${verbatim(format)})`,
    );
  return succeed({
    items,
    notes: format === 'json' ? ['read as a JSON array, with one run per element'] : [],
  });
}

function toSizes(numbers: readonly BatchItem[], format: BatchFormat): Outcome<Batch, string> {
  const mark = decimalMarkOf(numbers.map(({ parameters }) => unquote(parameters)));
  const items: BatchItem[] = [];
  for (const { line, parameters } of numbers) {
    const size = readSize(unquote(parameters), mark);
    if (!size.ok) return fail(`line ${line}: ${size.error} (${verbatim(format)})`);
    items.push({ line, parameters: `{"input_size":${size.value}}` });
  }
  return succeed({ items, notes: [`read as input sizes (${verbatim(format)})`] });
}

/**
 * Returns a note about a field that looks like a misspelled `input_size`. This is not an error, because the function
 * may really take its size from that field.
 */
function misspelledSize(items: readonly BatchItem[]): readonly string[] {
  for (const { line, parameters } of items) {
    const [, key] = /"(input[ _-]?size)"\s*:/i.exec(parameters) ?? [];
    if (key !== undefined && !parameters.includes('"input_size"'))
      return [
        `line ${line}: "${key}" sets the input size only if the function has --size-from ${key}; otherwise write "input_size"`,
      ];
  }
  return [];
}

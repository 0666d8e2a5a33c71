/** Reads CSV (RFC 4180) with a header, as spreadsheets, R and pandas write it. An error names the line. Pure. */
import { CsvError, parse } from 'csv-parse/sync';
import { fail, type Outcome, succeed } from '../schema/outcome.ts';

export interface CsvRow {
  /** The line on which the row ends, counted from 1. */
  readonly line: number;
  readonly cells: readonly string[];
}

export interface CsvTable {
  readonly delimiter: string;
  /** The header's line number, counted from 1. */
  readonly headerLine: number;
  /** The column names as written. An unnamed column, such as a pandas index, has the empty string as its name. */
  readonly columns: readonly string[];
  /** The data rows, each with one cell per column. Empty rows and repetitions of the header are omitted. */
  readonly rows: readonly CsvRow[];
}

const DELIMITERS = [',', ';', '\t', '|'];
const MAX_HEADER_LINE = 50;

/** For comparing column names: `Input Size`, `inputSize` and `input_size` have the same key. */
export const columnKey = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, '');

/** Strips byte order marks on any line, because concatenated files have one each. Also strips Excel's `sep=;` line. */
const normalized = (written: string): string =>
  written
    .replace(/\r*\n|\r/g, '\n')
    .replace(/^\uFEFF/gm, '')
    .replace(/^"?sep=."?(?=\n)/i, '');

/** Whether one of the first lines is a header with these columns. */
export const hasColumns = (written: string, required: readonly string[]): boolean =>
  findHeader(normalized(written).split('\n', MAX_HEADER_LINE), required).ok;

/**
 * Parses a CSV table. The delimiter is the character that splits the header into the most columns.
 * @param required columns that identify the header line, so that title lines may precede it. If this is empty, the
 *   header is the first non-empty line.
 */
export function readCsv(written: string, required: readonly string[] = []): Outcome<CsvTable, string> {
  const text = normalized(written);
  const lines = text.split('\n', MAX_HEADER_LINE);
  const header = findHeader(lines, required);
  if (!header.ok) return header;
  const { delimiter, line, cells: columns } = header.value;
  const duplicate = columns.find((name, at) => name !== '' && columns.indexOf(name) < at);
  if (duplicate !== undefined)
    return fail(`line ${line}: the column "${duplicate}" occurs twice; rename one`);
  const body = parseRows(
    '\n'.repeat(line - 1) + text.slice(lines.slice(0, line).join('\n').length),
    delimiter,
  );
  if (!body.ok) return body;
  const rows: CsvRow[] = [];
  for (const { line, cells } of body.value) {
    if (columns.length > 1 && columns.every((name, at) => cells[at] === name)) continue;
    if (cells.length < columns.length || cells.slice(columns.length).some((cell) => cell !== '')) {
      const remedy =
        cells.length < columns.length
          ? 'complete or remove the line'
          : `quote values that contain ${JSON.stringify(delimiter)}`;
      return fail(
        `line ${line}: expected ${columns.length} cells as in the header, found ${cells.length}; ${remedy}`,
      );
    }
    rows.push({ line, cells: cells.slice(0, columns.length) });
  }
  return succeed({ delimiter, headerLine: line, columns, rows });
}

type Header = CsvRow & { readonly delimiter: string };

function findHeader(lines: readonly string[], required: readonly string[]): Outcome<Header, string> {
  let best: { readonly line: number; readonly missing: readonly string[] } | null = null;
  for (const [index, text] of lines.entries()) {
    if (/^[\s,;|"]*$/.test(text)) continue;
    const line = index + 1;
    const header = DELIMITERS.map((delimiter) => {
      const parsed = parseRows(text, delimiter);
      const cells = (parsed.ok && parsed.value[0]?.cells) || [];
      return { delimiter, line, cells };
    }).reduce((widest, next) => (next.cells.length > widest.cells.length ? next : widest));
    const cells = header.cells.slice(0, header.cells.findLastIndex((cell) => cell !== '') + 1);
    const missing = required.filter((name) => !cells.map(columnKey).includes(columnKey(name)));
    if (missing.length === 0)
      return cells.length > 0
        ? succeed({ ...header, cells })
        : fail(`line ${line}: the header has unbalanced quotes`);
    if (best === null || missing.length < best.missing.length) best = { line, missing };
  }
  if (best === null) return fail('the file is empty');
  return fail(
    `line ${best.line}: the header lacks ${best.missing.join(', ')}; write "${required.join(',')}"`,
  );
}

function parseRows(text: string, delimiter: string): Outcome<readonly CsvRow[], string> {
  const rows: CsvRow[] = [];
  try {
    parse(text, {
      delimiter,
      record_delimiter: '\n',
      trim: true,
      relax_column_count: true,
      skip_empty_lines: true,
      skip_records_with_empty_values: true,
      on_record: (cells, { lines }) => void rows.push({ line: lines, cells }),
    });
    return succeed(rows);
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    if (error.code !== 'CSV_QUOTE_NOT_CLOSED')
      return fail(
        `line ${error.lines}: misplaced quote; quote the whole value and double the quotes inside it`,
      );
    const line = rows.at(-1)?.line;
    return fail(`a quote after ${line === undefined ? 'the header' : `line ${line}`} is never closed`);
  }
}

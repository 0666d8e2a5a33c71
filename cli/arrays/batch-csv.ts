/** Turns the rows of a CSV file into JSON objects. Each column has one type, inferred from its cells. Pure. */
import { type CsvTable, columnKey } from '../../protocols/input/csv.ts';
import {
  type DecimalMark,
  decimalMarkOf,
  isAmbiguousNumber,
  readCellNumber,
} from '../../protocols/input/number.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { Batch, BatchItem } from './batch.ts';
import { layoutNotes, looksNumeric, readTable } from './batch-layout.ts';

const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
/** Matches cells that look numeric but must stay text: postal codes, phone numbers and names such as 2024_01. */
const IDENTIFIER = /^0\d|^\+|_/;

type ColumnType = 'size' | 'number' | 'boolean' | 'text';

/** Converts CSV text to batch items. `evidence` says why the file is assumed to be CSV. */
export function parseCsvBatch(text: string, evidence: 'option' | 'name' | 'content'): Outcome<Batch, string> {
  const table = readTable(text, evidence === 'option');
  if (!table.ok) return table;
  const { rows, delimiter } = table.value;
  const columns = table.value.columns.flatMap((written, at) => {
    const name = /^input[ _-]size$/i.test(written) ? 'input_size' : written;
    const cells = rows.flatMap((row) => row.cells[at] || []);
    return name === '' ? [] : [{ name, at, cells, type: typeOf(name, cells) }];
  });
  const problem = headerProblem(
    table.value,
    evidence !== 'content' || columns.some(({ type }) => type !== 'text'),
  );
  if (problem !== null) return fail(problem);
  for (const { name, at, cells, type } of evidence === 'option' ? [] : columns) {
    const others = type === 'text' ? cells.filter((cell) => !looksNumeric(cell)) : [];
    const row = rows.find((each) => each.cells[at] === others[0]);
    if (row !== undefined && others.length < cells.length / 2)
      return fail(
        `line ${row.line}, column ${name}: ${JSON.stringify(others[0])} is not a number, but most of the column is; correct it, or give --batch-format csv to read the column as text`,
      );
  }
  const mark = decimalMarkOf(columns.flatMap(({ type, cells }) => (type === 'text' ? [] : cells)));
  const items: BatchItem[] = [];
  for (const { line, cells } of rows) {
    const members: string[] = [];
    for (const { name, at, type } of columns) {
      const json = toJson(cells[at] ?? '', type, mark, delimiter);
      if (!json.ok) return fail(`line ${line}, column ${name}: ${json.error}`);
      members.push(`${JSON.stringify(name)}:${json.value}`);
    }
    items.push({ line, parameters: `{${members.join()}}` });
  }
  return succeed({
    items,
    notes: [
      `read as CSV with the columns ${columns.map(({ name, type }) => `${name} (${type})`).join(', ')}`,
      ...layoutNotes(text, table.value),
    ],
  });
}

function headerProblem({ columns, rows }: CsvTable, isEvident: boolean): string | null {
  const value = columns.find(
    (name) => looksNumeric(name) || /^\S*(?:\/\S+\/|\.(?:png|jpe?g|txt|csv|json|gz|pdf)$)/i.test(name),
  );
  if (value !== undefined)
    return `the first row has the value ${JSON.stringify(value)} where a column name belongs; add a header row, such as input_size,name`;
  if (!isEvident)
    return 'this is neither JSON nor a list of numbers; if it is CSV and its first row is a header, give --batch-format csv';
  if (columns.filter((name) => columnKey(name) === 'inputsize').length > 1)
    return 'several columns are named like input_size; rename all but one';
  // pandas and R write row numbers into an unnamed first column.
  const unnamed = columns.findIndex(
    (name, at) => name === '' && rows.some(({ cells }) => !(at === 0 ? /^\d*$/ : /^$/).test(cells[at] ?? '')),
  );
  return unnamed === -1 ? null : `column ${unnamed + 1} has values but no name; name it in the header`;
}

function typeOf(name: string, cells: readonly string[]): ColumnType {
  if (name === 'input_size') return 'size';
  if (cells.length === 0) return 'text';
  if (cells.every((cell) => /^(?:true|false)$/i.test(cell))) return 'boolean';
  return cells.every((cell) => looksNumeric(cell) && !IDENTIFIER.test(cell)) ? 'number' : 'text';
}

function toJson(
  cell: string,
  type: ColumnType,
  mark: DecimalMark | null,
  delimiter: string,
): Outcome<string, string> {
  if (type === 'text') return succeed(JSON.stringify(cell));
  if (type === 'size') return readSize(cell, mark);
  if (cell === '') return succeed('null');
  if (type === 'boolean') return succeed(cell.toLowerCase());
  // A number is copied as written, so that long integers keep their digits.
  const hasDecimalPoint = mark === '.' || (mark === null && delimiter === ',');
  if (JSON_NUMBER.test(cell) && (hasDecimalPoint || !isAmbiguousNumber(cell))) return succeed(cell);
  const number = readCellNumber(cell, mark);
  return number.ok ? succeed(String(number.value)) : number;
}

/** Converts a cell to an input size, as JSON text. `5.000` is never read as five. */
export function readSize(cell: string, mark: DecimalMark | null): Outcome<string, string> {
  const size = readCellNumber(
    cell,
    mark !== null && isAmbiguousNumber(cell) && cell.includes(mark) ? null : mark,
  );
  if (!size.ok) return size;
  return Number.isSafeInteger(size.value) && size.value >= 0
    ? succeed(String(size.value))
    : fail(`${JSON.stringify(cell)} is not an input size, which is a whole number of 0 or more`);
}

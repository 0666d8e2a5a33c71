/**
 * Recognises the rows that a spreadsheet puts around its data: titles above the header, and totals at the end. Pure.
 */
import { type CsvRow, type CsvTable, hasColumns, readCsv } from '../../protocols/input/csv.ts';
import { readCellNumber } from '../../protocols/input/number.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';

const MAX_TITLE_LINES = 10;
const MAX_NAMED_LINES = 5;
const BLANK = /^[\s,;|"]*$/;
const TOTALS_LABEL =
  /^(?:(?:grand |sub-?)?total(?:s|e|es)?|sum|average|summe|gesamt(?:summe|ergebnis)?|somme|totaal|итого|合计|合計)\s*:?$/i;

export const looksNumeric = (cell: string): boolean =>
  readCellNumber(cell, '.').ok || readCellNumber(cell, ',').ok;

/**
 * Reads a table, skipping any title rows above it.
 * @param text has `\n` as its line end
 * @param isDeclared whether the user declared the first row to be the header. That row is then used as the header,
 * unless this makes the file malformed.
 */
export function readTable(text: string, isDeclared: boolean): Outcome<CsvTable, string> {
  // A size column identifies the header.
  if (hasColumns(text, ['input_size'])) return readCsv(text, ['input_size']);
  const plain = readCsv(text);
  if (plain.ok && (isDeclared || plain.value.columns.length > 1)) return plain;
  const lines = text.split('\n');
  const below = widerTableBelow(lines);
  if (below === null) return plain;
  const { headerLine, columns, rows } = below.table;
  // A single column of values with unquoted commas can look like a title above a table. In a real table, the line
  // above the header is blank or ends in a separator, or one column is numeric.
  const isSetApart = /^$|[,;\t|]$/.test(lines[headerLine - 2] ?? '');
  const hasNumbers = columns.some((_, at) => rows.every(({ cells }) => looksNumeric(cells[at] ?? '')));
  if (below.titleWidth === 1 && (isSetApart || hasNumbers)) return succeed(below.table);
  return plain.ok
    ? plain
    : fail(`${plain.error}. If the header is on line ${headerLine}, remove the title above it instead`);
}

/**
 * Finds the first line that has no numeric cells and is wider than every line above it. Returns the table that has
 * this line as its header, or null.
 */
function widerTableBelow(
  lines: readonly string[],
): { readonly table: CsvTable; readonly titleWidth: number } | null {
  let titleWidth = 0;
  for (const [at, line] of lines.slice(0, MAX_TITLE_LINES + 1).entries()) {
    if (BLANK.test(line)) continue;
    const alone = readCsv(line);
    const names = alone.ok ? alone.value.columns : [line];
    if (titleWidth > 0 && names.length > titleWidth && !names.some(looksNumeric)) {
      const table = readCsv('\n'.repeat(at) + lines.slice(at).join('\n'));
      if (table.ok && table.value.rows.length > 0) return { table: table.value, titleWidth };
    }
    titleWidth = Math.max(titleWidth, names.length);
  }
  return null;
}

export function layoutNotes(text: string, table: CsvTable): readonly string[] {
  const { headerLine } = table;
  const hasTitle = text
    .split('\n', headerLine - 1)
    .some((line) => !BLANK.test(line) && !/^"?sep=/i.test(line));
  const totals = totalsOf(table).map(({ line }) => line);
  const named = `${totals.slice(0, MAX_NAMED_LINES).join(', ')}${totals.length > MAX_NAMED_LINES ? ', …' : ''}`;
  const warning =
    totals.length === 1
      ? `line ${named} looks like a totals row, and becomes a run too; remove it if it is not data`
      : `lines ${named} look like totals rows, and become runs too; remove them if they are not data`;
  return [
    ...(hasTitle ? [`the header is on line ${headerLine}; the title above it is skipped`] : []),
    ...(totals.length > 0 ? [`warning: ${warning}`] : []),
  ];
}

/**
 * Returns the rows that look like totals. Such a row has a label such as "Total" beside a number, or it is the last
 * row and has both an empty cell and the sum of a column.
 */
function totalsOf({ rows }: CsvTable): readonly CsvRow[] {
  const isLabelled = ({ cells }: CsvRow): boolean =>
    TOTALS_LABEL.test(cells.find((cell) => cell !== '') ?? '') && cells.some(looksNumeric);
  const labelled = rows.filter(isLabelled);
  const data = rows.slice(0, -1);
  const last = rows.at(-1);
  if (last === undefined || data.length < 2 || labelled.includes(last)) return labelled;
  const isGap = (cell: string, at: number): boolean =>
    cell === '' && data.every(({ cells }) => cells[at] !== '');
  const isSum = (cell: string, at: number): boolean =>
    (['.', ','] as const).some((mark) => {
      const numberOf = (text = ''): number => {
        const number = readCellNumber(text, mark);
        return number.ok ? number.value : Number.NaN;
      };
      const sum = data.reduce((total, { cells }) => total + numberOf(cells[at]), 0);
      return Math.abs(sum - numberOf(cell)) < 1e-9 * Math.abs(sum);
    });
  return last.cells.some(isGap) && last.cells.some(isSum) ? [...labelled, last] : labelled;
}

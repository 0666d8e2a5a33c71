/** Formats text tables that fit into a given terminal width. */
import { DEFAULT_TENANT, tenantOf } from '../protocols/schema/tenant.ts';
import { printable } from '../protocols/schema/text.ts';
import { displayWidth } from './display-width.ts';

export interface Column<Row> {
  readonly title: string;
  readonly value: (row: Row) => string;
  readonly align?: 'left' | 'right';
  /** Where to truncate the value if the table is too wide. A column without this keeps its full width. */
  readonly cut?: 'end' | 'middle';
  /** The column is never truncated below this width. @default 8 */
  readonly minWidth?: number;
}

export const TABLE_WIDTH = 80;
const GAP = '  ';

/** Returns the table's lines, starting with the header. */
export function formatTable<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  width: number = TABLE_WIDTH,
): readonly string[] {
  const cells = rows.map((row) => columns.map((column) => printable(column.value(row))));
  const widths = fitWidths(
    columns,
    columns.map((column, index) =>
      Math.max(displayWidth(column.title), ...cells.map((row) => displayWidth(row[index] ?? ''))),
    ),
    width,
  );
  const titles = columns.map((column) => column.title);
  return [titles, ...cells].map((row) => formatLine(row, columns, widths));
}

/** Adds a TENANT column if a row belongs to a named tenant, because names are unique only within a tenant. */
export function withTenantColumn<Row extends { readonly tenant?: string }>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
): readonly Column<Row>[] {
  if (rows.every((row) => tenantOf(row) === DEFAULT_TENANT)) return columns;
  return [...columns, { title: 'TENANT', value: tenantOf, cut: 'middle' }];
}

/** Narrows the widest truncatable column until the line fits or none can shrink further. */
function fitWidths<Row>(
  columns: readonly Column<Row>[],
  natural: readonly number[],
  width: number,
): readonly number[] {
  const widths = [...natural];
  const sum = () => widths.reduce((total, each) => total + each, GAP.length * (widths.length - 1));
  for (let excess = sum() - width; excess > 0; excess--) {
    let widest = -1;
    for (const [index, column] of columns.entries()) {
      const least = Math.max(column.minWidth ?? 8, displayWidth(column.title));
      const mayShrink = column.cut !== undefined && (widths[index] ?? 0) > least;
      if (mayShrink && (widths[index] ?? 0) > (widths[widest] ?? 0)) widest = index;
    }
    if (widest === -1) break;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
  return widths;
}

function formatLine<Row>(
  row: readonly string[],
  columns: readonly Column<Row>[],
  widths: readonly number[],
): string {
  const line = columns.map((column, index) => {
    const width = widths[index] ?? 0;
    const text = truncate(row[index] ?? '', width, column.cut ?? 'end');
    const padding = ' '.repeat(Math.max(0, width - displayWidth(text)));
    return column.align === 'right' ? padding + text : text + padding;
  });
  return line.join(GAP).trimEnd();
}

/** A name and its value. */
export type Pair = readonly [name: string, value: string];

/** Formats `Name  value` lines. The values are aligned in one column and wrapped at spaces. */
export function formatPairs(pairs: readonly Pair[]): readonly string[] {
  const width = Math.max(0, ...pairs.map(([name]) => displayWidth(name)));
  return pairs.flatMap(([name, value]) =>
    wrap(printable(value), TABLE_WIDTH - width - GAP.length).map(
      (line, index) => `${(index === 0 ? name : '').padEnd(width)}${GAP}${line}`,
    ),
  );
}

/** Wraps text at spaces. Long words are never split, so that ids and paths can be copied. */
export function wrap(text: string, width: number = TABLE_WIDTH): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (line !== '' && displayWidth(longer) > width) {
      lines.push(line);
      line = word;
    } else {
      line = longer;
    }
  }
  return [...lines, line];
}

/** Truncates text to `width` columns. Use `end` for names, and `middle` for ids, whose ends distinguish them. */
export function truncate(text: string, width: number, where: 'end' | 'middle'): string {
  if (displayWidth(text) <= width) return text;
  if (width <= 1) return width === 1 ? '…' : '';
  const graphemes = new Intl.Segmenter('en', { granularity: 'grapheme' });
  const segments = Array.from(graphemes.segment(text), ({ segment }) => segment);
  const after = where === 'end' ? 0 : Math.ceil((width - 1) / 2);
  const tail = fit(segments.toReversed(), after).toReversed();
  return [...fit(segments, width - 1 - after), '…', ...tail].join('');
}

/** Returns the leading segments that fit into `width` columns. */
function fit(segments: readonly string[], width: number): readonly string[] {
  let left = width;
  const tooMany = segments.findIndex((segment) => {
    left -= displayWidth(segment);
    return left < 0;
  });
  return tooMany === -1 ? segments : segments.slice(0, tooMany);
}

/** Reads numbers as people write them. An error is a clause that quotes the text. Pure. */
import { fail, type Outcome, succeed } from '../schema/outcome.ts';

/** Regular expression source for an unsigned number: `1000`, `100_000`, `1.5`, `.5` or `1e6`. */
export const NUMBER_SOURCE = String.raw`(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?`;
const NUMBER = new RegExp(`^[+-]?${NUMBER_SOURCE}$`);

const quoted = (text: string): string => JSON.stringify(text.slice(0, 40));

/** Whether the text is like `5.000` or `5,000`, which is five or five thousand depending on the writer's locale. */
export const isAmbiguousNumber = (text: string): boolean => /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/.test(text);

/** A finite number in which a point is the decimal mark. */
export function readNumber(written: string): Outcome<number, string> {
  const text = written.trim();
  const value = NUMBER.test(text) ? Number(text.replaceAll('_', '')) : Number.NaN;
  return Number.isFinite(value) ? succeed(value) : fail(`${quoted(text)} is not a number`);
}

/** A safe integer: `1000`, `-5`, `100_000`, `1.5e6` or `1000.0`. Nothing is rounded, and `5.000` is refused. */
export function readInteger(written: string): Outcome<number, string> {
  const text = written.trim();
  if (isAmbiguousNumber(text)) return ambiguous(text);
  const number = readNumber(text);
  if (!number.ok || Number.isSafeInteger(number.value)) return number;
  return fail(`${quoted(text)} is ${Number.isInteger(number.value) ? 'too large' : 'not a whole number'}`);
}

const ambiguous = (text: string): Outcome<never, string> =>
  fail(
    `${quoted(text)} is ambiguous (${text.replace(/[.,]/, '')} or ${Number(text.replace(',', '.'))}); write numbers without thousands separators`,
  );

export type DecimalMark = '.' | ',';

const GROUPED = {
  '.': /^[+-]?[1-9]\d{0,2}(?:[,'’\s]\d{3})+(?:\.\d+)?$/,
  ',': /^[+-]?[1-9]\d{0,2}(?:[.'’\s]\d{3})+(?:,\d+)?$/,
};

/** The decimal mark that the cells of a table prove; null if they prove none, or both. */
export function decimalMarkOf(cells: readonly string[]): DecimalMark | null {
  const proves = (mark: DecimalMark, other: DecimalMark): boolean =>
    cells.some((cell) => readCellNumber(cell, mark).ok && !readCellNumber(cell, other).ok);
  const [point, comma] = [proves('.', ','), proves(',', '.')];
  return point === comma ? null : point ? '.' : ',';
}

/** A number as a spreadsheet formats it, such as `1.234,5`. Without a decimal mark, `1.234` is refused. */
export function readCellNumber(cell: string, mark: DecimalMark | null): Outcome<number, string> {
  if (mark === null) {
    if (isAmbiguousNumber(cell)) return ambiguous(cell);
    const withPoint = readCellNumber(cell, '.');
    return withPoint.ok ? withPoint : readCellNumber(cell, ',');
  }
  const other = mark === '.' ? ',' : '.';
  const text = GROUPED[mark].test(cell) ? cell.replaceAll(other, '').replace(/['’\s]/g, '') : cell;
  const number = text.includes(other) ? null : readNumber(text.replace(',', '.'));
  return number?.ok ? number : fail(`${quoted(cell)} is not a number`);
}

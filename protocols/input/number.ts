/** Parses numbers in the forms that people write. Error messages are sentence fragments that quote the input. Pure. */
import { fail, type Outcome, succeed } from '../schema/outcome.ts';

/** Regular expression source for an unsigned number: `1000`, `100_000`, `1.5`, `.5` or `1e6`. */
export const NUMBER_SOURCE = String.raw`(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?`;
const NUMBER = new RegExp(`^[+-]?${NUMBER_SOURCE}$`);

const quoted = (text: string): string => JSON.stringify(text.slice(0, 40));

/** Whether the text is like `5.000` or `5,000`, which is five or five thousand depending on the writer's locale. */
export const isAmbiguousNumber = (text: string): boolean => /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/.test(text);

/** Parses a finite number whose decimal mark is a point. */
export function readNumber(written: string): Outcome<number, string> {
  const text = written.trim();
  const value = NUMBER.test(text) ? Number(text.replaceAll('_', '')) : Number.NaN;
  return Number.isFinite(value) ? succeed(value) : fail(`${quoted(text)} is not a number`);
}

/**
 * Parses a safe integer such as `1000`, `-5`, `100_000`, `1.5e6` or `1000.0`. Fractions and the ambiguous `5.000` are
 * refused.
 */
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

/**
 * Infers the decimal mark from cells that parse with only one of the marks. Returns null if there is no such cell, or
 * if the cells disagree.
 */
export function decimalMarkOf(cells: readonly string[]): DecimalMark | null {
  const proves = (mark: DecimalMark, other: DecimalMark): boolean =>
    cells.some((cell) => readCellNumber(cell, mark).ok && !readCellNumber(cell, other).ok);
  const point = proves('.', ',');
  const comma = proves(',', '.');
  return point === comma ? null : point ? '.' : ',';
}

/**
 * Parses a number as a spreadsheet formats it, such as `1.234,5`. If `mark` is null, the ambiguous `1.234` is refused.
 */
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

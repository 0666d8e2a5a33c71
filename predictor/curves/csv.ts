/**
 * Curves as CSV with the columns `name,input_size,cos,exec_time`, one row per function, input size and way count. A
 * sidecar file describes the cache. The data set and users' own measurements both use this format. Pure.
 */
import { columnKey, readCsv } from '../../protocols/input/csv.ts';
import {
  type DecimalMark,
  decimalMarkOf,
  isAmbiguousNumber,
  readCellNumber,
} from '../../protocols/input/number.ts';
import { parseFacts } from './sidecar.ts';
import type { CurvePoint, CurveSet, FunctionCurve } from './types.ts';

export type CsvOutcome =
  { readonly ok: true; readonly value: CurveSet } | { readonly ok: false; readonly error: string };

export const COLUMNS = ['name', 'input_size', 'cos', 'exec_time'] as const;

interface Row {
  readonly name: string;
  readonly inputSize: number;
  readonly ways: number;
  readonly seconds: number;
}

class BadCell extends Error {}

/**
 * Parses curves from CSV. Rows and columns may be in any order, and points may be missing. Repeated rows of one point
 * are averaged.
 * @param sidecar JSON with `geometry: {ways, wayBytes}`, plus `mostWays` if some rows have more ways than the cache.
 *   Null means 16 ways of 128 KiB.
 * @returns the curves sorted by name, input size and ways; or an error that names the line and column
 */
export function parseCurves(text: string, sidecar: string | null): CsvOutcome {
  const found = parseFacts(sidecar);
  if (!found.ok) return found;
  const { geometry, mostWays, pagesOf } = found.value;
  const table = readCsv(text, COLUMNS);
  if (!table.ok) return table;
  const positions = COLUMNS.map((name) => table.value.columns.map(columnKey).indexOf(columnKey(name)));
  const records = table.value.rows.map(({ line, cells }) => ({
    line,
    cells: positions.map((at) => cells[at]?.trim().normalize() ?? ''),
  }));
  const numbers = records.flatMap(({ cells }) => cells.slice(1));
  const isPlain = table.value.delimiter === ',' && !numbers.some((cell) => cell.includes(','));
  const mark = isPlain ? '.' : decimalMarkOf(numbers);
  const rows: Row[] = [];
  const spellings = new Map<string, string>();
  for (const { line, cells } of records) {
    try {
      const row = parseRow(cells, mark, mostWays);
      checkSpelling(row.name, spellings);
      rows.push(row);
    } catch (error) {
      if (!(error instanceof BadCell)) throw error;
      return { ok: false, error: `line ${line}, ${error.message}` };
    }
  }
  if (rows.length === 0)
    return { ok: false, error: 'line 2 is missing: there are no curves below the header' };
  return { ok: true, value: { geometry, curves: toCurves(rows, geometry.ways, pagesOf) } };
}

function parseRow(cells: readonly string[], mark: DecimalMark | null, maxWays: number): Row {
  const [name = '', size = '', cos = '', time = ''] = cells;
  if (name === '') throw new BadCell('column name: it is empty');
  // An input size is an integer, so `25.000` may mean 25000 even in a file whose decimal mark is the point.
  const isSuspect = mark !== null && size.includes(mark) && isAmbiguousNumber(size);
  const inputSize = numberIn('input_size', size, isSuspect ? null : mark);
  if (!Number.isSafeInteger(inputSize) || inputSize <= 0) {
    throw new BadCell(`column input_size: ${size} is not a positive integer`);
  }
  const ways = numberIn('cos', cos, mark);
  if (!Number.isInteger(ways) || ways < 1 || ways > maxWays) {
    throw new BadCell(
      `column cos: ${cos} is not a way count from 1 to ${maxWays} (the maximum comes from the sidecar)`,
    );
  }
  const seconds = numberIn('exec_time', time, mark);
  if (seconds <= 0) throw new BadCell(`column exec_time: ${time} is not a positive time`);
  return { name, inputSize, ways, seconds };
}

/** Throws if an earlier row spelled this name differently, which would silently split one function's curves in two. */
function checkSpelling(name: string, spellings: Map<string, string>): void {
  const key = name.normalize('NFKC').toLowerCase().replace(/\.$/, '');
  const earlier = spellings.get(key) ?? name;
  if (earlier !== name)
    throw new BadCell(`column name: "${name}" is "${earlier}" above; use one spelling, or distinct names`);
  spellings.set(key, name);
}

function numberIn(column: string, cell: string, mark: DecimalMark | null): number {
  const number = readCellNumber(cell, mark);
  if (!number.ok) throw new BadCell(`column ${column}: ${number.error}`);
  return number.value;
}

function toCurves(
  rows: readonly Row[],
  ways: number,
  pagesOf: (name: string, inputSize: number) => number | undefined,
): FunctionCurve[] {
  const curves = Map.groupBy(rows, ({ name, inputSize }) => `${name},${inputSize}`);
  return [...curves.values()]
    .map((ofCurve) => {
      const { name, inputSize } = ofCurve[0] as Row;
      const beyond = toPoints(ofCurve.filter((row) => row.ways > ways));
      const points = toPoints(ofCurve.filter((row) => row.ways <= ways));
      const pages = pagesOf(name, inputSize);
      return {
        name,
        inputSize,
        points,
        ...(beyond.length > 0 && { beyond }),
        ...(pages !== undefined && { pages }),
      };
    })
    .sort(byNameAndSize);
}

function toPoints(rows: readonly Row[]): CurvePoint[] {
  return [...Map.groupBy(rows, ({ ways }) => ways)]
    .map(([ways, samples]) => ({
      ways,
      seconds: samples.reduce((sum, { seconds }) => sum + seconds, 0) / samples.length,
    }))
    .sort((left, right) => left.ways - right.ways);
}

/** Compares by code unit and not by locale, so that the file is the same on every machine. */
export function byNameAndSize(left: FunctionCurve, right: FunctionCurve): number {
  if (left.name !== right.name) return left.name < right.name ? -1 : 1;
  return left.inputSize - right.inputSize;
}

/**
 * Reads a trace in the form of Microsoft's Azure Functions trace (Shahrad et al., ATC 2020). A row has a function's
 * name, its trigger, percentiles of its duration (`ms_p0` to `ms_p100`), and its calls in each minute
 * (`calls_minute_N`). Pure.
 */
import { columnKey, readCsv } from '../../../protocols/input/csv.ts';
import { decimalMarkOf, readCellNumber } from '../../../protocols/input/number.ts';
import { readText } from '../../../protocols/input/text.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';

export interface TracedFunction {
  readonly isTimer: boolean;
  /** Durations by rising `share` of the calls, from 0 to 1. */
  readonly percentiles: readonly { readonly share: number; readonly ms: number }[];
  readonly callsByMinute: readonly number[];
}

const REQUIRED = ['function', 'trigger', 'ms_p0', 'ms_p100'];
const TRIGGERS = ['http', 'timer', 'event', 'queue', 'storage', 'orchestration', 'others'];

/** Returns the columns whose key is `prefix` and a number, ordered by that number. */
const numbered = (keys: readonly string[], prefix: string) =>
  keys
    .flatMap((key, at) => (new RegExp(`^${prefix}\\d+$`).test(key) ? { at, key } : []))
    .map(({ at, key }) => ({ at, number: Number(key.slice(prefix.length)) }))
    .sort((left, right) => left.number - right.number);

export function readTrace(bytes: Uint8Array): Outcome<readonly TracedFunction[], string> {
  const text = readText(bytes);
  if (!text.ok) return fail(`the file ${text.error}`);
  const table = readCsv(text.value, REQUIRED);
  if (!table.ok) return table;
  const { columns, rows, headerLine } = table.value;
  const keys = columns.map(columnKey);
  const durations = numbered(keys, 'msp');
  const minutes = numbered(keys, 'callsminute');
  if (minutes.length === 0) return fail(`line ${headerLine}: the header lacks calls_minute_N columns`);
  const gap = minutes.find(({ number }, at) => at > 0 && number !== (minutes[at - 1]?.number ?? 0) + 1);
  if (gap) return fail(`line ${headerLine}: ${columns[gap.at]} does not follow the previous minute`);
  const beyond = durations.find(({ number }) => number > 100);
  if (beyond) return fail(`line ${headerLine}: ${columns[beyond.at]} is not a percentile from 0 to 100`);
  if (rows.length === 0) return fail('the file has a header but no functions');

  const numeric = [...durations, ...minutes];
  const mark = decimalMarkOf(rows.flatMap(({ cells }) => numeric.map(({ at }) => cells[at] ?? '')));
  const lineOf = new Map<string, number>();
  const functions: TracedFunction[] = [];
  for (const { line, cells } of rows) {
    const [name = '', trigger = ''] = ['function', 'trigger'].map((key) => cells[keys.indexOf(key)]);
    if (lineOf.has(name)) return fail(`line ${line}: "${name}" is also on line ${lineOf.get(name)}`);
    lineOf.set(name, line);
    if (!TRIGGERS.includes(trigger.toLowerCase()))
      return fail(`line ${line}: the trigger "${trigger}" is not one of ${TRIGGERS.join(', ')}`);
    const values: number[] = [];
    for (const [index, { at }] of numeric.entries()) {
      const read = readCellNumber(cells[at] ?? '', mark);
      const refuse = (problem: string) => fail(`line ${line}, column ${columns[at]}: ${problem}`);
      if (!read.ok) return refuse(read.error);
      const isCount = index >= durations.length;
      if (read.value < 0) return refuse(`${cells[at]} is negative`);
      if (isCount && !Number.isSafeInteger(read.value)) return refuse(`${cells[at]} is not a whole number`);
      if (!isCount && read.value < (values.at(-1) ?? 0))
        return refuse(`${cells[at]} is below the previous percentile`);
      values.push(read.value);
    }
    functions.push({
      isTimer: trigger.toLowerCase() === 'timer',
      percentiles: durations.map(({ number }, index) => ({ share: number / 100, ms: values[index] ?? 0 })),
      callsByMinute: values.slice(durations.length),
    });
  }
  return succeed(functions);
}

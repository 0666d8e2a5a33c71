/** Formats JSON log records for a terminal. */
import { styleText } from 'node:util';
import { printable, printableLines } from '../protocols/schema/text.ts';

/** Keyed by pino's numeric levels. */
const LEVELS: Readonly<Record<number, readonly [word: string, colour: 'red' | 'yellow' | 'cyan' | 'dim']>> = {
  50: ['error', 'red'],
  40: ['warn ', 'yellow'],
  30: ['info ', 'cyan'],
  20: ['debug', 'dim'],
};

/**
 * Fields that are not printed as `name=value`. Each has a fixed position in the line, or is redundant at a node's own
 * terminal.
 */
const PLACED = new Set(['level', 'time', 'room', 'msg', 'event', 'node', 'err', 'error']);

/**
 * Formats a record as `12:03:04.123 warn  master  run requeued  run=… node=…`, followed by any stack trace.
 * @param line a JSON record from pino; other text is returned unchanged
 */
export function readableLine(line: string, stream: NodeJS.WritableStream = process.stderr): string {
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(line);
  } catch {
    return line;
  }
  const paint = (colour: 'red' | 'yellow' | 'cyan' | 'dim', text: string): string =>
    styleText(colour, text, { stream });
  const [word, colour] = LEVELS[Number(fields.level)] ?? ['     ', 'dim'];
  const error = fields.err ?? fields.error;
  const stack = isRecord(error) && typeof error.stack === 'string' ? error.stack : null;
  const extraFields = Object.entries(fields).filter(([name]) => !PLACED.has(name));
  if (error !== undefined && stack === null) extraFields.push(['error', error]);
  // The module name (`room`) is padded to ten characters, the length of the longest name.
  const head = [
    paint('dim', timeOfDay(fields.time)),
    paint(colour, word),
    printable(String(fields.room ?? '')).padEnd(10),
    printable(String(fields.msg ?? '')),
  ].join(' ');
  const rest = extraFields
    .map(([name, value]) => paint('dim', ` ${printable(name)}=${shown(value)}`))
    .join('');
  const trace = stack === null ? '' : `${printableLines(stack).replace(/^/gm, '    ')}\n`;
  return `${head}${rest && ` ${rest}`}\n${trace}`;
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;

/** Shows a single word unquoted, and anything else as JSON. */
const shown = (value: unknown): string =>
  printable(typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value));

/** Formats the time of day in the local time zone. */
function timeOfDay(time: unknown): string {
  const date = new Date(Number(time ?? Number.NaN));
  if (Number.isNaN(date.getTime())) return ' '.repeat(12);
  const two = (value: number) => String(value).padStart(2, '0');
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
  return `${clock}.${String(date.getMilliseconds()).padStart(3, '0')}`;
}

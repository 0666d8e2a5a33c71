/** Reads JSON from bytes. Call these through `runJob`, which gives a large input to a thread. Pure. */
import { isUtf8 } from 'node:buffer';
import { readText } from '../../../protocols/input/text.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { elementSources, memberSpans } from './json-source.ts';

/** The parts of a JSON value that are read as their text, exactly as it was written. */
export interface VerbatimParts {
  readonly isWhole?: true;
  readonly properties?: ReadonlyMap<string, VerbatimParts>;
  readonly items?: VerbatimParts;
}

/** A thread's result is built again on the event loop, so these bound the time for that. */
export const MAX_VALUES = 100_000;
export const MAX_DEPTH = 100;

/** Returns undefined for a text that is not JSON. */
export function parseOrUndefined(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Bytes outside ASCII are valid only inside strings, so the faster Latin-1 gives the same verdict. */
export const isJson = (bytes: Buffer): boolean =>
  isUtf8(bytes) && parseOrUndefined(bytes.toString('latin1')) !== undefined;

/** Returns null for a blank text. The error does not quote the input, which may contain secrets. */
export function jsonTextOf(bytes: Buffer): Outcome<string | null, string> {
  const text = readText(bytes);
  if (!text.ok) return text;
  if (text.value.trim() === '') return succeed(null);
  try {
    JSON.parse(text.value);
    return text;
  } catch (error) {
    const place = / at position \d+ \((line \d+ column \d+)\)$/.exec(String(error));
    return fail(`is not valid JSON${place ? ` (${place[1]})` : ''}`);
  }
}

/** Returns the text and the value of a request's body, or null if it is blank. */
export function parseRequest(
  bytes: Buffer,
  verbatim: VerbatimParts | undefined,
): Outcome<{ readonly text: string; readonly value: unknown } | null, string> {
  const json = jsonTextOf(bytes);
  if (!json.ok) return json;
  if (json.value === null) return succeed(null);
  const value = parseAround(json.value.trim(), verbatim);
  let count = 0;
  for (let depth = 0, level = [value]; level.length > 0; depth++) {
    count += level.length;
    if (count > MAX_VALUES) return fail(`has more than ${MAX_VALUES} values; split the request`);
    if (depth > MAX_DEPTH) return fail(`is nested more than ${MAX_DEPTH} levels deep`);
    level = level.flatMap((part) => (typeof part === 'object' && part !== null ? Object.values(part) : []));
  }
  return succeed({ text: json.value, value });
}

function parseAround(text: string, { isWhole, properties, items }: VerbatimParts = {}): unknown {
  if (isWhole) return text;
  if (items && text.startsWith('[')) return elementSources(text).map((item) => parseAround(item, items));
  if (!properties || !text.startsWith('{')) return JSON.parse(text);
  return Object.fromEntries(
    memberSpans(text).map(({ name, start, end }) => [
      name,
      parseAround(text.slice(start, end), properties.get(name)),
    ]),
  );
}

/** Parsers for single option values. Each returns the value, or a message that says what to write instead. */
import { NUMBER_SOURCE, readNumber } from '../../../protocols/input/number.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { hasControlCharacters } from '../../../protocols/schema/text.ts';
import type { ReserveSize } from '../../base/os/disk-reserve.ts';
import type { UidRange } from '../../base/os/uid-range.ts';
import type { Host } from './config.ts';

/** Reads one value from a flag, an environment variable or a JSON file; an error says what to write. */
export type Parse<T> = (value: unknown, host: Host) => Outcome<T, string>;
/** A `Parse` that does not depend on the machine. */
type ParseAnywhere<T> = (value: unknown) => Outcome<T, string>;

const shown = (value: unknown) => JSON.stringify(value) ?? String(value);

/** Converts a value to trimmed text. */
export const textOf = (value: unknown): string => (typeof value === 'string' ? value.trim() : shown(value));

/** Parses free text. Control characters are rejected, because they would corrupt terminal output and logs. */
export const parseText =
  (what: string, maxLength = 4096): ParseAnywhere<string> =>
  (value) =>
    typeof value === 'string' && value !== '' && value.length <= maxLength && !hasControlCharacters(value)
      ? succeed(value)
      : fail(
          `expected ${what}, at most ${maxLength} characters and no control characters, not ${shown(value)}`,
        );

export const parseChoice =
  <const T extends string>(choices: readonly T[]): ParseAnywhere<T> =>
  (value) => {
    const choice = choices.find((candidate) => candidate === value);
    return choice === undefined
      ? fail(`expected one of ${choices.join(', ')}, not ${shown(value)}`)
      : succeed(choice);
  };

const TERM = new RegExp(`(${NUMBER_SOURCE})\\s*([a-z]*)\\s*`, 'gy');

/**
 * Adds up terms such as `1h30m`. Only durations may have several terms, in order of decreasing unit. Returns NaN for
 * any other text.
 */
function sumTerms(text: string, units: Readonly<Record<string, number>>): number {
  const terms = [...text.toLowerCase().matchAll(TERM)];
  if (terms.length === 0 || terms.map(([term]) => term).join('').length !== text.length) return Number.NaN;
  if (terms.length > 1 && (units !== TIME_UNITS || terms.some(([, , unit]) => unit === '')))
    return Number.NaN;
  let sum = 0;
  let previous = Number.POSITIVE_INFINITY;
  for (const [, digits = '', unit = ''] of terms) {
    const number = readNumber(digits);
    const factor = units[unit];
    if (!number.ok || typeof factor !== 'number' || factor >= previous) return Number.NaN;
    sum += number.value * factor;
    previous = factor;
  }
  return sum;
}

/** Parses a JSON number, or text with an optional unit suffix. By default, the result is rounded to an integer. */
function parseQuantity(
  units: Readonly<Record<string, number>>,
  min: number,
  max: number,
  example: string,
  round: (quantity: number) => number = Math.round,
): ParseAnywhere<number> {
  return (value) => {
    const quantity = round(sumTerms(textOf(value), units));
    if (quantity >= min && quantity <= max) return succeed(quantity);
    return fail(`expected ${example}, from ${min} to ${max}, not ${shown(value)}`);
  };
}

const spelled = (names: string, factor: number): Readonly<Record<string, number>> =>
  Object.fromEntries(names.split(' ').map((name) => [name, factor]));

/** Size units are powers of 1024 however they are spelled, as in cache geometries. */
const SIZE_UNITS = {
  '': 1,
  ...spelled('b byte bytes', 1),
  ...spelled('k kb ki kib', 1024),
  ...spelled('m mb mi mib', 1024 ** 2),
  ...spelled('g gb gi gib', 1024 ** 3),
  ...spelled('t tb ti tib', 1024 ** 4),
};
const TIME_UNITS = {
  '': 1,
  ...spelled('ms msec millisecond milliseconds', 1),
  ...spelled('s sec secs second seconds', 1000),
  ...spelled('m min mins minute minutes', 60_000),
  ...spelled('h hr hrs hour hours', 3_600_000),
  ...spelled('d day days', 86_400_000),
  ...spelled('w week weeks', 7 * 86_400_000),
};

/** Parses a size in bytes, such as `1048576`, `1024K` or `1MiB`. */
export const parseSize = (min: number, max: number): ParseAnywhere<number> =>
  parseQuantity(SIZE_UNITS, min, max, 'a size in bytes such as 1048576, 512K or 256MiB');

/** Extends `parse` to accept `none`, which gives null. */
export const parseOrNone =
  <T>(parse: Parse<T>): Parse<T | null> =>
  (value, host) => {
    if (value === 'none') return succeed(null);
    const parsed = parse(value, host);
    return parsed.ok ? parsed : fail(`${parsed.error}; none is also accepted`);
  };

/** Parses a size as `parseSize` does, or a share of the machine's memory such as 80%. */
export const parseMemory =
  (min: number, max: number): Parse<number> =>
  (value, { memoryBytes }) => {
    const share = /^([0-9]+(?:\.[0-9]+)?)\s*%$/.exec(textOf(value))?.[1];
    if (share === undefined) return parseSize(min, max)(value);
    const size = Math.floor((Number(share) / 100) * memoryBytes);
    return Number(share) <= 100 && size >= min
      ? succeed(size)
      : fail(`expected a share of at most 100% that is at least ${min} bytes, not ${shown(value)}`);
  };

/** Parses a size in bytes, or a share of the file system such as 5%, which has a floor of `atLeast` bytes. */
export const parseReserve =
  (min: number, max: number, atLeast: number): ParseAnywhere<ReserveSize> =>
  (value) => {
    const share = /^([0-9]+(?:\.[0-9]+)?)\s*%$/.exec(textOf(value))?.[1];
    if (share !== undefined && Number(share) <= 90)
      return succeed({ share: Number(share) / 100, bytes: atLeast });
    const size = parseSize(min, max)(value);
    if (size.ok) return succeed({ share: 0, bytes: size.value });
    return fail(`${size.error}; or a share of the disk of at most 90%`);
  };

/** Parses `on` or `off`. A configuration file may also use true or false. */
export const parseSwitch: ParseAnywhere<boolean> = (value) => {
  if (value === true || value === 'on') return succeed(true);
  if (value === false || value === 'off') return succeed(false);
  return fail(`expected on or off, not ${shown(value)}`);
};

/** Parses a number that may have a fraction, such as 2 or 1.5. */
export const parseAmount = (min: number, max: number): ParseAnywhere<number> =>
  parseQuantity({ '': 1 }, min, max, 'a number', (amount) => amount);

/** Parses a duration such as `500`, `500ms`, `60s`, `1h30m` or `1w` into milliseconds. */
export const parseDuration = (min: number, max: number): ParseAnywhere<number> =>
  parseQuantity(TIME_UNITS, min, max, 'a duration such as 500ms, 60s, 5m or 60000 (milliseconds)');

/** Formats a size for `parseSize`, in the largest unit that needs no fraction. */
export function formatSize(bytes: number): string {
  for (const [unit, factor] of Object.entries({ GiB: 1024 ** 3, MiB: 1024 ** 2, KiB: 1024 })) {
    if (bytes >= factor && bytes % factor === 0) return `${bytes / factor}${unit}`;
  }
  return String(bytes);
}

/** Formats a duration for `parseDuration`. */
export const formatDuration = (ms: number): string =>
  ms >= 1000 && ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;

/**
 * The allowed range of uids for runs. Lower uids belong to system users, and 2^32 - 1 means "no change" in
 * setresuid(2).
 */
const UIDS = { first: 1000, last: 2 ** 32 - 2 };
/** The uid of `nobody`, and the 16-bit form of -1. */
const NOBODY = [65_534, 65_535];
const MAX_UIDS = 65_536;

/** Parses a range such as `60800-61183`. */
export const parseUidRange: ParseAnywhere<UidRange> = (value) => {
  const match = /^(\d{1,10})-(\d{1,10})$/.exec(textOf(value));
  const first = Number(match?.[1]);
  const last = Number(match?.[2]);
  const isRange = first >= UIDS.first && first <= last && last <= UIDS.last && last - first < MAX_UIDS;
  if (isRange && NOBODY.every((id) => id < first || id > last)) return succeed({ first, last });
  return fail(
    `expected a range of at most ${MAX_UIDS} user ids, such as 60800-61183, from ${UIDS.first} to ${UIDS.last} excluding ${NOBODY.join(' and ')}, not ${shown(value)}`,
  );
};

export const parseCount = (min: number, max: number): ParseAnywhere<number> =>
  parseQuantity({ '': 1 }, min, max, 'a whole number');

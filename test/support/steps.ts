/** Runs work that is done in steps, and generates the inputs that make it hard. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { BULK_BYTES, SLICE_BYTES, type Steps } from '../../node/base/lib/steps.ts';
import { cases } from './thorough.ts';

export const seeded = (full: number) => ({ seed: 77, numRuns: cases(full) });

/** Counts the yields before the work returns, or throws an error with a code. */
export function yieldsOf(steps: Steps<unknown>): number {
  let count = 0;
  try {
    while (!steps.next().done) count++;
  } catch (error) {
    if (!(error instanceof Error && 'statusCode' in error)) throw error;
  }
  return count;
}

export const LARGE_BYTES = 4 * BULK_BYTES;
/** The yields of one pass that examines each of `LARGE_BYTES`, and of one that copies them. */
export const SLICE_PASS = LARGE_BYTES / SLICE_BYTES - 1;
export const BULK_PASS = LARGE_BYTES / BULK_BYTES - 1;

export function assertYields(steps: Steps<unknown>, least: number, shape = ''): void {
  const count = yieldsOf(steps);
  assert.ok(count >= least, `${shape} yields ${count} times, and not at least ${least}`);
}

/** Repeats an ASCII text up to `LARGE_BYTES`. */
export const large = (text: string): string => text.repeat(Math.ceil(LARGE_BYTES / text.length));

export const LARGE_JSON: Readonly<Record<string, string>> = {
  string: `"${large('x')}"`,
  escapes: `"${large('\\\\')}"`,
  number: large('1'),
  'leading space': `${large(' ')}1`,
  'trailing space': `1${large('\n')}`,
  nesting: large('[') + large(']'),
  'duplicate keys': `{${large('"body":1,')}"a":1}`,
  key: `{"${large('k')}":1}`,
};

export const piecesOf = (...pieces: string[]): fc.Arbitrary<string> =>
  fc.array(fc.constantFrom(...pieces), { maxLength: 12, size: 'max' }).map((chosen) => chosen.join(''));

/** The text between the quotes of a JSON string. */
export const escapedText = piecesOf(
  ...['a', 'u', ',', ']', 'é', '語', '😀', '\\\\', '\\"', '\\n', '\\/', '\\u0041', '\\ud83d', '\\ude00'],
);

/** A length of padding, after which a slice ends within a few bytes. */
export const nearBorder = (sliceBytes = SLICE_BYTES): fc.Arbitrary<number> =>
  fc.oneof({ arbitrary: fc.nat(40).map((before) => sliceBytes - before), weight: 4 }, fc.constant(0));

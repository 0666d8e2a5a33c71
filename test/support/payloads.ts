/** Generates payloads that are hard to parse, on both sides of the size from which a thread parses them. */
import * as fc from 'fast-check';
import { MAX_INLINE_BYTES } from '../../node/base/os/payload-thread.ts';
import { cases } from './thorough.ts';

export const seeded = (full: number) => ({ seed: 77, numRuns: cases(full) });

export const LARGE_BYTES = 6 * MAX_INLINE_BYTES;

/** Repeats an ASCII text up to `LARGE_BYTES`. */
export const large = (text: string): string => text.repeat(Math.ceil(LARGE_BYTES / text.length));

export const piecesOf = (...pieces: string[]): fc.Arbitrary<string> =>
  fc.array(fc.constantFrom(...pieces), { maxLength: 12, size: 'max' }).map((chosen) => chosen.join(''));

/** The text between the quotes of a JSON string. */
export const escapedText = piecesOf(
  ...['a', 'u', ',', ']', 'é', '語', '😀', '\\\\', '\\"', '\\n', '\\/', '\\u0041', '\\ud83d', '\\ude00'],
);

/** A length of padding that leaves a payload on the event loop, or sends it to the thread. */
export const padding = fc.constantFrom(0, MAX_INLINE_BYTES);

/**
 * The format of `counts.jsonl`: one JSON line per function and input size, with `name`, `inputSize` and counts. Pure.
 */
import type { Measured } from './generate.ts';
import type { Counts } from './measure.ts';

export interface CountedExecution extends Counts {
  readonly name: string;
  readonly inputSize: number;
}

export const formatCounts = (measured: readonly Measured[]): string =>
  measured
    .toSorted(
      (a, b) =>
        (a.program.name < b.program.name ? -1 : a.program.name > b.program.name ? 1 : 0) ||
        a.inputSize - b.inputSize,
    )
    .map(
      ({ program, inputSize, counts }) => `${JSON.stringify({ name: program.name, inputSize, ...counts })}\n`,
    )
    .join('');

/** Parses the text of `counts.jsonl`. Throws a SyntaxError if the text is truncated. */
export const parseCounts = (text: string): CountedExecution[] =>
  text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line));

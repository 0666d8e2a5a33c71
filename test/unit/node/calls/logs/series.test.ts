import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Pausable } from '../../../../../node/base/lib/pacer.ts';
import { scan } from '../../../../../node/calls/logs/scan.ts';
import { lineOf, Series } from '../../../../../node/calls/logs/series.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

/** Returns the sequence numbers that a scan visits, and the most of them in one step. */
async function scanned(series: Series, isForward: boolean) {
  const seen: number[] = [];
  let mostInStep = 0;
  async function run<Result>(steps: Pausable<Result>): Promise<Result> {
    for (;;) {
      const before = seen.length;
      const step = steps.next();
      mostInStep = Math.max(mostInStep, seen.length - before);
      if (step.done) return step.value;
    }
  }
  await scan(series, {
    after: 0,
    sinceMs: 0,
    untilMs: 2,
    isForward,
    decode: ({ sequence }) => sequence,
    take: (sequence) => seen.push(sequence) > 0,
    pace: { run, isOverdue: () => false },
  });
  return { seen, mostInStep };
}

for (const [text, mostInStep] of [
  ['ä', 16],
  ['ä'.repeat(4000), 1],
] as const)
  test(`lines of ${text.length} characters are scanned in steps, from the queue and from disk`, async (t) => {
    const directory = directoryWith(t);
    const series = new Series(directory, 'logs');
    const all = Array.from({ length: 100 }, (_, at) => at + 1);
    for (const sequence of all) series.append(lineOf({ sequence, atMs: 1 }, [text]));
    for (const _ of ['queue', 'disk']) {
      assert.deepEqual(await scanned(series, true), { seen: all, mostInStep });
      assert.deepEqual(await scanned(series, false), { seen: all.toReversed(), mostInStep });
      await series.write({ bytes: 1024 ** 2, spanMs: 1000 });
    }
  });

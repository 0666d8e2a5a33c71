/** Runs `npm run simulate -- cluster` on small clusters, with and without faults. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { Run } from '../../../protocols/schema/run.ts';
import { loadCurves } from '../../bench/research/eval/load.ts';
import { type DayOptions, FLOODER, simulateDay } from './at-scale/day.ts';

const curves = await loadCurves(join(import.meta.dirname, '../../../predictor/data/curves.csv'));
const SMALL: DayOptions = { nodes: 12, hours: 0.05, seed: 1, load: 0.8, queueLimit: 100, faults: [] };

test('the same seed gives exactly the same simulated day, and another seed a different one', async () => {
  const short = { ...SMALL, hours: 0.02 };
  const days = [short, short, { ...short, seed: 2 }].map((options) => simulateDay(options, { curves }));
  const [one, again, other] = await Promise.all(days);
  assert.deepEqual(again, one);
  assert.notDeepEqual({ ...other, seed: 1 }, one);
  assert.ok(one && one.succeeded > 100 && one.succeeded === one.submitted - one.refused);
});

describe('a simulated day with faults', () => {
  for (const [fault, what] of [
    ['vanishing', 'nodes crash during their runs'],
    ['lying', 'nodes advertise more capacity than they have'],
    ['slow', 'a node is a hundred times slower'],
    ['clocks', 'clocks are minutes apart'],
  ] as const)
    test(`the queue stays bounded and no accepted run is lost when ${what}`, async () => {
      const result = await simulateDay({ ...SMALL, seed: 3, faults: [fault] }, { curves });
      const { submitted, refused, succeeded, timedOut, givenUp, lost, longestQueue } = result;
      assert.deepEqual({ lost, givenUp }, { lost: 0, givenUp: 0 });
      assert.equal(succeeded + timedOut, submitted - refused);
      assert.ok(longestQueue <= SMALL.queueLimit, `${longestQueue} waited`);
    });
});

test('a tenant that floods the cluster delays its own runs, and no other tenant is refused', async () => {
  const waits = { own: [] as number[], others: [] as number[] };
  const onFinished = ({ spec, assignment }: Run): void => {
    const of = spec.tenant === FLOODER ? waits.own : waits.others;
    of.push((assignment?.atMs ?? 0) - spec.createdAtMs);
  };
  const options = { ...SMALL, load: 0.4, faults: ['flood'] } as const;
  const { lost, refused, refusedOfOthers, longestQueue } = await simulateDay(options, { curves, onFinished });
  assert.deepEqual({ lost, refusedOfOthers }, { lost: 0, refusedOfOthers: 0 });
  assert.ok(refused > 100 && longestQueue <= SMALL.queueLimit, `${refused} refused, ${longestQueue} waited`);
  const mean = (all: readonly number[]): number => all.reduce((sum, each) => sum + each, 0) / all.length;
  assert.ok(mean(waits.others) < mean(waits.own) / 4, `${mean(waits.others)} ms, ${mean(waits.own)} ms`);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Histogram, Registry } from 'prom-client';
import { WeightedHistogram } from '../../../../../node/api/rest/weighted-histogram.ts';

test('a weighted histogram prints the same text as a prom-client histogram with repeated observations', async () => {
  const options = { name: 'h', help: 'Help.', labelNames: ['name'], buckets: [0.5, 1, 4] };
  const ours = new Registry();
  const theirs = new Registry();
  const weighted = new WeightedHistogram(options, ours);
  const plain = new Histogram({ ...options, registers: [theirs] });
  for (const [name, value, count] of [
    ['a"\n', 0.25, 3],
    ['b', 1, 2],
    ['b', 8, 5],
    ['gone', 2, 1],
  ] as const) {
    weighted.observe({ name }, value, count);
    for (let each = 0; each < count; each++) plain.observe({ name }, value);
  }
  for (const histogram of [weighted, plain]) histogram.remove({ name: 'gone' });
  assert.equal(await ours.metrics(), await theirs.metrics());
});

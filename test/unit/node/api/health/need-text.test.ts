import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Explanation } from '../../../../../client/index.ts';
import { needFacts } from '../../../../../node/api/health/need-text.ts';

const cache = { ways: 16, way_bytes: 2 ** 20 };
const NONE = {
  ways: null,
  max_slowdown: 1.1,
  source: null,
  observed: null,
  sensitivity: null,
  pressure: null,
};
const factsOf = (need: object) =>
  Object.fromEntries(needFacts({ cache, cache_need: { ...NONE, ...need } } as Explanation));

test('an unknown need has only its obstacle, also one of a newer master', () => {
  assert.match(factsOf({ obstacle: 'not-observing' })['cache need'] ?? '', /--observe off/);
  assert.deepEqual(factsOf({ obstacle: 'new' }), { 'cache need': 'unknown: new' });
});

test('a need has its ways, bytes and target, unless no partition meets that', () => {
  assert.match(factsOf({ ways: 3 })['cache need'] ?? '', /^3 of 16 ways \(3 MiB\).* 1\.1x$/);
  assert.match(factsOf({ ways: 14, target_unreachable: true })['cache need'] ?? '', /^no partition.* all 14/);
});

test('a widened need names the predicted one', () => {
  assert.match(factsOf({ ways: 9, widened_from: 4 })['cache need'] ?? '', /^9 of 16 .*widened from 4/);
});

test('the source names an input size and an outdated benchmark only if there is one', () => {
  const observed = { footprint_bytes: 2 ** 21, samples: 3, input_size: 0 };
  for (const [need, source] of [
    [{ source: 'benchmark' }, /^benchmark$/],
    [{ source: 'runs' }, /^measured times$/],
    [{ observed: { ...observed, times: 16, huge_pages: true } }, /^16 measured times.*huge pages/],
    [{ observed }, /2 MiB in 3 samples$/],
    [{ observed: { ...observed, input_size: 7 }, benchmark_outdated: true }, /size 7; .*outdated/],
  ] as const)
    assert.match(factsOf(need).source ?? '', source);
});

test('a pressure of zero differs from an unknown one', () => {
  const { sensitivity, pressure } = factsOf({ sensitivity: 1.5, pressure: 0 });
  assert.match(`${sensitivity}, ${pressure}`, /^1\.50x.*, 0\.00 /);
  assert.equal(factsOf({ source: 'benchmark' }).pressure, 'unknown');
});

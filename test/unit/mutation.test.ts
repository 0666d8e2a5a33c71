/**
 * Tests the mutation tool. It must not count a syntax error as a caught mutant, and renaming an identifier must not
 * change which mutants it samples.
 */

import assert from 'node:assert/strict';
import { matchesGlob } from 'node:path';
import { test } from 'node:test';
import { Script } from 'node:vm';
import { AREAS, expand, mutantsIn, NEVER_MUTATED, testsOf } from '../mutation/areas.ts';
import { mutantsOf, sample } from '../mutation/operators.ts';
import { confirmTimeouts } from '../mutation/trial.ts';

const SOURCE = `function pick(items, limit) {
  logger.info({ isEmpty: items.length === 0 });
  if (!items || limit < 0) return items?.some(Boolean) ?? limit ?? false;
  limit -= Math.min(limit, 2) * -1;
  return items.filter((item) => item > limit && item !== 3);
}`;

test('every mutant is a distinct, valid program, and logging calls are not mutated', () => {
  const mutants = mutantsOf('a.ts', SOURCE);
  for (const { start, end, original, replacement } of mutants) {
    assert.deepEqual([SOURCE.slice(start, end), replacement === original], [original, false]);
    assert.doesNotThrow(() => new Script(SOURCE.slice(0, start) + replacement + SOURCE.slice(end)));
  }
  assert.deepEqual([...new Set(mutants.map(({ line }) => line))], [3, 4, 5]);
});

test('the sample of mutants depends on the seed, but not on identifier names or line numbers', () => {
  const drawn = (source: string, seed: string) =>
    sample(mutantsOf('a.ts', source), seed, 5).map(({ shape }) => shape);
  assert.equal(drawn(SOURCE, '1').length, 5);
  assert.deepEqual(drawn(`// A comment.\n${SOURCE.replaceAll('limit', 'bound')}`, '1'), drawn(SOURCE, '1'));
  assert.notDeepEqual(drawn(SOURCE, '2'), drawn(SOURCE, '1'));
});

test("an area's tests follow from its paths, and network code is refused", () => {
  assert.deepEqual(testsOf({ sources: ['node/base/lib/wildcard.ts'] }), [
    'test/unit/node/base/lib/wildcard.test.ts',
  ]);
  for (const [name, area] of Object.entries(AREAS)) assert.notDeepEqual(testsOf(area), [], name);
  assert.throws(() => mutantsIn({ sources: ['node/base/net/*.ts'] }), /never be mutated/);
});

test('a timeout counts only if the mutant, and not a busy machine, caused it', async () => {
  const outcomeOf = (mutatedMs: number, unchangedMs: number) =>
    confirmTimeouts(
      async (isMutated, limitMs) =>
        (isMutated ? mutatedMs : unchangedMs) > limitMs ? 'timed out' : 'passed',
      5000,
    );
  assert.equal(await outcomeOf(30_000, 30_000), 'passed');
  assert.equal(await outcomeOf(Infinity, 100), 'timed out');
  assert.equal(await outcomeOf(Infinity, 30_000), 'timed out');
  await assert.rejects(outcomeOf(Infinity, Infinity), /no longer passes/);
});

test('no area contains network code, which would stop its run', () => {
  const files = Object.values(AREAS).flatMap(({ sources, partly }) =>
    expand([...sources, ...(partly?.sources ?? [])]),
  );
  assert.deepEqual(
    files.filter((file) => matchesGlob(file, NEVER_MUTATED)),
    [],
  );
});

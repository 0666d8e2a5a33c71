/** Checks that the division into suites loses no test file. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { expand, processesOf, ROOT, RULES, SUITES, testsOf } from '../suites.ts';

const files = expand('**/*');

test('every test file belongs to exactly one suite, or to a command of its own', () => {
  assert.deepEqual([...SUITES, null].flatMap((suite) => testsOf([suite])).sort(), files);
});

test('every test file runs once, alone or with its directory', () => {
  const processes = processesOf(files);
  assert.deepEqual([...processes.values()].flat().sort(), files);
  assert.deepEqual(processes.get('test/unit/node/llc'), expand('unit/node/llc/*'));
  for (const file of expand('{unit,external,system/cluster}/*'))
    assert.deepEqual(processes.get(file), [file]);
});

test('every pattern matches a file', () => {
  const patterns = RULES.map(([pattern]) => pattern);
  assert.deepEqual(
    patterns.filter((pattern) => expand(pattern).length === 0),
    [],
  );
});

test('every directory of unit tests mirrors one of the source, and has quick tests', () => {
  const quick = testsOf(['quick']).map(dirname);
  for (const directory of new Set(expand('unit/*/**/*').map(dirname))) {
    assert.ok(existsSync(join(ROOT, directory.slice('test/unit/'.length))), `${directory} mirrors nothing`);
    assert.ok(quick.includes(directory), `${directory} has no quick test`);
  }
});

test('the first rule that matches a file decides its suite', () => {
  for (const [name, suite] of [
    ['unit/node/cluster/mesh/join.slow', 'slow'],
    ['system/cluster/three-nodes', 'quick'],
    ['release/install/routes', null],
  ] as const)
    assert.ok(testsOf([suite]).includes(`test/${name}.test.ts`), name);
});

/** Checks that the division into suites loses no test file. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { entryOf, expand, ROOT, RULES, SUITES, testsOf } from '../suites.ts';

const files = expand('**/*');
const loaders = files.filter((file) => /^testModule\(/m.test(readFileSync(join(ROOT, file), 'utf8')));

test('every test file belongs to exactly one suite, or to a command of its own', () => {
  const assigned = [...SUITES, null].flatMap((suite) => testsOf([suite]));
  assert.deepEqual([...assigned, ...loaders].sort(), files);
});

test('every test file in a directory has a top-level file that loads it', () => {
  const unloaded = files.filter((file) => entryOf(file) !== file && !loaders.includes(entryOf(file)));
  assert.deepEqual(unloaded, []);
});

test('every pattern of a suite matches a file', () => {
  const unused = RULES.flatMap(([patterns]) => patterns).filter((pattern) => expand(pattern).length === 0);
  assert.deepEqual(unused, []);
});

test('every module has quick tests', () => {
  const quick = testsOf(['quick']).map(entryOf);
  const without = loaders.filter((file) => file.startsWith('test/unit/') && !quick.includes(file));
  assert.deepEqual(without, []);
});

test('the first rule that matches a file decides its suite', () => {
  for (const [name, suite] of [
    ['unit/mesh/join', 'slow'],
    ['cluster/three-nodes', 'quick'],
    ['install/routes', null],
  ] as const)
    assert.ok(testsOf([suite]).includes(`test/${name}.test.ts`), name);
});

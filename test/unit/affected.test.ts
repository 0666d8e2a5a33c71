import assert from 'node:assert/strict';
import { test } from 'node:test';
import { affectedBy } from '../affected.ts';

const SOURCES = new Map(
  Object.entries({
    'node/a/leaf.ts': "import './middle.ts';",
    'node/a/middle.ts': "import { leaf } from './leaf.ts';",
    'node/b/hash.ts': '',
    'node/b/hash-worker.ts': "import './hash.ts';",
    'node/b/pool.ts': "new Worker('./hash-worker.js'); // See docs/page.md.",
    'test/middle.test.ts': "import { middle } from '../node/a/middle.ts';",
    'test/types.test.ts': "import type { Leaf } from '../node/a/leaf.ts';",
    'test/pool.test.ts': "await import('../node/b/pool.ts');",
    'test/stale.test.ts': "import '../node/gone.ts'; read('list.txt');",
    'test/page.test.ts': "read('docs/page.md');",
    'test/c/golden.test.ts': '',
  }),
);

for (const [title, changed, expected] of [
  ['indirect importers, but not those of types', 'node/a/leaf.ts', ['middle']],
  ['those that start a thread by name', 'node/b/hash.ts', ['pool']],
  ['the importers of a deleted file', 'node/gone.ts', ['stale']],
  ['the modules beside C code', 'node/a/main.c', ['middle']],
  ['the tests beside a directory of data', 'test/c/transcripts/one.txt', ['c/golden']],
  ['the tests that read a page', 'docs/page.md', ['page']],
  ['a test itself', 'test/types.test.ts', ['types']],
  ['nothing for an unused file', 'LICENSE', []],
  ['nothing for a script whose name is a common word', '.ci/import', []],
  ['only the reader of data that a module beside it names', 'test/list.txt', ['stale']],
  [
    'everything for a new library',
    'package-lock.json',
    ['middle', 'types', 'pool', 'stale', 'page', 'c/golden'],
  ],
] as const)
  test(`a change selects ${title}`, () => {
    const tests = [...affectedBy([changed], SOURCES)].filter((file) => file.endsWith('.test.ts'));
    assert.deepEqual(
      tests,
      expected.map((name) => `test/${name}.test.ts`),
    );
  });

test("a change of the runner's loader selects everything", () => {
  assert.deepEqual(affectedBy(['test/support/test-module.ts'], SOURCES), new Set(SOURCES.keys()));
});

for (const [changed, name] of [
  ['test/d/probe.mjs', 'probe.mjs'],
  ['examples/d/rows.csv', 'rows.csv'],
  ['examples/d/rows.csv', 'examples/d/'],
  ['test/d/main.ts', 'test/d/main.ts'],
  ['test/d/hook.ts', './test/d/hook.ts'],
] as const)
  test(`a change of ${changed} selects a test that names ${name}`, () => {
    const sources = new Map([['test/e/reader.test.ts', `open('${name}');`]]);
    assert.ok(affectedBy([changed], sources).has('test/e/reader.test.ts'));
  });

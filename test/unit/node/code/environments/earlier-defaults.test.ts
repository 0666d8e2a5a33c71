import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { homeOf } from '../../../../../node/code/environments/job.ts';
import {
  allowDependencies,
  copyShrinkwraps,
} from '../../../../../node/code/environments/npm/earlier-defaults.ts';
import { directoryWith, type FileContents } from '../../../../support/builders/directories.ts';

const REGISTRY = 'registry=http://a.test';

/** Returns the build's npmrc lines, and a reader of the tree. */
function prepared(t: TestContext, version: string | null, files: FileContents) {
  const workDirectory = directoryWith(t, { 'npm/package.json': JSON.stringify({ version }) });
  const npmrc = join(homeOf(workDirectory), '.npmrc');
  mkdirSync(homeOf(workDirectory), { recursive: true });
  writeFileSync(npmrc, `${REGISTRY}\n`);
  const words =
    version === null ? (['npm'] as const) : (['node', join(workDirectory, 'npm/bin/cli.js')] as const);
  const job = { workDirectory, installer: { name: 'npm', words } } as const;
  const tree = directoryWith(t, files);
  allowDependencies(job, tree);
  copyShrinkwraps(job, tree);
  const read = (path: string): string => readFileSync(join(tree, path), 'utf8');
  return { lines: readFileSync(npmrc, 'utf8').trim().split('\n'), read };
}

const LOCKS = { 'web/npm-shrinkwrap.json': 'wrapped', 'web/package-lock.json': 'stale' };

test('npm 12 gets the earlier defaults, and the shrinkwrap file as its lock', (t) => {
  const { lines, read } = prepared(t, '12.0.0', { ...LOCKS, 'node_modules/a/.npmrc': 'allow-scripts=b' });
  assert.deepEqual(lines, [
    REGISTRY,
    'allow-git=all',
    'allow-remote=all',
    'dangerously-allow-all-scripts=true',
  ]);
  assert.equal(read('web/package-lock.json'), 'wrapped');
});

test('nothing changes for an earlier npm, or without one', (t) => {
  for (const version of ['11.21.3', null]) {
    const { lines, read } = prepared(t, version, LOCKS);
    assert.deepEqual(lines, [REGISTRY]);
    assert.equal(read('web/package-lock.json'), 'stale');
  }
});

test("a project's own policy on scripts is not bypassed", (t) => {
  for (const [path, text] of [
    ['package.json', '{"allowScripts": {"a": false}}'],
    ['web/package.json', '{"allowScripts": {"a": true}}'],
    ['.npmrc', 'fund=false\nallow-scripts=a'],
    ['web/.npmrc', 'strict-allow-scripts=true'],
  ] as const)
    assert.equal(
      prepared(t, '13.1.0', { [path]: text }).lines.at(-1),
      'dangerously-allow-all-scripts=false',
      path,
    );
});

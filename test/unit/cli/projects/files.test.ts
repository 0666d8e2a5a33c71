/** How the files around a project file are found, read and copied. */
import assert from 'node:assert/strict';
import {
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFileOf } from '../../../../cli/projects/detect.ts';
import { copyOutsideFiles, reachesOutside } from '../../../../cli/projects/packaging/outside-files.ts';
import { copyFile, copyInto, unpack, writeGenerated } from '../../../../cli/projects/packaging/staging.ts';
import { projectTree } from '../../../../cli/projects/reading/project-tree.ts';
import { scratch } from '../../../support/builders/directories.ts';

const GENERATED_MS = Date.UTC(2000, 0);
const namesIn = (path: string) => readdirSync(path, { recursive: true }).sort();

test('a file is a project by its extension, and a directory by a readable fsched.json of limited size', () => {
  const padded = (bytes: number) => '{"functions":{}}'.padEnd(bytes);
  using directory = scratch({
    'fits/fsched.json': padded(1024 ** 2),
    'large/fsched.json': padded(1024 ** 2 + 1),
    'broken/fsched.json': '{',
    'nested/fsched.json/a': '',
  });
  const names = ['fits', 'large', 'broken', 'nested', 'absent.YML', 'absent.py'];
  assert.deepEqual(
    names.map((name) => projectFileOf(join(directory.path, name))?.slice(directory.path.length) ?? null),
    ['/fits/fsched.json', null, null, null, '/absent.YML', null],
  );
});

test('only a regular file has a text, or is a program', () => {
  using directory = scratch({ 'd/program': '\x7fELF', 'd/script': '#!' });
  const { has, isElf, text } = projectTree(directory.path);
  assert.deepEqual(
    ['d/program', 'd/script', 'd', 'absent'].map((path) => [has(path), isElf(path), text(path)]),
    [
      [true, true, '\x7fELF'],
      [true, false, '#!'],
      [true, false, null],
      [false, false, null],
    ],
  );
});

test('generated files have a fixed time and replace a link, and copies keep whole seconds', async () => {
  using directory = scratch({ source: 'kept', 'broken.zip': 'PK' });
  const at = (path: string) => join(directory.path, path);
  symlinkSync('source', at('link'));
  for (const path of ['link', 'a/b/new']) writeGenerated(at(path), 'generated');
  utimesSync(at('source'), 1000.75, 1000.75);
  copyFile(at('source'), at('copy'));
  await unpack(at('source'), at('c/d/unpacked'), 'app.py');
  assert.deepEqual(
    ['link', 'a/b/new', 'copy', 'c/d/unpacked/app.py'].map((path) => lstatSync(at(path)).mtimeMs),
    [GENERATED_MS, GENERATED_MS, 1_000_000, GENERATED_MS],
  );
  assert.equal(readFileSync(at('copy'), 'utf8'), 'kept');
  assert.throws(() => copyFile('/dev/null', at('device')), /device/);
  await assert.rejects(unpack(at('broken.zip'), at('broken')), { name: 'ProjectError' });
});

test('a merge replaces what exists, and refuses a dangling link unless it is excluded', () => {
  using source = scratch({ a: 'new', 'b/x': '', 'c/y': '' });
  using target = scratch({ 'a/old': '', b: 'old', 'c/old': '' });
  symlinkSync('a', join(source.path, 'inner'));
  symlinkSync('../absent-file', join(source.path, 'dangling'));
  const excludes = (path: string, isDirectory: boolean) => path === 'dangling' && !isDirectory;
  copyInto(source.path, target.path, { excludes });
  const isDirectory = (path: string) => statSync(join(target.path, path)).isDirectory();
  assert.deepEqual([isDirectory('a'), isDirectory('b')], [false, true]);
  assert.deepEqual(
    [namesIn(join(target.path, 'c')), readlinkSync(join(target.path, 'inner'))],
    [['old', 'y'], 'a'],
  );
  assert.throws(() => copyInto(source.path, target.path, { mountedAt: '/opt' }), /leads to nothing/);
});

test('patterns above the project copy what they select, without caches, cycles or replaced files', () => {
  using top = scratch({
    'app/a': '',
    'lib/a.py': '',
    'lib/b.py': 'new',
    'lib/skip.py': '',
    'lib/__pycache__/a.pyc': '',
    'lib/deep/c.py': '',
    'one/a.txt': '',
    'one/deep/b.txt': '',
    'other/a': '',
  });
  using target = scratch({ 'lib/b.py': 'old' });
  symlinkSync('..', join(top.path, 'lib/deep/up'));
  symlinkSync('absent', join(top.path, 'lib/dangling'));
  copyOutsideFiles(
    join(top.path, 'app'),
    ['../lib/**', '!../lib/skip.py', '../one/*.txt', 'other/**'],
    target.path,
  );
  assert.deepEqual(namesIn(target.path), [
    'lib',
    'lib/a.py',
    'lib/b.py',
    'lib/deep',
    'lib/deep/c.py',
    'one',
    'one/a.txt',
  ]);
  assert.equal(readFileSync(join(target.path, 'lib/b.py'), 'utf8'), 'old');
  assert.deepEqual([['a', './../b'], ['a', '../node_modules/**'], []].map(reachesOutside), [
    true,
    false,
    false,
  ]);
});

test('with a command, a JSON file is a project only by its name or its functions', () => {
  const files = { 'data.json': '{}', 'shop.json': '{"functions":{}}', 'template.json': '{}' };
  using directory = scratch(files);
  const projects = (hasCommand?: boolean) =>
    Object.keys(files).filter((name) => projectFileOf(join(directory.path, name), hasCommand));
  assert.deepEqual(projects(true), ['shop.json', 'template.json']);
  assert.deepEqual(projects(), Object.keys(files));
});

test('a link into a directory that is being copied, or below its mount point, becomes relative', () => {
  using top = scratch({ 'src/d/a': '', 'shared/b': '', outer: 'outer' });
  symlinkSync(top.at('src'), top.at('src/self'));
  symlinkSync(top.at('mount/d/a'), top.at('src/mounted'));
  symlinkSync('../shared', top.at('src/shared'));
  symlinkSync('../outer', top.at('shared/outer'));
  symlinkSync('../mounted', top.at('src/d/up'));
  copyInto(top.at('src'), top.at('copy'), { mountedAt: top.at('mount') });
  assert.deepEqual(
    ['self', 'mounted', 'd/up'].map((path) => readlinkSync(top.at('copy', path))),
    ['.', 'd/a', '../mounted'],
  );
  assert.equal(readFileSync(top.at('copy/shared/outer'), 'utf8'), 'outer');
});

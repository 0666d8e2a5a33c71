import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dockerignoreRules, dockerignoreWarnings } from '../../../cli/deploy/dockerignore.ts';
import { scratch } from '../../support/builders/directories.ts';

test("patterns follow Docker's rules", () => {
  const paths = ['a.py', 'd/a.py', 'd/b', '(x)'];
  for (const [text, expected] of [
    ['*.py', 'a.py'],
    ['**/*.py', 'a.py d/a.py'],
    ['**.py', 'a.py d/a.py'],
    [' /d/ \n! ./d/b', 'd/a.py'],
    ['*\n!d\nd/b', 'a.py d/b (x)'],
    ['# a.py\n{a,b}.py\n/\n(x)', '(x)'],
  ] as const)
    assert.equal(paths.filter(dockerignoreRules(text)).join(' '), expected, text);
});

test('the warning names only uploaded files, whole directories once, and documents last', () => {
  const names = [
    'README.md',
    '.env',
    'app/local.py',
    'app/main.py',
    'tests/a',
    'tests/b',
    'db',
    'Dockerfile',
  ];
  using root = scratch({
    ...Object.fromEntries(names.map((name) => [name, ''])),
    '.fschedignore': 'db',
    '.dockerignore': '\uFEFF*.md\r\n.env\r\n**/local.py\r\ntests\r\ndb\r\nDockerfile',
    'other.dockerignore': 'nothing',
  });
  assert.match(
    dockerignoreWarnings(root.path, root.at('Dockerfile')).join(),
    /: app\/local.py, tests\/, README.md;/,
  );
  assert.deepEqual(dockerignoreWarnings(root.path, root.at('other')), []);
});

test("patterns have Go's syntax, and none of a shell's extensions", () => {
  for (const [text, path, isExcluded] of [
    ['*', '.hidden', true],
    ['d/**', 'd', false],
    ['d/**', 'd/a', true],
    ['/!a', 'b', false],
    ['/!a', '!a', true],
    ['@(a|b)', 'a', false],
    ['[ab]', 'a', true],
    ['[ab]', '[ab]', false],
    ['[ab]', 'A', false],
    ['[!a]', 'a', true],
    ['[^a]', 'a', false],
    ['app/\\[id\\]', 'app/[id]/page.js', true],
    ['a$$b', 'a$$b', true],
    ['a$^{b}', 'a$^{b}', true],
    ['[ab].*', '[ab].js', false],
    ['a\\*', 'a*', true],
    ['a\\*', 'ab', false],
    ['#a', '#a', false],
  ] as const)
    assert.equal(dockerignoreRules(text)(path), isExcluded, `${text} ${path}`);
});

function warningOf(files: Record<string, string>, excludes?: (path: string) => boolean): string {
  using root = scratch(files);
  return dockerignoreWarnings(root.path, root.at('Dockerfile'), excludes).join();
}

test('the warning names 30 files, and counts the rest', () => {
  for (const [length, ending] of [
    [30, /, 39;/],
    [32, /, 39 and 2 more;/],
  ] as const) {
    const files = Object.fromEntries(Array.from({ length }, (_, at) => [10 + at, '']));
    assert.match(warningOf({ ...files, '.dockerignore': '*' }), ending);
  }
});

test('a single file, and the files of a partly excluded directory, are named one by one', () => {
  const files = { 'a/1': '', 'b/1': '', 'b/2': '', 'b/3': '', c: '' };
  assert.equal(warningOf(files), '');
  assert.match(
    warningOf({ ...files, '.containerignore': '*\n!b/3' }, (path) => path === 'c'),
    /^\.containerignore .*: a\/1, b\/1, b\/2;/,
  );
});

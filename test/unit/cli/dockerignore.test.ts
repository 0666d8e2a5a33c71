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

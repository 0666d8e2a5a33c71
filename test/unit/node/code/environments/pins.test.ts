import assert from 'node:assert/strict';
import { test } from 'node:test';
import { excludesVersion } from '../../../../../node/base/lib/version-range.ts';
import { parseFrozen, parseLockFile, pinCommit } from '../../../../../node/code/environments/python/pins.ts';

test('dependency pins contain versions and Git commits, but no paths or credentials', () => {
  const pins = parseFrozen('My_Lib==1.0\nb @ file:///build/b\nc @ git+https://u:secret@git.test/c.git@abc\n');
  assert.deepEqual(pins, { versions: ['my-lib==1.0'], commits: ['git+https://git.test/c.git@abc'] });
  assert.equal(
    pinCommit('git+https://u:secret@git.test/c@main#egg=c', pins.commits),
    'git+https://u:secret@git.test/c@abc#egg=c',
  );
});

test('a Git commit in a lock file applies only to the branch or tag that it was resolved from', () => {
  const { commits } = parseLockFile(
    { package: [{ source: { git: 'https://git.test/c?tag=v1#abc' } }] },
    false,
  );
  assert.equal(pinCommit('git+https://git.test/c@v1', commits), 'git+https://git.test/c@abc');
  assert.equal(pinCommit('git+https://git.test/c@v2', commits), 'git+https://git.test/c@v2');
});

test('versions pinned in uv.lock and poetry.lock keep their environment markers', () => {
  const entries = [
    { name: 'app', version: '1', source: { virtual: '.' } },
    { name: 'a', version: '1', source: { registry: '' }, 'resolution-markers': ['x', 'y'] },
    { name: 'b', version: '2', markers: { main: 'z' }, files: [{ hash: 'sha256:0' }] },
  ];
  assert.deepEqual(parseLockFile({ package: entries }, true).versions, [
    'a==1 ; (x) or (y)',
    'b==2 ; (z) --hash=sha256:0',
  ]);
});

test('version specifiers compare release numbers', () => {
  for (const specifier of ['', '>=3.9, <4', '==3.11.*', '~=3.9', '>3.11', '==3.11.7.0'])
    assert.ok(!excludesVersion(specifier, '3.11.7'), specifier);
  for (const specifier of ['>=3.12', '>=3,<3.11', '!=3.11.*', '~=3.9.0', '<=3.11'])
    assert.ok(excludesVersion(specifier, '3.11.7'), specifier);
});

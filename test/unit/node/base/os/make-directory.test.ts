import assert from 'node:assert/strict';
import { chmodSync, statSync, symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { makeDirectory } from '../../../../../node/base/os/make-directory.ts';
import { scratch } from '../../../../support/builders/directories.ts';

test('concurrent callers create private directories, and leave an existing parent as it is', async () => {
  using root = scratch();
  chmodSync(root.path, 0o755);
  await Promise.all([1, 2, 3].map(() => makeDirectory(root.at('a/b'))));
  assert.deepEqual(
    ['.', 'a', 'a/b'].map((name) => statSync(root.at(name)).mode & 0o777),
    [0o755, 0o700, 0o700],
  );
});

test('a directory that stays missing below an existing entry is an error, not an endless loop', async () => {
  using root = scratch();
  symlinkSync('nowhere', root.at('link'));
  await assert.rejects(makeDirectory(root.at('link/a')), { code: 'ENOENT' });
});

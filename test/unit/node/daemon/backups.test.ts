import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { directoryProblem } from '../../../../node/daemon/backups.ts';
import { scratch } from '../../../support/builders/directories.ts';

test('a repository is outside the data directory, and not among other files', async () => {
  using root = scratch({
    'data/log': '',
    'home/notes': '',
    'disk/lost+found/a': '',
    'old/config': '',
    'old/keys/a': '',
  });
  symlinkSync(root.at('data'), root.at('link'));
  const problem = async (path: string) => (await directoryProblem(root.at(path), root.at('data'))) ?? '';
  for (const path of ['data', 'data/new/er', 'link/new'])
    assert.match(await problem(path), /data directory/, path);
  assert.match(await problem('home'), /other files/);
  for (const path of ['data-backups/new', 'disk', 'old']) assert.equal(await problem(path), '', path);
});

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { haveSameFiles } from '../../../../../node/code/bundle/compare.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test('bundles are compared by file content and link targets, except for one ignored path', async (t) => {
  const root = directoryWith(t);
  const bundle = (changes: Record<string, string> = {}, target = 'lib'): string => {
    const directory = mkdtempSync(join(root, 'bundle-'));
    mkdirSync(join(directory, 'lib'));
    for (const [path, text] of Object.entries({ 'lib/a': 'one', ...changes }))
      writeFileSync(join(directory, path), text);
    symlinkSync(target, join(directory, 'current'));
    return directory;
  };
  const isSame = (other: string) => haveSameFiles(bundle(), other, 'config');
  assert.equal(await isSame(bundle({ config: 'x' })), true);
  assert.equal(await isSame(bundle({ 'lib/a': 'two' })), false);
  assert.equal(await isSame(bundle({ 'lib/config': 'x' })), false);
  assert.equal(await isSame(bundle({}, '.')), false);
});

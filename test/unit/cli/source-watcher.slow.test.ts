import assert from 'node:assert/strict';
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { SourceWatcher } from '../../../cli/deploy/source-watcher.ts';
import { directoryWith } from '../../support/builders/directories.ts';

function setUp(t: TestContext) {
  const root = directoryWith(t);
  const at = (path: string) => join(root, path);
  writeFileSync(at('app.py'), '1');
  writeFileSync(at('.fschedignore'), '*.log\n');
  const saveAtomically = () => {
    writeFileSync(at('app.py~'), '2');
    renameSync(at('app.py~'), at('app.py'));
  };
  return { root, at, saveAtomically };
}

test('the source watcher notices saves, new directories, deletions and changes during a deployment', async (t) => {
  const { root, at, saveAtomically } = setUp(t);
  using watcher = new SourceWatcher(root);
  const makeLibrary = () => {
    mkdirSync(at('lib'));
    writeFileSync(at('lib/a.py'), '');
  };
  const removeLibrary = () => rmSync(at('lib'), { recursive: true });
  const edit = () => writeFileSync(at('lib/a.py'), 'x');
  for (const change of [saveAtomically, saveAtomically, makeLibrary, edit, removeLibrary]) {
    const changed = watcher.changed().then(() => 'changed');
    assert.equal(await Promise.race([changed, delay(50, 'waiting')]), 'waiting');
    change();
    await changed;
  }
  saveAtomically();
  await watcher.changed();
});

test('the source watcher skips ignored files, editor files and the siblings of a watched file', async (t) => {
  for (const isFile of [false, true]) {
    const { root, at, saveAtomically } = setUp(t);
    using watcher = new SourceWatcher(isFile ? at('app.py') : root);
    const changed = watcher.changed().then(() => 'changed');
    for (const name of ['out.log', '.app.py.swp', '4913', '.env', ...(isFile ? ['other.py'] : [])])
      writeFileSync(at(name), '');
    symlinkSync('nowhere', at('.#app.py'));
    assert.equal(await Promise.race([changed, delay(200, 'waiting')]), 'waiting');
    saveAtomically();
    await changed;
  }
});

import assert from 'node:assert/strict';
import { readdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadKey } from '../../../../../node/cluster/mesh/key-file.ts';
import { MeshError } from '../../../../../node/cluster/mesh/types.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test('the node key is generated once, readable only by its owner, and reused', async (t) => {
  const directory = directoryWith(t);
  const path = join(directory, 'deep', 'key');
  const made = await loadKey(path);
  assert.equal((await stat(path)).mode & 0o777, 0o600);
  assert.deepEqual(await readdir(join(directory, 'deep')), ['key']);
  assert.ok((await loadKey(path)).equals(made));
});

for (const [what, bytes] of [
  ['an empty file', ''],
  ['text', 'this is no key'],
  ['half a key', Buffer.from([8, 1, 18, 64, 1, 2, 3])],
] as const) {
  test(`a key file that contains ${what} gives an error with a remedy, and is left unchanged`, async (t) => {
    const directory = directoryWith(t);
    const path = join(directory, 'key');
    await writeFile(path, bytes);
    const error = await loadKey(path).then(
      () => null,
      (caught: unknown) => caught,
    );
    assert.ok(error instanceof MeshError);
    assert.equal(error.code, 'KEY_FILE');
    assert.match(error.message, /damaged.*backup.*delete/s);
    assert.equal((await stat(path)).size, bytes.length);
  });
}

test('loading a key file that is a directory fails with an error that names the path', async (t) => {
  const directory = directoryWith(t);
  await assert.rejects(loadKey(directory), (error: MeshError) => error.message.includes(directory));
});

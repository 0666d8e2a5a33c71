import assert from 'node:assert/strict';
import { mkdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadToken } from '../../../../../node/cluster/membership/token.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test('a founding node generates a 256-bit token in a file that only its owner can read, and reuses it', async (t) => {
  const file = join(directoryWith(t), 'deep', 'join-token');
  const made = await loadToken(file, true);
  assert.ok(made.ok && made.value.length === 64);
  assert.equal((await stat(file)).mode & 0o777, 0o600);
  assert.deepEqual(await loadToken(file, false), made);
  assert.deepEqual(await loadToken(file, true), made);
});

test('a missing, short or unreadable token gives a specific error', async (t) => {
  const file = join(directoryWith(t), 'deep', 'join-token');
  const missing = await loadToken(file, false);
  assert.ok(!missing.ok && missing.error.code === 'MISSING' && /--token-file/.test(missing.error.message));
  await mkdir(join(file, '..'));
  await writeFile(file, 'short');
  const short = await loadToken(file, false);
  assert.ok(!short.ok && short.error.code === 'TOO_SHORT');
  const directory = await loadToken(join(file, '..'), false);
  assert.ok(!directory.ok && directory.error.code === 'UNREADABLE');
});

test('whitespace around a token is ignored', async (t) => {
  const file = join(directoryWith(t), 'deep', 'join-token');
  const made = await loadToken(file, true);
  assert.ok(made.ok);
  assert.equal(await readFile(file, 'utf8'), `${made.value}\n`);
  await writeFile(file, '  the token of the cluster \n\n');
  assert.deepEqual(await loadToken(file, false), { ok: true, value: 'the token of the cluster' });
});

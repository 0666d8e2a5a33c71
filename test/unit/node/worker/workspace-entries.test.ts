import assert from 'node:assert/strict';
import { readdirSync, readlinkSync, statSync } from 'node:fs';
import { test } from 'node:test';
import { addEntries } from '../../../../node/worker/workspace/entries.ts';
import { scratch } from '../../../support/builders/directories.ts';

const placeOf = (directory: string, kill = new AbortController().signal) => ({
  directory,
  owner: null,
  kill,
});

test('entries wait for the launcher until its message would be too long, and then all are created', async () => {
  using root = scratch();
  const plan = { access: { pending: [] } };
  const entries = [
    ['a', null],
    ['a/b', null],
    ['a/b/run', '', 'program'],
    ['link', 'a', 'link'],
  ] as const;
  for (const entry of entries) await addEntries([entry], plan, placeOf(root.path));
  assert.deepEqual([plan.access.pending, readdirSync(root.path)], [entries, []]);
  await addEntries([['a/large', 'a'.repeat(2 ** 19)]], plan, placeOf(root.path));
  const modes = ['a/b', 'a/b/run', 'a/large'].map((name) => statSync(root.at(name)).mode & 0o777);
  assert.deepEqual([plan.access, modes, readlinkSync(root.at('link'))], [{}, [0o700, 0o500, 0o400], 'a']);
});

test('nothing is created after a failure or a kill', async () => {
  using root = scratch();
  await assert.rejects(
    addEntries(
      [
        ['a', null],
        ['a', null],
        ['a/b', ''],
      ],
      { access: {} },
      placeOf(root.path),
    ),
    { code: 'EEXIST' },
  );
  await addEntries([['c', '']], { access: {} }, placeOf(root.path, AbortSignal.abort()));
  assert.deepEqual(readdirSync(root.path, { recursive: true }), ['a']);
});

test('the launcher does not get more entries than it has words for, however short they are', async () => {
  const plan = { access: { pending: [] } };
  await addEntries(Array(2 ** 15).fill(['a', null]), plan, placeOf('/nonexistent', AbortSignal.abort()));
  assert.equal('pending' in plan.access, false);
});

test('a parent comes before its child, also after an entry in a directory that exists already', async () => {
  using root = scratch();
  await addEntries([['old', null]], { access: {} }, placeOf(root.path));
  await addEntries(
    [
      ['old/a', ''],
      ['new', null],
      ['new/b', ''],
    ],
    { access: {} },
    placeOf(root.path),
  );
  assert.deepEqual(readdirSync(root.path, { recursive: true }).sort(), ['new', 'new/b', 'old', 'old/a']);
});

test("names and contents both count towards the launcher's 512 KiB", async () => {
  for (const excess of [0, 1]) {
    const plan = { access: { pending: [] } };
    const entry = ['a'.repeat(128 + excess), 'a'.repeat(2 ** 19 - 256)] as const;
    await addEntries([entry], plan, placeOf('/nonexistent', AbortSignal.abort()));
    assert.equal('pending' in plan.access, excess === 0);
  }
});

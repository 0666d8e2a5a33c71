import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerVolumeRestore } from '../../../cli/commands/volume-restore.ts';
import { runCommand } from './run-command.ts';

const AT = '2026-01-01T03:00:00.000Z';
const listed = (name: string, function_name: string | null = 'shop', tenant = 'red') => ({
  name,
  tenant,
  function_name,
});
const VOLUMES = [
  listed('db'),
  listed('uploads'),
  listed('blog-db', 'blog'),
  listed('of-blue', 'shop', 'blue'),
  listed('loose', null),
  listed('copy', null),
];

/** Resolves with the notes. */
async function restore(t: TestContext, words: string, saved = VOLUMES, listStatus = 200): Promise<string> {
  const [name, , target = name] = words.split(' ');
  const restored = { ...VOLUMES.find((each) => each.name === target), backup_finished_at: AT };
  const backups = [
    { finished_at: '2026-01-02T03:00:00.000Z', volumes: VOLUMES },
    { finished_at: AT, volumes: saved },
  ];
  const { stderr } = await runCommand(t, registerVolumeRestore, `restore ${words} --json`, {
    'GET /volumes': [200, { volumes: VOLUMES }],
    'GET /backups': [listStatus, { backups }],
    [`POST /volumes/${name}/restore`]: [200, restored],
  });
  return stderr;
}

test("a restore gives the command for each of the function's other volumes", async (t) => {
  assert.deepEqual((await restore(t, 'db')).match(/"fsched .*?"/g), [
    `"fsched volume restore uploads --at ${AT} --force --tenant red"`,
  ]);
});

test('a restore has no note if no function mounts the volume together with another', async (t) => {
  assert.equal(await restore(t, 'blog-db'), '');
  assert.equal(await restore(t, 'db --as copy'), '');
});

test('a restore gives no command that may restore other files', async (t) => {
  const notes = {
    lacking: await restore(t, 'db', [listed('db'), listed('uploads', 'shop', 'blue')]),
    renamed: await restore(t, 'blog-db --as db'),
    unlisted: await restore(t, 'db', VOLUMES, 409),
  };
  for (const [name, note] of Object.entries(notes))
    assert.match(note, /uploads.*"fsched backups list"/, name);
  assert.doesNotMatch(Object.values(notes).join(), /volume restore/);
});

import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { registerVolumeRestore } from '../../../cli/commands/volume-restore.ts';
import { runCommand } from './run-command.ts';

const AT = '2026-01-01T03:00:00.000Z';
const listed = (name: string, function_name: string | null = 'shop', tenant = 'red') => ({
  name,
  tenant,
  function_name,
  status: 'damaged',
});
const VOLUMES = [
  listed('db'),
  listed('uploads'),
  listed('blog-db', 'blog'),
  listed('of-blue', 'shop', 'blue'),
  listed('loose', null),
  listed('copy', null),
];

/** Runs a restore at a terminal whose user refuses. Resolves with what was printed, and the error if it failed. */
async function restore(t: TestContext, words: string, result: object = { restored_with: [] }) {
  const [name] = words.split(' ');
  const stdin = Object.assign(Readable.from(['n\n']), { isTTY: true });
  const { mock } = t.mock.getter(process, 'stdin', () => stdin);
  let printed = '';
  const register = (program: Command): void => {
    const write = (text: string): void => {
      printed += text;
    };
    Object.assign(process.stderr, { isTTY: true, write });
    Object.assign(process.stdout, { write });
    registerVolumeRestore(program);
  };
  const error = await runCommand(t, register, `restore ${words}`, {
    'GET /whoami': [200, { tenant: 'red' }],
    'GET /volumes': [200, { volumes: VOLUMES }],
    [`POST /volumes/${name}/restore`]: [200, { name, node_name: 'a', backup_finished_at: AT, ...result }],
  }).then(
    () => null,
    ({ message }: Error) => message,
  );
  mock.restore();
  return { printed, error };
}

test("the question names all of the function's volumes, even if the wanted one is damaged", async (t) => {
  const { printed, error } = await restore(t, 'db --force');
  assert.match(printed, /the volumes db, uploads, which/);
  assert.match(error ?? '', /^nothing was changed.*--as db/);
});

test('nothing is asked about volumes that the restore leaves alone', async (t) => {
  for (const words of ['blog-db --force', 'loose --force', 'db --as db --force', 'db'])
    assert.equal((await restore(t, words)).error, null, words);
});

test('the result names all volumes, and is a failure if an older master has restored only one', async (t) => {
  const { printed, error } = await restore(t, 'db --force --yes', { restored_with: ['uploads'] });
  assert.equal(error, null);
  assert.match(printed, /restored db, uploads on/);
  assert.match((await restore(t, 'db --force --yes', {})).error ?? '', /restore uploads with --at 2026/);
});

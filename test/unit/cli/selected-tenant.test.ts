/** A command never acts for all tenants although one was selected. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { EXIT } from '../../../cli/exit-codes.ts';
import { makeProgram } from '../../../cli/program.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { FakeNode } from '../../support/fake-node.ts';
import { isolate } from './run-command.ts';

async function run(t: TestContext, line: string, variables = {}) {
  await using node = await FakeNode.start({ 'POST /tokens': [201, { token: 'made' }] });
  const clusters = JSON.stringify({ prod: { api: node.url, tenant: 'acme' } });
  const home = directoryWith(t, { 'fsched/clusters.json': clusters });
  using _ = isolate(t, { FSCHED_API: node.url, XDG_CONFIG_HOME: home, ...variables });
  const words = `${line} --json`.split(' ');
  const program = await makeProgram({}, ...words);
  const error = await program.parseAsync(words, { from: 'user' }).then(
    () => null,
    (thrown) => thrown,
  );
  return { error, seen: node.seen };
}

test('a new token is bound to the selected tenant', async (t) => {
  const tenantOf = async (flags: string, variables = {}) =>
    JSON.parse((await run(t, `token create ${flags}`, variables)).seen[0]?.body ?? '').tenant;
  assert.equal(await tenantOf('--tenant acme'), 'acme');
  assert.equal(await tenantOf('--aws', { FSCHED_TENANT: 'acme' }), 'acme');
  assert.equal(await tenantOf('--api prod'), 'acme');
  assert.equal(await tenantOf('--tenant acme --of acme.web'), 'acme.web');
  assert.equal(await tenantOf('--name all'), undefined);
  assert.equal(await tenantOf('--join', { FSCHED_TENANT: 'acme' }), undefined);
});

for (const line of [
  'token create --tenant acme --of other',
  'token create --tenant acme.web --of acme',
  'token create --api prod --of other',
  'token create --tenant acme --join',
  'join-command --tenant acme',
  'audit --tenant acme',
  'backup /nowhere/acme.backup --tenant acme',
  'backups off --tenant acme',
  'backups --tenant acme now',
  'backups setup /backups --password-file /nowhere --tenant acme',
])
  test(`${line} is refused`, async (t) => {
    const { error, seen } = await run(t, line);
    assert.equal(error?.exitCode, EXIT.USAGE);
    assert.match(error.message, /tenant/);
    assert.deepEqual(seen, []);
  });

test("a shell's tenant does not stop a command for the whole cluster", async (t) => {
  for (const line of ['audit', 'backups off'])
    assert.equal((await run(t, line, { FSCHED_TENANT: 'acme' })).seen.length, 1, line);
});

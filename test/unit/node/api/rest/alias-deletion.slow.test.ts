import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { FakeBackend } from './fake-backend.ts';
import { aTask } from './fixtures.ts';
import { startRest } from './harness.ts';

test("deleting the alias that a function's URL calls gives a warning with the version to restore", async () => {
  const backend = new FakeBackend();
  const task = {
    ...aTask('t'),
    name: 'f',
    version: 5,
    settings: { url: 'public', urlAlias: 'live' },
  } as const;
  backend.functionNamed = () => succeed({ task, profiles: [], drift: null });
  const deleted = { alias: aliasOf('f', 't'), version: 3, canary: null };
  backend.changeAliases = (change) => change({ put: unexpected, delete: async () => succeed(deleted) });
  await using rest = await startRest({}, backend);
  const warningsOf = async (alias: string) => {
    const { status, json } = await rest.call('DELETE', `/functions/f/aliases/${alias}`);
    assert.equal(status, 200);
    return json.warnings;
  };
  assert.match(String(await warningsOf('live')), /fsched alias set f@live 3/);
  assert.equal(await warningsOf('beta'), undefined);
});

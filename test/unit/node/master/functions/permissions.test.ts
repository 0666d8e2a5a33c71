/** What deploys, updates and rollbacks may do to consent and to aliases. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Authorize } from '../../../../../node/master/access/effects.ts';
import type { UpdateRequest } from '../../../../../node/master/functions/deploy-types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { setUp } from './deploy-fixture.ts';

function withUpdates(t: TestContext) {
  const world = setUp(t);
  const update = (more: Partial<UpdateRequest>) =>
    world.functions.service.deploy({
      tenant: 'default',
      name: 'f',
      mayKeepSecrets: true,
      changes: {},
      ...more,
    });
  const idOf = (reference: string): string => world.stateStore.taskNamed(reference)?.id ?? assert.fail();
  return { ...world, update, idOf };
}

test('only an update that names an ended entry renews it, and every other deploy warns', async (t) => {
  const { apply, deploy, update, idOf, answers, stateStore } = withUpdates(t);
  const tenant = { name: 'shop', weight: 1, limits: NO_LIMITS, createdAtMs: 0 };
  const config = { callers: ['shop/a', 'shop/b'], calls: ['shop/c'] };
  const warningsOf = async (more: Partial<UpdateRequest>) => {
    const answer = await update(more);
    return answer.ok ? answer.value.warnings.join('\n') : assert.fail(answer.error.message);
  };
  apply({ type: 'tenant-put', tenant });
  await deploy('', { config });
  apply({ type: 'tenant-delete', name: 'shop' });
  apply({ type: 'tenant-put', tenant });
  const both = /--callers shop\/a \(and 1 more\) has ended.*\n--calls shop\/c has ended/;
  await deploy('', { config });
  assert.match(answers[1]?.warnings.join('\n') ?? '', both);
  assert.match(await warningsOf({ changes: { environment: { A: '1' } } }), both);
  assert.doesNotMatch(await warningsOf({ changes: { callers: null, calls: null } }), /has ended/);
  assert.match(await warningsOf({ from: idOf('f@1') }), both);
  assert.doesNotMatch(await warningsOf({ changes: { callers: ['shop/a'] } }), /--callers/);
  assert.partialDeepStrictEqual(stateStore.endedReferences.of('default/f'), { calls: ['shop/c'] });
  assert.deepEqual(stateStore.endedReferences.of('default/f').callers, ['shop/b']);
  assert.doesNotMatch(await warningsOf({ changes: { calls: ['shop/c'] } }), /has ended/);
});

test('a rollback that would move an alias to its volume needs permission first', async (t) => {
  const { apply, deploy, update, idOf, stateStore } = withUpdates(t);
  await deploy('', { config: { volumes: ['data:/data'] }, more: { secrets: [secretVariable('A', 'x')] } });
  apply({ type: 'alias-put', alias: aliasOf('f', idOf('f'), { name: 'live' }), replaces: null });
  const asked: string[] = [];
  const refuse: Authorize = async (effects) => {
    asked.push(...effects);
    return effects.length === 0 ? succeed(undefined) : fail({ code: 'FORBIDDEN', message: 'no' });
  };
  assert.ok(
    (await update({ from: idOf('f@1'), authorize: refuse })).ok,
    'nothing moves to the newest version',
  );
  await update({ changes: { environment: { B: '1' } } });
  assert.equal((await update({ from: idOf('f@1'), authorize: refuse })).ok, false);
  assert.deepEqual(asked, ['set the alias f@live']);
  assert.equal(stateStore.versionsOf('f', 'default').length, 2);
  assert.ok((await update({ from: idOf('f@1'), authorize: async () => succeed(undefined) })).ok);
  assert.equal(idOf('f@live'), idOf('f@3'));
});

test('a request that lacks a scope is no failed deploy', async (t) => {
  const { deploy, update, functions } = withUpdates(t);
  await deploy('', { more: { secrets: [secretVariable('A', 'x')] } });
  assert.partialDeepStrictEqual(await update({ mayKeepSecrets: false }), { error: { code: 'FORBIDDEN' } });
  assert.deepEqual(functions.service.failures.list(), []);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  describeStage,
  labelOfBranch,
  resolveStage,
  setSecretAdvice,
} from '../../../../protocols/schema/stage.ts';

test('production is the tenant itself, and a stage is a sub-tenant', () => {
  assert.deepEqual(resolveStage('acme', 'production'), { ok: true, value: { tenant: 'acme' } });
  assert.deepEqual(resolveStage('acme', 'qa-2'), { ok: true, value: { tenant: 'acme.qa-2' } });
  assert.deepEqual(describeStage('acme.web.qa', {}), { production: 'acme.web', name: 'qa' });
  for (const stage of ['', 'QA', 'a.b', 'a/b', 'preview/', 'x'.repeat(33)])
    assert.equal(resolveStage('acme', stage).ok, false, stage);
  assert.equal(resolveStage('a.b.c', 'preview/x').ok, false);
});

test('every branch has a preview of its own', async () => {
  const branches = fc.uniqueArray(fc.string({ unit: 'binary', minLength: 1, maxLength: 80 }), {
    minLength: 2,
    maxLength: 2,
  });
  await fc.assert(
    fc.property(branches, ([branch = '', other = '']) => {
      const resolved = resolveStage('acme', `preview/${branch}`);
      assert.ok(resolved.ok);
      assert.deepEqual(describeStage(resolved.value.tenant, { branch }), {
        production: 'acme',
        name: `preview/${branch}`,
      });
      assert.notEqual(labelOfBranch(branch), labelOfBranch(other));
    }),
    { seed: 5 },
  );
  assert.equal(labelOfBranch('new-cart'), 'new-cart');
  assert.equal(new Set(['fix/a', 'fix-a', 'Fix-a', 'fix_a'].map(labelOfBranch)).size, 4);
  assert.match(labelOfBranch(`Fix/${'x'.repeat(200)}`), /^fix-x{28}-[0-9a-f]{8}$/);
});

test("the advice for a missing secret names the stage, or the previews' shared one", () => {
  assert.match(setSecretAdvice('A', 'default', undefined), /"fsched secret set A"/);
  assert.match(setSecretAdvice('A', 'acme', undefined), /set A --tenant acme"/);
  assert.match(setSecretAdvice('A', 'acme.qa', {}), /set A --stage qa"/);
  assert.match(setSecretAdvice('A', 'acme.preview.x', { branch: 'x' }), /set A --stage preview"/);
});

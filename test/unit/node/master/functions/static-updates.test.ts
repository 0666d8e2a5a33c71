import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setUpStages } from './stages-fixture.ts';

test('an update builds a site again only if it needs other files', async (t) => {
  const { deploy, update, apply, script, live } = setUpStages(t);
  apply({ type: 'feature-level', level: 7, members: [] });
  script.built = { 'a/index.html': '', 'b/index.html': '' };
  const unverified = { verify: false };
  await deploy({ source: '' }, { build: 'x', static: 'a' }, unverified);
  assert.deepEqual(await update({ static_fallback: 'index.html' }, unverified), [2]);
  assert.equal(live().deployment?.handler?.site?.fallback, 'index.html');
  assert.deepEqual(await update({ static: 'b' }, unverified), [3, 'build']);
  assert.deepEqual(await update({ serve: 'x', port: 80 }, unverified), [4, 'build']);
  assert.equal(live().deployment?.handler?.command, 'x');
  assert.deepEqual(await update({ static: 'a' }, unverified), [5]);
  assert.deepEqual(live().deployment?.handler?.site, { directory: 'a' });
});

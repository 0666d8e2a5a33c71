import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setUpStages } from './stages-fixture.ts';

test('an update builds a site again only if it needs other files', async (t) => {
  const { deploy, update, script, live } = setUpStages(t);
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

const UNVERIFIED = { verify: false };
const PROTECTED = { 'index.html': '', _headers: '/*\n  Basic-Auth: ann:secret' };

test('a site that asks for a password gets no public URL, by a deploy or by an update', async (t) => {
  const { deploy, update, said } = setUpStages(t);
  assert.deepEqual(await deploy(PROTECTED, { url: 'public' }, UNVERIFIED), ['BAD_REQUEST']);
  assert.match(said(), /_headers.*--url token/);
  assert.doesNotMatch(said(), /secret/);
  assert.deepEqual(await deploy(PROTECTED, {}, UNVERIFIED), [1]);
  assert.deepEqual(await deploy(PROTECTED, { url: 'token' }, UNVERIFIED), [2]);
  assert.match(said(), /_headers/);
  assert.deepEqual(await update({ url: 'public' }, UNVERIFIED), ['BAD_REQUEST']);
});

test("the rules of a built site are those in the build's output, and those above it", async (t) => {
  const { deploy, script } = setUpStages(t);
  const config = { build: 'x', static: 'dist', url: 'public' } as const;
  script.built = { 'dist/index.html': '', 'dist/a/.htaccess': 'Require valid-user' };
  assert.deepEqual(await deploy({ source: '' }, config, UNVERIFIED), ['BAD_REQUEST', 'build']);
  script.built = { 'dist/index.html': '' };
  assert.deepEqual(await deploy({ _headers: PROTECTED._headers }, config, UNVERIFIED), [
    'BAD_REQUEST',
    'build',
  ]);
  assert.deepEqual(await deploy({ 'dist/_headers': PROTECTED._headers }, config, UNVERIFIED), [1, 'build']);
});

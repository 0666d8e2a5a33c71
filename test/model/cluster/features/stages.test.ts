import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_STAGES } from '../../../../protocols/schema/stage.ts';
import { type Caller, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { addTenant } from './steps.ts';

const TELLER = 'exports.handler = () => process.env.A';
const APP = { use_secrets: ['A'], volumes: ['data:/data:16M'] };
const CART = 'default.preview.cart';
const tell = (api: Caller) => api.ok('POST', '/functions/f/invoke', {});
const set = (api: Caller, A: string | null) => api.request('PATCH', '/secrets', { secrets: { A } });
const namesOf = async ({ api }: SimulatedNode) =>
  (await api.ok('GET', '/stages')).stages.map(({ name }: { name: string }) => name);

async function addStage(node: SimulatedNode, tenant: string, body = {}): Promise<Caller> {
  await node.api.ok('PUT', `/stages/${tenant}`, body);
  return node.as({ actsFor: tenant });
}

test("no stage gets production's secrets, and a preview falls back on those of all previews", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  await set(first.api, 'production');
  const staging = await addStage(first, 'default.staging');
  const cart = await addStage(first, CART, { branch: 'cart' });
  const previews = first.as({ actsFor: 'default.preview' });
  const plain = await addTenant(first, 'default.preview.team');
  await assert.rejects(staging.deploy('f', TELLER, APP), /secret set A --stage staging/);
  await assert.rejects(cart.deploy('f', TELLER, APP), /secret set A --stage preview/);
  await set(previews, 'shared');
  await assert.rejects(plain.deploy('f', TELLER, APP), /not set: A/);
  await cart.deploy('f', TELLER, APP);
  assert.equal(await tell(cart), 'shared');
  assert.deepEqual((await previews.ok('GET', '/secrets')).secrets[0].used_by, [`${CART}/f`]);
  assert.equal((await set(previews, null)).status, 409);
  for (const [value, expected] of [
    ['own', 'own'],
    [null, 'shared'],
  ] as const) {
    assert.equal((await set(cart, value)).status, 200);
    await time.pass(100);
    assert.equal(await tell(cart), expected);
  }
});

test("a webhook quotes no value from before a preview's secret began or ceased to hide the shared one", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time, world } = cluster;
  const cart = await addStage(first, CART, { branch: 'cart' });
  await set(first.as({ actsFor: 'default.preview' }), 'shared-value');
  const hook = { name: 'runs', url: 'https://hooks.test/', events: 'runs', secret: 'A'.repeat(32) };
  await cart.ok('POST', '/webhooks', hook);
  const failing =
    'exports.handler = async () => { await new Promise((go) => setTimeout(go, 5000)); throw new Error("bad " + process.env.A); }';
  await cart.deploy('f', failing, { use_secrets: ['A'] });
  for (const [at, value] of ['own-value', null].entries()) {
    await cart.ok('POST', '/submit', { function_name: 'f', parameters: {} });
    await time.pass(1000);
    await set(cart, value);
    await time.until('the message', () => world.outside.posts.length > at);
    assert.match(JSON.stringify(world.outside.posts[at]), /could quote a secret/);
    await time.pass(1000);
  }
});

test('a token for previews creates and deletes them, and reaches nothing else', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  await addStage(first, 'default.preview');
  await addStage(first, 'default.staging');
  const { task_id: promote } = await first.api.deploy('f', TELLER);
  const { token } = await first.api.ok('POST', '/tokens', {
    kind: 'api',
    scope: 'deploy',
    tenant: 'default.preview',
  });
  const ci = first.as({ token });
  const cart = first.as({ token, actsFor: CART });
  await ci.ok('PUT', `/stages/${CART}`, { branch: 'cart' });
  const { sha256 } = await cart.ok('POST', '/files', TELLER, RAW);
  const functions = [{ name: 'f', sha256, file_name: 'main.js', alias: 'live', volumes: APP.volumes }];
  await cart.ok('PUT', '/projects/shop', { functions });
  assert.equal((await cart.request('POST', '/functions', { name: 'g', promote })).status, 404);
  assert.equal((await ci.request('PUT', '/stages/default.qa', {})).status, 403);
  for (const inner of ['default.preview.main', `${CART}.x`])
    assert.equal((await ci.request('PUT', `/stages/${inner}`, {})).status, 400);
  assert.equal((await ci.request('DELETE', '/stages/default.staging')).status, 403);
  assert.equal((await ci.request('DELETE', '/stages/default.preview')).status, 403);
  assert.equal((await ci.ok('GET', '/stages')).stages.length, 2);
  assert.match(
    (await first.api.request('DELETE', '/stages/default.preview')).json.message,
    /contains default.preview.cart/,
  );
  assert.deepEqual(await ci.ok('DELETE', `/stages/${CART}`), { functions: ['f'], kept_volumes: [] });
  assert.deepEqual((await first.api.ok('GET', '/volumes')).volumes, []);
  assert.deepEqual(await namesOf(first), ['preview', 'staging']);
  await ci.ok('PUT', `/stages/${CART}`, { branch: 'cart' });
  assert.equal(
    (
      await cart.ok('PUT', '/projects/shop', {
        functions: [{ ...functions[0], sha256: (await cart.ok('POST', '/files', TELLER, RAW)).sha256 }],
      })
    ).release,
    1,
  );
});

test('a stage keeps its volumes, and an ordinary tenant is never taken for one', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  const staging = await addStage(first, 'default.staging');
  await staging.deploy('f', TELLER, { volumes: APP.volumes });
  await first.api.ok('PUT', '/tenants/default.staging', { weight: 5 });
  await addStage(first, 'default.staging');
  assert.partialDeepStrictEqual((await first.api.ok('GET', '/tenants')).tenants, [
    { name: 'default.staging', weight: 5 },
  ]);
  assert.deepEqual(await first.api.ok('DELETE', '/stages/default.staging'), {
    functions: ['f'],
    kept_volumes: ['data'],
  });
  await staging.ok('DELETE', '/volumes/data');
  await first.api.ok('DELETE', '/stages/default.staging');
  assert.deepEqual(await namesOf(first), []);
  await addTenant(first, 'default.team');
  await addTenant(first, 'default.preview');
  for (const [method, tenant, body, status] of [
    ['PUT', 'default.team', {}, 409],
    ['DELETE', 'default.team', undefined, 404],
    ['PUT', CART, { branch: 'cart' }, 409],
    ['PUT', 'top', {}, 400],
    ['PUT', 'default.production', {}, 400],
    ['PUT', 'nobody.qa', {}, 404],
    ['PUT', 'default.qa', { expires_in_seconds: 1 }, 400],
    ['PUT', 'default.cart', { branch: 'cart' }, 400],
  ] as const)
    assert.equal(
      (await first.api.request(method, `/stages/${tenant}`, body)).status,
      status,
      `${method} ${tenant}`,
    );
});

test('a preview expires after its last renewal, also under a new master', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, time } = cluster;
  const cart = await addStage(first, CART, { branch: 'cart', expires_in_seconds: 40 });
  await addStage(first, 'default.preview.kept', { branch: 'kept' });
  await cart.deploy('f', TELLER, { volumes: APP.volumes });
  await addStage(first, CART, { branch: 'cart', expires_in_seconds: 100 });
  await addStage(first, CART, { branch: 'cart' });
  await time.pass(80_000);
  assert.equal((await namesOf(first)).length, 3);
  const old = await cluster.master();
  old.crash();
  const next = await cluster.master();
  await old.start();
  await time.until('the expiry', async () => (await namesOf(next)).length === 2, 120_000);
  assert.deepEqual(await namesOf(next), ['preview', 'preview/kept']);
  assert.deepEqual((await next.api.ok('GET', '/volumes')).volumes, []);
});

test("concurrent requests stay within a tenant's limit of stages, which leaves other tenants theirs", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  for (let at = 2; at < MAX_STAGES; at++) await addStage(first, `default.s${at}`);
  const replies = await Promise.all(
    ['a', 'b', 'c', 'd'].map((name) => first.api.request('PUT', `/stages/default.${name}`, {})),
  );
  assert.deepEqual(replies.map(({ status }) => status).sort(), [200, 200, 409, 409]);
  await addStage(first, 'default.s2');
  await (await addTenant(first, 'acme')).ok('PUT', '/stages/acme.qa', {});
});

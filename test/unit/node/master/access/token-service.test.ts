import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { TokenService } from '../../../../../node/master/access/token-service.ts';
import { apiTokenHash, joinKey, tokenId } from '../../../../../protocols/proof/token-keys.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const stateStore = new StateStore();
  const clock = new FakeClock();
  let commits = true;
  const service = new TokenService({
    stateStore,
    statusCache: new Map(),
    clock,
    random: systemRandom,
    propose: async (command) =>
      commits ? succeed(stateStore.apply(encodeCommand(command), 0)) : fail({ code: 'BUSY' } as const),
  });
  const stop = () => {
    commits = false;
  };
  return { stateStore, clock, service, stop };
}
function unwrap<T>(answer: Answer<T>): T {
  assert.ok(answer.ok, JSON.stringify(answer));
  return answer.value;
}
const API = { kind: 'api', name: 'ci', scope: 'operate', ttlMs: 1000 } as const;
const JOIN = { kind: 'join', name: 'rack', role: 'worker', uses: 3, ttlMs: null } as const;

test('the cluster stores a verifier for each token, and never the token itself', async () => {
  const { service, stateStore } = setUp();
  const api = unwrap(await service.create(API, 'root'));
  const join = unwrap(await service.create(JOIN, 'root'));
  assert.match(api.text, /^fsa_[0-9a-f]{64}$/);
  assert.match(join.text, /^fsj_[0-9a-f]{64}$/);
  assert.equal(stateStore.tokens.api(tokenId(api.text))?.sha256, apiTokenHash(api.text));
  assert.deepEqual(stateStore.tokens.join(tokenId(join.text))?.key, joinKey(join.text));
  const kept = JSON.stringify([stateStore.tokens.apiTokens(), stateStore.tokens.joinTokens()]);
  for (const { text } of [api, join]) assert.ok(!kept.includes(text.slice(4)));
});

test('rotation revokes a token and issues one with the same rights and a full lifetime', async () => {
  const { service, stateStore, clock } = setUp();
  for (const request of [API, JOIN]) {
    const old = unwrap(await service.create(request, 'root'));
    clock.advance(600);
    const next = unwrap(await service.rotate(old.token.id, 'somebody'));
    assert.notEqual(next.text, old.text);
    const { id, createdAtMs, createdBy, expiresAtMs, ...rest } = next.token;
    assert.deepEqual([id, createdBy], [tokenId(next.text), 'somebody']);
    assert.equal(expiresAtMs, request.ttlMs === null ? null : clock.nowMs() + request.ttlMs);
    const { kind: _kind, ttlMs: _ttlMs, ...requested } = request;
    assert.partialDeepStrictEqual(rest, requested);
    const table =
      request.kind === 'api' ? stateStore.tokens.api(old.token.id) : stateStore.tokens.join(old.token.id);
    assert.equal(table?.revokedAtMs, createdAtMs);
    assert.equal((await service.rotate(old.token.id, 'root')).ok, false, 'a revoked token cannot be rotated');
  }
  assert.deepEqual(
    service.list().map(({ state }) => state),
    ['active', 'active', 'revoked', 'revoked'],
  );
});

test('revoking a token is idempotent, and revoking an unknown token fails as not found', async () => {
  const { service } = setUp();
  const { token } = unwrap(await service.create(API, 'root'));
  for (let time = 0; time < 2; time++) assert.equal(unwrap(await service.revoke(token.id)).state, 'revoked');
  for (const answer of [
    await service.revoke('0123456789abcdef'),
    await service.rotate('0123456789abcdef', 'root'),
  ])
    assert.equal(!answer.ok && answer.error.code, 'NOT_FOUND');
});

test('token changes that cannot be committed fail, and return no token', async () => {
  const { service, stop } = setUp();
  const { token } = unwrap(await service.create(API, 'root'));
  stop();
  for (const answer of [
    await service.create(API, 'root'),
    await service.rotate(token.id, 'root'),
    await service.revoke(token.id),
  ])
    assert.equal(!answer.ok && answer.error.code, 'UNAVAILABLE');
  assert.equal(service.list().length, 1);
});

test('active tokens are limited per kind, and expired ones do not count', async () => {
  const { service, clock } = setUp();
  for (let made = 0; made < 1_000; made++) unwrap(await service.create(API, 'root'));
  const refused = await service.create(API, 'root');
  assert.equal(!refused.ok && refused.error.code, 'CONFLICT');
  unwrap(await service.create(JOIN, 'root'));
  clock.advance(1_000);
  unwrap(await service.create(API, 'root'));
});

test('an access key manages functions only if it has operate scope and was issued to do so', async () => {
  const { service, stateStore } = setUp();
  const issue = async (scope: 'submit' | 'operate' | 'admin') =>
    unwrap(await service.create({ ...API, scope, aws: true }, 'root')).token.id;
  const rotate = async (id: string) => unwrap(await service.rotate(id, 'root')).token.id;
  const manages = (id: string) => stateStore.tokens.api(id)?.accessKey?.manages ?? false;
  const old = await issue('admin');
  // An access key from before Lambda's management API.
  Reflect.deleteProperty(stateStore.tokens.api(old)?.accessKey ?? assert.fail(), 'manages');
  const ids = [old, await rotate(old), await issue('submit'), await rotate(await issue('operate'))];
  assert.deepEqual(ids.map(manages), [false, false, false, true]);
});

test('an invoke token keeps its functions when it is rotated', async () => {
  const { service, stateStore } = setUp();
  const request = { ...API, scope: 'invoke', calls: ['mail@live'] } as const;
  const old = unwrap(await service.create(request, 'root'));
  const { id } = unwrap(await service.rotate(old.token.id, 'root')).token;
  assert.partialDeepStrictEqual(stateStore.tokens.api(id), { scope: 'invoke', calls: ['mail@live'] });
  await service.revoke(id);
  const revoked = await service.rotate(id, 'root');
  assert.match(revoked.ok ? '' : revoked.error.message, /--scope invoke --calls mail@live/);
});

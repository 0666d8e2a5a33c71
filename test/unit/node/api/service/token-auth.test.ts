import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TokenAuthenticator } from '../../../../../node/api/service/token-auth.ts';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { issueAccessKey } from '../../../../../protocols/proof/access-keys.ts';
import { apiTokenHash, tokenId } from '../../../../../protocols/proof/token-keys.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { apiTokenOf, joinTokenOf, memberOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const SELF = peerId('self');
const PEER = peerId('peer');
const WORKER = peerId('worker');
const OWN = 'the own token of this node';

function setUp({ mayLag = false } = {}) {
  const stateStore = new StateStore();
  const clock = new FakeClock();
  const options = { self: SELF, name: 'me', apiToken: apiTokenHash(OWN) };
  const authenticator = new TokenAuthenticator(options, { stateStore, mayLag: () => mayLag, clock });
  const ask = (token: string, mayWait = async () => {}) => authenticator.bearer(token, mayWait);
  const apply = (command: Command) => stateStore.apply(encodeCommand(command), 0);
  return { stateStore, clock, authenticator, ask, apply };
}
const put = (token: string, changes = {}): Command => ({
  type: 'api-token-put',
  token: apiTokenOf(token, changes),
  replaces: null,
});
const row = (id: string, token: string, changes = {}): Command => ({
  type: 'member-put',
  member: memberOf(id, { apiToken: apiTokenHash(token), ...changes }),
});

test('a token authenticates with its scope until it expires or is revoked', async () => {
  const { ask, apply, clock } = setUp();
  const token = 'a token of a person';
  assert.deepEqual(await ask(token), fail('UNKNOWN_TOKEN'));
  const now = clock.nowMs();
  apply(put(token, { scope: 'operate', name: 'ci', expiresAtMs: now + 1000 }));
  const principal = { scope: 'operate', tokenId: tokenId(token), who: 'ci', trusted: false, tenant: null };
  assert.deepEqual(await ask(token), succeed(principal));
  clock.advance(1000);
  assert.deepEqual(await ask(token), fail('EXPIRED'));
  apply({ type: 'token-revoke', id: tokenId(token), atMs: now });
  assert.deepEqual(await ask(token), fail('REVOKED'));
});

test('a token id, a token hash or a join token does not authenticate', async () => {
  const { ask, apply } = setUp();
  apply(put('a token of a person'));
  apply({ type: 'join-token-put', token: joinTokenOf('a token to join by'), replaces: null });
  const { id, sha256 } = apiTokenOf('a token of a person');
  for (const guess of [id, sha256, apiTokenHash(OWN), 'a token to join by', 'a token of a perso', ''])
    assert.deepEqual(await ask(guess), fail('UNKNOWN_TOKEN'), guess);
});

test("a node's token has admin scope for a voter, submit scope for a worker, and none after removal", async () => {
  const { ask, authenticator, apply } = setUp();
  apply(row(PEER, 'token of the peer'));
  apply(row(WORKER, 'token of the worker', { mayVote: false }));
  const scopeOf = async (token: string) => {
    const known = await ask(token);
    return known.ok ? known.value.scope : known.error;
  };
  assert.deepEqual(
    [await scopeOf('token of the peer'), await scopeOf('token of the worker')],
    ['admin', 'submit'],
  );
  assert.equal(authenticator.nodePrincipal(WORKER)?.scope, 'submit');
  apply({ type: 'member-remove', id: PEER, atMs: 5 });
  assert.equal(await scopeOf('token of the peer'), 'UNKNOWN_TOKEN');
  assert.equal(authenticator.nodePrincipal(PEER), null);
});

test("a worker gains no permissions by registering someone else's token as its own", async () => {
  const { ask, authenticator, apply } = setUp();
  apply(put('token of a reader', { scope: 'read' }));
  apply(row(PEER, 'token of the peer'));
  for (const claimed of ['token of a reader', 'token of the peer']) {
    apply(row(WORKER, claimed, { mayVote: false }));
    assert.equal(authenticator.nodePrincipal(WORKER)?.scope, 'submit');
    const known = await ask(claimed);
    assert.equal(known.ok && known.value.scope, claimed === 'token of a reader' ? 'read' : 'admin');
  }
});

test("a node's own token is valid before the members table lists the node", async () => {
  const { ask, apply } = setUp();
  const before = await ask(OWN);
  assert.deepEqual(before.ok && [before.value.scope, before.value.trusted], ['admin', true]);
  apply(row(SELF, OWN, { mayVote: false }));
  const after = await ask(OWN);
  assert.deepEqual(after.ok && [after.value.scope, after.value.who], ['submit', `node ${SELF}`]);
});

test('a lagging node waits briefly for a token that was just created on another node', async () => {
  const { ask, apply, clock } = setUp({ mayLag: true });
  const asked = ask('a token of a person');
  await settled();
  apply(put('a token of a person'));
  assert.equal((await asked).ok, true);
  const wrong = ask('another one');
  await settled();
  clock.advance(500);
  assert.deepEqual(await wrong, fail('UNKNOWN_TOKEN'));
});

test('requests with unknown tokens are rate-limited, and at most 256 may wait for token replication', async () => {
  const { ask, clock, apply } = setUp({ mayLag: true });
  const tooOften = async () => Promise.reject(new Error('too often'));
  await assert.rejects(ask('a guess', tooOften), /too often/);
  assert.deepEqual(clock.pending(), [], 'nothing is held for it');
  const guesses = Array.from({ length: 256 }, (_, index) => ask(`guess ${index}`));
  await settled();
  assert.equal(clock.pending().length, 256);
  // The token may be valid, so the client is told to retry instead of being rejected.
  assert.deepEqual(await ask('one more'), fail('UNDECIDED'));
  apply(put('one more'));
  assert.equal((await ask('one more', tooOften)).ok, true, 'what is known needs no wait');
  clock.advance(500);
  for (const answer of await Promise.all(guesses)) assert.deepEqual(answer, fail('UNKNOWN_TOKEN'));
  const late = ask('a late one');
  await settled();
  apply(row(PEER, 'a late one'));
  assert.equal((await late).ok, true);
});

test('an access key is found only by its complete id, and expires with its token', async () => {
  const { authenticator, apply, clock } = setUp();
  const { key, verifier } = issueAccessKey('with a key');
  const ask = (id: string) => authenticator.accessKey(id, async () => {});
  apply(put('with a key', { accessKey: verifier, tenant: 'acme', expiresAtMs: clock.nowMs() + 1000 }));
  apply(put('without a key'));
  const known = await ask(key.id);
  assert.deepEqual(known.ok && [known.value.secret, known.value.principal.tenant], [key.secret, 'acme']);
  for (const id of [key.id.slice(0, 18).padEnd(50, '0'), issueAccessKey('without a key').key.id, 'AKIA'])
    assert.deepEqual(await ask(id), fail('UNKNOWN_TOKEN'));
  await clock.advance(1000);
  assert.deepEqual(await ask(key.id), fail('EXPIRED'));
});

test("an access key from an earlier release can only invoke functions, whatever its token's scope", async () => {
  const { authenticator, apply } = setUp();
  for (const [scope, manages, expected] of [
    ['admin', false, 'submit'],
    ['operate', false, 'submit'],
    ['read', false, 'read'],
    ['operate', true, 'operate'],
  ] as const) {
    const text = `${scope} ${manages}`;
    const { key, verifier } = issueAccessKey(text);
    apply(put(text, { scope, accessKey: { ...verifier, ...(manages && { manages }) } }));
    const known = await authenticator.accessKey(key.id, async () => {});
    assert.equal(known.ok && known.value.principal.scope, expected, text);
  }
});

test("an invoke token's access key has its scope and its list of functions", async () => {
  const { authenticator, apply } = setUp();
  const { key, verifier } = issueAccessKey('invoker');
  const rights = { scope: 'invoke', calls: ['mail'] };
  apply(put('invoker', { ...rights, accessKey: verifier }));
  const known = await authenticator.accessKey(key.id, async () => {});
  assert.partialDeepStrictEqual(known.ok && known.value.principal, rights);
});

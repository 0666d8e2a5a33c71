import assert from 'node:assert/strict';
import { access, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { JoinAuthenticator } from '../../../../../node/cluster/membership/join-authenticator.ts';
import { JoinTokenWatch } from '../../../../../node/cluster/membership/join-token-watch.ts';
import { joinKey, tokenId } from '../../../../../protocols/proof/token-keys.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { joinTokenOf, memberOf, peerId } from '../../../../support/builders/entities.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { earliestState } from '../state/fixtures.ts';

const STRANGER = peerId('stranger');
const MEMBER = peerId('member');
const TOKEN = 'the join token of a cluster';
const ID = tokenId(TOKEN);

function setUp({ own = null, ready = true }: { own?: string | null; ready?: boolean } = {}) {
  const { stateStore, apply } = earliestState();
  const clock = new FakeClock();
  const authenticator = new JoinAuthenticator({ token: own }, { stateStore, caughtUp: () => ready, clock });
  apply({ type: 'member-put', member: memberOf(MEMBER) });
  const put = (
    token: string,
    changes: Parameters<typeof joinTokenOf>[1] = {},
    replaces: string | null = null,
  ) => apply({ type: 'join-token-put', token: joinTokenOf(token, changes), replaces });
  return { stateStore, apply, clock, authenticator, put };
}
const live = { key: joinKey(TOKEN), refusal: null };

describe('join token lookup', () => {
  test('a node accepts the join tokens in the replicated state while they are valid', () => {
    const { authenticator, put, clock, apply } = setUp();
    put(TOKEN, { expiresAtMs: clock.nowMs() + 10 });
    assert.deepEqual(authenticator.known(ID, STRANGER), live);
    assert.equal(authenticator.known(tokenId('another join token'), STRANGER), null);
    clock.advance(10);
    assert.deepEqual(authenticator.known(ID, STRANGER), { ...live, refusal: 'EXPIRED' });
    put('a token for one', { uses: 1 });
    const one = tokenId('a token for one');
    apply({ type: 'member-admit', member: memberOf(STRANGER), tokenId: one, atMs: clock.nowMs() });
    assert.deepEqual(authenticator.known(one, peerId('late')), {
      key: joinKey('a token for one'),
      refusal: 'USED_UP',
    });
    assert.deepEqual(authenticator.known(one, STRANGER), { key: joinKey('a token for one'), refusal: null });
  });

  test('a node rejects a join token as soon as its revocation is applied', () => {
    const { authenticator, put, apply } = setUp();
    put(TOKEN);
    apply({ type: 'token-revoke', id: ID, atMs: 2 });
    for (const bearer of [STRANGER, MEMBER])
      assert.deepEqual(authenticator.known(ID, bearer), { ...live, refusal: 'REVOKED' });
  });

  test('a rotation revokes the old token and enables the new one atomically', () => {
    const { authenticator, put } = setUp();
    put(TOKEN);
    put('the next join token', {}, ID);
    assert.deepEqual(authenticator.known(ID, STRANGER), { ...live, refusal: 'REVOKED' });
    assert.equal(
      (authenticator.known(tokenId('the next join token'), STRANGER) as typeof live).refusal,
      null,
    );
  });

  test('a node accepts its own join token only until the log contains join tokens', () => {
    const { authenticator, put, stateStore } = setUp({ own: TOKEN });
    assert.equal(authenticator.credential?.bearer.id, ID);
    assert.deepEqual(authenticator.known(ID, STRANGER), live);
    put('another join token');
    assert.equal(authenticator.known(ID, STRANGER), null, 'its own file no longer counts');
    stateStore.reset();
    assert.equal(setUp({ own: null }).authenticator.credential, null);
  });

  test('a node stops using its own token when the token is revoked, but not when the token expires', () => {
    const { authenticator, put, apply, clock } = setUp({ own: TOKEN });
    assert.equal(authenticator.credential?.bearer.id, ID, 'before it could be committed');
    put(TOKEN, { expiresAtMs: clock.nowMs() + 10 });
    clock.advance(20);
    assert.equal(authenticator.credential?.bearer.id, ID);
    apply({ type: 'token-revoke', id: ID, atMs: clock.nowMs() });
    assert.equal(authenticator.credential, null);
  });

  test('a lagging node reports an unknown token as not-ready', () => {
    const { authenticator, put } = setUp({ ready: false });
    put(TOKEN);
    assert.deepEqual(authenticator.known(ID, STRANGER), live);
    assert.equal(authenticator.known(tokenId('perhaps a new one'), STRANGER), 'not-ready');
  });
});

test("a revoked token is deleted from the data directory, and one in the operator's file is reported", async (t) => {
  const folder = directoryWith(t);
  const ownFile = join(folder, 'join-token');
  const givenFile = join(folder, 'given');
  for (const file of [ownFile, givenFile]) await writeFile(file, `${TOKEN}\n`, { mode: 0o600 });
  const { stateStore, put, apply, clock } = setUp();
  const held = new JoinTokenWatch({ ownFile, givenFile }, { stateStore, clock, logger });
  held.start();
  put(TOKEN, { expiresAtMs: 3 });
  await held.check();
  assert.equal(held.healthWarning, null, 'an expired one harms nobody');
  await access(ownFile);

  apply({ type: 'token-revoke', id: ID, atMs: 2 });
  clock.advance(1);
  await eventually('what it found', async () => held.healthWarning !== null);
  assert.match(
    held.healthWarning ?? '',
    new RegExp(`--token-file holds join token ${ID}, which was revoked`),
  );
  await assert.rejects(access(ownFile));
  await access(givenFile);

  await writeFile(givenFile, 'another join token');
  clock.advance(10_000);
  await eventually('that it is over', async () => held.healthWarning === null);
  held.stop();
  assert.deepEqual(clock.pending(), []);
});

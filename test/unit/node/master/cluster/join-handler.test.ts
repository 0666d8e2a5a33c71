import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putFoundingToken } from '../../../../../node/master/access/founding-token.ts';
import { JoinHandler } from '../../../../../node/master/cluster/join-handler.ts';
import { purposeOf } from '../../../../../protocols/join/index.ts';
import { signatureOf, transcriptOf } from '../../../../../protocols/proof/signature.ts';
import { joinCredential, joinKey, tokenId } from '../../../../../protocols/proof/token-keys.ts';
import { isValid } from '../../../../../protocols/schema/check.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { OLDEST_LEVEL } from '../../../../../protocols/schema/features.ts';
import { MAX_MEMBERS } from '../../../../../protocols/schema/fields.ts';
import { NewMember } from '../../../../../protocols/schema/member.ts';
import type { ControlRequest, ShownProof } from '../../../../../protocols/schema/messages.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { joinTokenOf, memberOf, peerId, newMemberOf as row } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

const [MASTER, FRIEND, LIAR, STRANGER] = ['master', 'friend', 'liar', 'stranger'].map(peerId) as [
  string,
  string,
  string,
  string,
];
const TOKEN = 'the join token of a cluster';
const nonce = new Uint8Array(32);
const NOW_MS = new FakeClock().nowMs();

/** The token proof that a joining node presents to `responder` when it requests this row of the member table. */
function proofFor(responder: string, member: NewMember, token = TOKEN): ShownProof {
  const credential = joinCredential(token);
  const parties = { dialler: member.id, responder, ...purposeOf({ type: 'join', member }) };
  const nonces = { dialler: nonce, responder: nonce };
  return {
    bearer: credential.bearer,
    dialler: nonce,
    answerer: nonce,
    signature: signatureOf(credential, transcriptOf('dialler', parties, nonces)),
  };
}
const joinRequest = (responder: string, member: NewMember, token = TOKEN) =>
  ({
    type: 'admit-joiner',
    member,
    proof: proofFor(responder, member, token),
    featureLevel: OLDEST_LEVEL,
  }) as const;

function setUp(token: Partial<Parameters<typeof joinTokenOf>[1]> = {}) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const propose = async (command: Command) => succeed(apply(command));
  const joinHandler = new JoinHandler({ mesh: { id: MASTER }, stateStore, propose, clock });
  apply({ type: 'join-token-put', token: joinTokenOf(TOKEN, token), replaces: null });
  for (const id of [FRIEND, LIAR]) apply({ type: 'member-put', member: memberOf(id) });
  /** Returns `ok`, or the code of the refusal. */
  const send = async (from: string, request: Extract<ControlRequest, { type: 'admit' | 'admit-joiner' }>) => {
    const answer = await joinHandler.handle(from, request);
    return answer.type === 'refused' ? answer.code : answer.type;
  };
  return { stateStore, apply, joinHandler, send, clock, propose };
}

test('a member can change its own name and addresses, and the founding node can add itself', async () => {
  const { send, stateStore } = setUp();
  assert.equal(await send(FRIEND, { type: 'admit', member: row(FRIEND, { name: 'new' }) }), 'ok');
  assert.equal(stateStore.member(FRIEND)?.name, 'new');
  assert.equal(await send(MASTER, { type: 'admit', member: row(MASTER) }), 'ok');
});

test("a member can neither change another member's row nor admit a node without a token proof", async () => {
  const { send, stateStore } = setUp();
  const before = stateStore.fingerprint();
  for (const id of [FRIEND, MASTER, STRANGER]) {
    assert.equal(await send(LIAR, { type: 'admit', member: row(id) }), 'NOT_YOURSELF', id);
    // A member knows only the token's key, which is not enough to sign a proof.
    const made = { ...proofFor(LIAR, row(id)), signature: new Uint8Array(64).fill(1) };
    assert.equal(await send(LIAR, { type: 'admit-joiner', member: row(id), proof: made }), 'NOT_PROVED', id);
    const own = { ...proofFor(LIAR, row(id)), bearer: { type: 'peer', id: LIAR } as const };
    assert.equal(await send(LIAR, { type: 'admit-joiner', member: row(id), proof: own }), 'NOT_PROVED', id);
  }
  assert.equal(stateStore.fingerprint(), before);
});

test('a removed member cannot rejoin by announcing itself', async () => {
  const { send, apply, stateStore } = setUp();
  assert.equal(await send(STRANGER, { type: 'admit', member: row(STRANGER) }), 'NOT_YOURSELF');
  // An address update may still be in flight when the member is removed.
  apply({ type: 'member-remove', id: FRIEND, atMs: 5 });
  const late = apply({ type: 'member-put', member: memberOf(FRIEND, { name: 'late' }) });
  assert.deepEqual(late, { ok: false, code: 'REMOVED' });
  assert.equal(stateStore.member(FRIEND), undefined);
});

test('a join proof is valid only for its own node, addresses and relaying member', async () => {
  const { send, stateStore } = setUp();
  const request = joinRequest(FRIEND, row(STRANGER));
  assert.equal(await send(LIAR, request), 'NOT_PROVED', 'the proof was made for another relaying member');
  assert.equal(await send(FRIEND, { ...request, member: row(MASTER) }), 'NOT_PROVED', 'for another node');
  const moved = row(STRANGER, { addresses: ['/ip4/192.0.2.66/tcp/1'] });
  assert.equal(await send(FRIEND, { ...request, member: moved }), 'NOT_PROVED', 'for another address');
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER), 'another join token')), 'NOT_PROVED');
  assert.equal(await send(FRIEND, request), 'ok');
  assert.deepEqual(
    stateStore.member(STRANGER),
    memberOf(STRANGER, { joinedBy: tokenId(TOKEN), joinedAtMs: NOW_MS }),
  );
});

test('when two nodes race for the last use of a token, only one is admitted', async () => {
  const { send, stateStore } = setUp({ uses: 1 });
  const other = peerId('other');
  const answers = await Promise.all([
    send(FRIEND, joinRequest(FRIEND, row(STRANGER))),
    send(LIAR, joinRequest(LIAR, row(other))),
  ]);
  assert.deepEqual(answers.sort(), ['USED_UP', 'ok']);
  assert.equal(stateStore.members().length, 3);
});

test('a repeated join succeeds without using the token again', async () => {
  const { send, stateStore, clock } = setUp({ uses: 1, role: 'worker', expiresAtMs: NOW_MS + 100 });
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER))), 'ok');
  const first = stateStore.member(STRANGER);
  clock.advance(200);
  assert.equal(await send(LIAR, joinRequest(LIAR, row(STRANGER, { name: 'again' }))), 'ok');
  assert.deepEqual(stateStore.member(STRANGER), first, 'a repeated join does not update the row');
  assert.equal(await send(STRANGER, { type: 'admit', member: row(STRANGER, { name: 'again' }) }), 'ok');
  assert.deepEqual(stateStore.member(STRANGER), { ...first, name: 'again' });
  assert.equal(stateStore.tokens.join(tokenId(TOKEN))?.used, 1);
});

test("replaying a join proof does not roll back a member's row", async () => {
  const { send, apply, stateStore, joinHandler } = setUp();
  const proved = joinRequest(LIAR, row(STRANGER, { apiToken: '1'.repeat(64) }));
  assert.equal(await send(LIAR, proved), 'ok');
  const moved = row(STRANGER, { addresses: ['/ip4/192.0.2.9/tcp/1'], apiToken: '2'.repeat(64) });
  assert.equal(await send(STRANGER, { type: 'admit', member: moved }), 'ok');
  const before = stateStore.fingerprint();
  assert.equal(await send(LIAR, proved), 'ok');
  assert.ok((await joinHandler.admitInvited(tokenId(TOKEN), row(STRANGER), OLDEST_LEVEL)).ok);
  const late = {
    type: 'member-admit',
    member: memberOf(STRANGER),
    tokenId: tokenId(TOKEN),
    atMs: 9,
    featureLevel: OLDEST_LEVEL,
  } as const;
  assert.deepEqual(apply(late), { ok: true }, 'an admission that was already proposed');
  assert.equal(stateStore.fingerprint(), before);
});

test("changes to a member's row are limited to a burst of four, then one per 30 s", async () => {
  const { send, clock, stateStore } = setUp();
  let changes = 0;
  const change = async (): Promise<string> => {
    const name = `name ${++changes}`;
    return send(LIAR, { type: 'admit', member: row(LIAR, { name }) });
  };
  const answers: string[] = [];
  for (let call = 0; call < 100; call++) answers.push(await change());
  assert.deepEqual(new Set(answers.slice(4)), new Set(['TOO_OFTEN']));
  assert.equal(stateStore.member(LIAR)?.name, 'name 4');
  assert.equal(
    await send(LIAR, { type: 'admit', member: row(LIAR, { name: 'name 4' }) }),
    'ok',
    'nothing new',
  );
  assert.equal(
    await send(FRIEND, { type: 'admit', member: row(FRIEND, { name: 'x' }) }),
    'ok',
    'another member',
  );
  clock.advance(30_000);
  assert.deepEqual([await change(), await change()], ['ok', 'TOO_OFTEN']);
});

test("the number and length of a member's addresses are limited", () => {
  const isAccepted = (addresses: readonly string[]): boolean =>
    isValid(NewMember, row(FRIEND, { addresses }));
  const long = `/dns4/${'a'.repeat(253)}/tcp/65535`;
  assert.ok(isAccepted(Array.from({ length: 16 }, () => long)));
  assert.ok(!isAccepted(Array.from({ length: 17 }, () => long)));
  assert.ok(!isAccepted([`/dns4/${'a'.repeat(500)}/tcp/65535`]));
});

test('concurrent admissions never exceed the member limit', async () => {
  const { stateStore, apply, clock, send } = setUp();
  for (let at = stateStore.members().length; at < MAX_MEMBERS - 1; at++)
    apply({ type: 'member-put', member: memberOf(peerId(`member${at}e`)) });
  const begun: (() => void)[] = [];
  const propose = async (command: Command) => {
    await new Promise<void>((go) => begun.push(go));
    return succeed(apply(command));
  };
  const joinHandler = new JoinHandler({ mesh: { id: MASTER }, stateStore, propose, clock });
  const late = ['one', 'two', 'three'].map((name) =>
    joinHandler.handle(FRIEND, joinRequest(FRIEND, row(peerId(name)))),
  );
  assert.equal(begun.length, 3, 'all passed the check before the commit');
  for (const go of begun) go();
  assert.deepEqual((await Promise.all(late)).map(({ type }) => type).sort(), ['ok', 'refused', 'refused']);
  assert.equal(stateStore.members().length, MAX_MEMBERS);
  assert.equal(stateStore.tokens.join(tokenId(TOKEN))?.used, 1);
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(peerId('four')))), 'CONFLICT');
  assert.deepEqual(apply({ type: 'member-put', member: memberOf(peerId('five')) }), {
    ok: false,
    code: 'FULL',
  });
});

for (const [code, token] of [
  ['EXPIRED', { expiresAtMs: NOW_MS }],
  ['REVOKED', { revokedAtMs: 2 }],
  ['USED_UP', { uses: 1, used: 1 }],
] as const) {
  test(`a join token that is ${code} by the time the join is applied admits no node`, async () => {
    const { joinHandler } = setUp(token);
    const answer = await joinHandler.handle(FRIEND, joinRequest(FRIEND, row(STRANGER)));
    assert.ok(answer.type === 'refused' && answer.code === code, JSON.stringify(answer));
    assert.match(answer.message, /fsched token create --join/);
  });
}

test('a removed member cannot rejoin with an old proof or an old token', async () => {
  const { send, apply } = setUp();
  const old = joinRequest(FRIEND, row(STRANGER));
  assert.equal(await send(FRIEND, old), 'ok');
  const spare = 'a token of the same day';
  apply({ type: 'join-token-put', token: joinTokenOf(spare), replaces: null });
  apply({ type: 'member-remove', id: STRANGER, atMs: 5 });
  assert.equal(await send(FRIEND, old), 'REVOKED', 'a replayed proof');
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER), spare)), 'REMOVED');
  assert.equal(
    await send(FRIEND, joinRequest(FRIEND, row(peerId('new')))),
    'REVOKED',
    'under another peer id',
  );
  // Log order decides which token is newer, regardless of the masters' clocks.
  const next = 'a token for it';
  apply({ type: 'join-token-put', token: joinTokenOf(next, { createdAtMs: 1 }), replaces: null });
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER), next)), 'ok');
});

test('a token rotation during a join invalidates the old token, and the new token works at once', async () => {
  const { send, apply } = setUp();
  const begun = joinRequest(FRIEND, row(STRANGER));
  const next = 'the next join token';
  apply({ type: 'join-token-put', token: joinTokenOf(next), replaces: tokenId(TOKEN) });
  assert.equal(await send(FRIEND, begun), 'REVOKED');
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER), next)), 'ok');
});

test('a worker token creates non-voting members, by join or by invitation', async () => {
  const { send, joinHandler, stateStore } = setUp({ role: 'worker' });
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER))), 'ok');
  const invited = peerId('invited');
  assert.ok((await joinHandler.admitInvited(tokenId(TOKEN), row(invited), OLDEST_LEVEL)).ok);
  for (const id of [STRANGER, invited]) assert.equal(stateStore.member(id)?.mayVote, false);
  // A member that announces a change to its row does not become a voter either.
  assert.equal(await send(STRANGER, { type: 'admit', member: row(STRANGER, { name: 'x' }) }), 'ok');
  assert.equal(stateStore.member(STRANGER)?.mayVote, false);
});

test('an invitation with a revoked token is refused, and the error says what to do', async () => {
  const { joinHandler } = setUp({ revokedAtMs: 3 });
  const answer = await joinHandler.admitInvited(tokenId(TOKEN), row(STRANGER), OLDEST_LEVEL);
  assert.ok(!answer.ok && answer.error.code === 'CONFLICT');
  assert.match(answer.error.message, /revoked.*token create --join/);
});

test('member addresses must be TCP multiaddrs', async () => {
  const { send } = setUp();
  const judged = (addresses: readonly string[]) =>
    send(FRIEND, { type: 'admit', member: row(FRIEND, { addresses }) });
  for (const good of [
    '/ip4/192.0.2.1/tcp/8300',
    '/ip6/2001:db8::1/tcp/1',
    '/dns/node-7.example/tcp/65535',
    '/ip6zone/eth0/ip6/fe80::1/tcp/8300',
  ]) {
    assert.equal(await judged([good]), 'ok', good);
  }
  for (const bad of [
    'garbage',
    '192.0.2.1:8300',
    '/ip4/192.0.2.1/udp/8300',
    '/ip4/300.0.2.1/tcp/8300',
    '/ip6/192.0.2.1/tcp/8300',
    '/ip4/192.0.2.1/tcp/0',
    '/ip4/192.0.2.1/tcp/70000',
    '/unix/tmp/socket',
    `/ip4/192.0.2.1/tcp/8300/p2p/${LIAR}`,
    '/dns/a b/tcp/1',
  ]) {
    assert.equal(await judged(['/ip4/192.0.2.1/tcp/8300', bad]), 'BAD_ADDRESS', bad);
  }
});

test('an invitation with an invalid address is refused', async () => {
  const { joinHandler, stateStore } = setUp();
  const answer = await joinHandler.admitInvited(tokenId(TOKEN), row(STRANGER, { addresses: ['garbage'] }));
  assert.ok(!answer.ok && answer.error.code === 'CONFLICT');
  assert.match(answer.error.message, /multiaddr/);
  assert.equal(stateStore.member(STRANGER), undefined);
});

test('a full cluster refuses new members but accepts updates of existing ones', async () => {
  const { send, apply, stateStore } = setUp();
  for (let index = stateStore.members().length; index < MAX_MEMBERS; index += 1)
    apply({ type: 'member-put', member: memberOf(peerId(`n${index}z`)) });
  assert.equal(await send(FRIEND, joinRequest(FRIEND, row(STRANGER))), 'CONFLICT');
  assert.equal(stateStore.members().length, MAX_MEMBERS);
  assert.equal(await send(FRIEND, { type: 'admit', member: row(FRIEND, { name: 'new' }) }), 'ok');
});

test('the founding token is committed with its lifetime, and only if the log has no join tokens', async () => {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const ownToken = { id: tokenId(TOKEN), key: joinKey(TOKEN) };
  const propose = async (command: Command) => succeed(apply(command));
  const put = (own: typeof ownToken | null, foundingTokenTtl: number | null = 500) =>
    putFoundingToken(
      { foundingTokenTtl },
      { self: MASTER, stateStore, ownToken: own, propose, clock, logger },
    );
  await put(null);
  assert.deepEqual(stateStore.tokens.joinTokens(), []);
  await put(ownToken);
  assert.equal(stateStore.tokens.join(ownToken.id)?.expiresAtMs, clock.nowMs() + 500);
  await put({ id: tokenId('of another member'), key: joinKey('of another member') });
  assert.equal(stateStore.tokens.joinTokens().length, 1);
  stateStore.reset();
  await put(ownToken, null);
  assert.equal(stateStore.tokens.join(ownToken.id)?.expiresAtMs, null);
});

test('removing the founding node, or a member that predates tokens, revokes the first join token', async () => {
  const { apply, send, stateStore } = setUp();
  assert.equal(stateStore.member(FRIEND)?.joinedBy, null);
  apply({ type: 'member-remove', id: FRIEND, atMs: 9 });
  assert.equal(stateStore.tokens.join(tokenId(TOKEN))?.revokedAtMs, 9);
  assert.equal(await send(LIAR, joinRequest(LIAR, row(STRANGER))), 'REVOKED');
});

test('a node below the feature level is refused, even if the level rises during its admission', async () => {
  const { stateStore, apply, send, joinHandler, clock } = setUp();
  const request = joinRequest(FRIEND, row(STRANGER));
  const propose = async (command: Command) => {
    apply({ type: 'feature-level', level: 11, members: [FRIEND, LIAR] });
    return succeed(apply(command));
  };
  const overtaken = await new JoinHandler({ mesh: { id: MASTER }, stateStore, propose, clock }).handle(
    FRIEND,
    request,
  );
  assert.ok(overtaken.type === 'refused' && overtaken.code === 'OUTDATED');
  assert.match(overtaken.message, /level 10\b.*level 11\b/);
  assert.equal(await send(FRIEND, request), 'OUTDATED');
  assert.equal((await joinHandler.admitInvited(tokenId(TOKEN), row(STRANGER), OLDEST_LEVEL)).ok, false);
  assert.deepEqual(
    [stateStore.member(STRANGER), stateStore.tokens.join(tokenId(TOKEN))?.used],
    [undefined, 0],
  );
  assert.equal(await send(FRIEND, { ...request, featureLevel: 11 }), 'ok');
});

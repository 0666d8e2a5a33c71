import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { test } from 'node:test';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { loadCredential } from '../../../../../node/cluster/mesh/key-file.ts';
import type { MeshAuthenticator, MeshError } from '../../../../../node/cluster/mesh/types.ts';
import { inspectPeer, tokensOnly } from '../../../../../node/cluster/mesh/unauthenticated-requests.ts';
import { purposeOf } from '../../../../../protocols/join/index.ts';
import { isProof } from '../../../../../protocols/proof/signature.ts';
import { joinCredential, joinKey, tokenId } from '../../../../../protocols/proof/token-keys.ts';
import type { JoinRequest } from '../../../../../protocols/schema/messages.ts';
import { newMemberOf } from '../../../../support/builders/entities.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { authenticatorOf, Fleet, hostPort, INSPECTION, type Node, TOKEN } from './fleet.ts';

const WRONG = 'another join token';

function joinRequest({ mesh }: Node): JoinRequest {
  return { type: 'join', member: newMemberOf(mesh.id, { addresses: mesh.addresses() }) };
}

test('a node with the token joins by HOST:PORT and receives the cluster id and members', async () => {
  await using fleet = await Fleet.of(2);
  const member = fleet.at(0);
  const joiner = fleet.at(1);
  const members = fleet.known();
  member.recorder.joining = async () => ({ type: 'admitted', clusterId: 'c', members });
  const joined = await joiner.mesh.join(hostPort(member), joinRequest(joiner));
  assert.deepEqual(joined, {
    ok: true,
    value: { peer: member.mesh.id, response: { type: 'admitted', clusterId: 'c', members }, tokenId: null },
  });
  assert.deepEqual(member.recorder.joins, [{ from: joiner.mesh.id, request: joinRequest(joiner) }]);
  // The recorded proof of the join token can be verified later by a third node.
  const [proof] = member.recorder.proofs;
  const parties = { dialler: joiner.mesh.id, responder: member.mesh.id, ...purposeOf(joinRequest(joiner)) };
  assert.ok(proof && isProof(joinKey(TOKEN), parties, proof));
});

test('a join target can be a host name or a multiaddr with or without a peer id', async () => {
  await using fleet = await Fleet.of(2);
  const member = fleet.at(0);
  const joiner = fleet.at(1);
  const [address = ''] = member.mesh.addresses();
  const port = address.split('/').at(-1);
  for (const target of [`localhost:${port}`, address, `${address}/p2p/${member.mesh.id}`]) {
    const joined = await joiner.mesh.join(target, joinRequest(joiner));
    assert.equal(joined.ok && joined.value.peer, member.mesh.id, target);
  }
});

test('an invitation to join a cluster is delivered and accepted over the join protocol', async () => {
  await using fleet = await Fleet.of(2);
  const worker = fleet.at(0);
  const master = fleet.at(1);
  const member = newMemberOf(worker.mesh.id, { addresses: worker.mesh.addresses() });
  worker.recorder.joining = async () => ({ type: 'accepted', member });
  const invitation = { type: 'invite', clusterId: 'c', members: fleet.known() } as const;
  const joined = await master.mesh.join(hostPort(worker), invitation);
  assert.deepEqual(joined.ok && joined.value.response, { type: 'accepted', member });
  assert.equal(joined.ok && joined.value.tokenId, tokenId(TOKEN));
  assert.deepEqual(worker.recorder.joins, [{ from: master.mesh.id, request: invitation }]);
  assert.deepEqual(worker.recorder.proofs, [null]);
});

test('a node without a token can neither join nor be invited', async () => {
  await using fleet = await Fleet.of(1);
  const member = fleet.at(0);
  const bare = await fleet.add({ door: { ...authenticatorOf(TOKEN), credential: null } });
  const asked = await bare.mesh.join(hostPort(member), joinRequest(bare));
  assert.equal(asked.ok ? '' : asked.error.code, 'NO_TOKEN');
  const invited = await member.mesh.join(hostPort(bare), { type: 'invite', clusterId: 'c', members: [] });
  assert.ok(!invited.ok && invited.error.code === 'NO_TOKEN' && invited.error.peer === bare.mesh.id);
  assert.deepEqual([member.recorder.joins, bare.recorder.joins], [[], []]);
});

for (const code of ['EXPIRED', 'REVOKED', 'USED_UP'] as const) {
  test(`a join with a token that is ${code} gets that code and a remedy, and reaches no handler`, async () => {
    const dead = { key: joinKey(TOKEN), refusal: code };
    await using fleet = await Fleet.of(1, { door: { ...authenticatorOf(TOKEN), known: () => dead } });
    const member = fleet.at(0);
    const late = await fleet.add();
    for (let round = 0; round < 4; round += 1) {
      const joined = await late.mesh.join(hostPort(member), joinRequest(late));
      assert.ok(!joined.ok && joined.error.code === code, JSON.stringify(joined));
      assert.match(joined.error.message, /fsched token create --join/);
    }
    const inspected = await inspectPeer(hostPort(member), joinCredential(TOKEN));
    assert.equal(inspected.ok ? '' : inspected.error.code, code);
    assert.deepEqual(member.recorder.joins, []);
  });
}

test('a wrong token is always refused and reaches no handler', async () => {
  await using fleet = await Fleet.of(1);
  const member = fleet.at(0);
  const guesser = await fleet.add({ token: WRONG });
  for (let round = 0; round < 4; round += 1) {
    const joined = await guesser.mesh.join(hostPort(member), joinRequest(guesser));
    assert.equal(joined.ok ? 'JOINED' : joined.error.code, 'WRONG_TOKEN');
    assert.match(joined.ok ? '' : joined.error.message, /token/);
  }
  assert.deepEqual(member.recorder.joins, []);
});

test('each join with a wrong token is rejected after a longer delay than the previous join', async () => {
  const waits: number[] = [];
  const clock: Clock = {
    ...systemClock,
    after(delayMs, task) {
      const isVerdict = [250, 500, 1000].includes(delayMs);
      if (isVerdict) waits.push(delayMs);
      return systemClock.after(isVerdict ? 0 : delayMs, task);
    },
  };
  await using fleet = await Fleet.of(1, { clock });
  const guesser = await fleet.add({ token: WRONG });
  for (let round = 0; round < 3; round += 1)
    await guesser.mesh.join(hostPort(fleet.at(0)), joinRequest(guesser));
  assert.deepEqual(waits, [250, 500, 1000]);
});

test('the credential lookup for joins accepts join tokens but not node keys', () => {
  const known = { key: joinKey(TOKEN), refusal: null };
  const lookUp = tokensOnly({ credential: null, known: () => known }, 'peer');
  const { id } = joinCredential(TOKEN).bearer;
  assert.equal(lookUp({ type: 'token', id }), known);
  assert.equal(lookUp({ type: 'peer', id }), null);
});

test('a peer with the right token can join even after wrong tokens were sent from its address or with its peer id', async () => {
  await using fleet = await Fleet.of(1);
  const member = fleet.at(0);
  const guesser = await fleet.add({ token: WRONG });
  const guessing = (async () => {
    for (let round = 0; round < 3; round += 1)
      await guesser.mesh.join(hostPort(member), joinRequest(guesser));
  })();
  const other = await fleet.add();
  assert.equal((await other.mesh.join(hostPort(member), joinRequest(other))).ok, true);
  assert.equal((await inspectPeer(hostPort(member), joinCredential(TOKEN))).ok, true);
  await guessing;
  await guesser.mesh.stop();
  const again = await fleet.add({ keyFile: guesser.keyFile });
  assert.equal(again.mesh.id, guesser.mesh.id);
  assert.equal((await again.mesh.join(hostPort(member), joinRequest(again))).ok, true);
});

test('authentication is mutual: a join fails if the responder has a different token', async () => {
  await using fleet = await Fleet.of(1, { token: WRONG });
  const joiner = await fleet.add();
  const joined = await joiner.mesh.join(hostPort(fleet.at(0)), joinRequest(joiner));
  assert.equal(joined.ok ? '' : joined.error.code, 'WRONG_TOKEN');
});

test('dialling this node itself fails with SELF, with or without the peer id', async () => {
  await using fleet = await Fleet.of(1);
  const node = fleet.at(0);
  for (const target of [hostPort(node), `${node.mesh.addresses()[0]}/p2p/${node.mesh.id}`]) {
    const joined = await node.mesh.join(target, joinRequest(node));
    assert.equal(joined.ok ? '' : joined.error.code, 'SELF', target);
  }
});

test('a join fails with UNREACHABLE for a closed port or invalid target, and PROTOCOL for a web server or wrong id', async () => {
  await using fleet = await Fleet.of(2);
  const node = fleet.at(0);
  const other = fleet.at(1);
  const web = createServer((_request, response) => response.end());
  const port = await listenOnFreePort(web);
  await using strangers = await Fleet.of(1);
  const wrongId = strangers.at(0);
  try {
    for (const [target, code] of [
      ['127.0.0.1:1', 'UNREACHABLE'],
      ['not a host', 'UNREACHABLE'],
      [`127.0.0.1:${port}`, 'PROTOCOL'],
      [`${other.mesh.addresses()[0]}/p2p/${wrongId.mesh.id}`, 'PROTOCOL'],
    ] as const) {
      const joined = await node.mesh.join(target, joinRequest(node));
      assert.equal(joined.ok ? '' : joined.error.code, code, `${target}: ${JSON.stringify(joined)}`);
    }
  } finally {
    web.close();
    await wrongId.mesh.stop();
  }
});

test("inspect returns a node's status only to a client with the right token", async () => {
  await using fleet = await Fleet.of(1);
  const node = fleet.at(0);
  assert.deepEqual(await inspectPeer(hostPort(node), joinCredential(TOKEN)), {
    ok: true,
    value: { peer: node.mesh.id, view: INSPECTION },
  });
  const refused = await inspectPeer(hostPort(node), joinCredential(WRONG));
  assert.equal(refused.ok ? '' : refused.error.code, 'WRONG_TOKEN');
});

test('inspect accepts the key of a member or of the node itself, even without a valid token', async () => {
  const door = { credential: null, known: () => null };
  await using fleet = await Fleet.of(2, { door });
  const node = fleet.at(0);
  const other = fleet.at(1);
  const keyOf = async ({ keyFile }: Node) => {
    const credential = await loadCredential(keyFile);
    assert.ok(credential);
    return credential;
  };
  assert.ok((await inspectPeer(hostPort(node), await keyOf(node))).ok);
  const stranger = await inspectPeer(hostPort(node), await keyOf(other));
  assert.ok(
    !stranger.ok && /key of this data directory/.test(stranger.error.message),
    JSON.stringify(stranger),
  );
  await fleet.form();
  const member = await keyOf(other);
  assert.ok((await inspectPeer(hostPort(node), member)).ok);
  // This credential has a member's id, which is public, but the wrong key.
  const liar = { ...member, seed: joinCredential(TOKEN).seed };
  assert.equal((await inspectPeer(hostPort(node), liar)).ok, false);
  // A node key authorizes only inspect. Joining requires a token.
  const credential = member as unknown as MeshAuthenticator['credential'];
  const asking = await fleet.add({ door: { ...door, credential } });
  const joined = await asking.mesh.join(hostPort(node), joinRequest(asking));
  assert.equal(joined.ok ? 'JOINED' : joined.error.code, 'WRONG_TOKEN');
  assert.deepEqual(node.recorder.joins, []);
  assert.equal(await loadCredential(`${node.keyFile}-none`), null);
});

test('starting the mesh on an address that is in use gives an error with a remedy', async () => {
  await using fleet = await Fleet.of(1);
  const [listen = ''] = fleet.at(0).mesh.addresses();
  await assert.rejects(fleet.add({ listen: [listen] }), (error: MeshError) => {
    assert.equal(error.code, 'LISTEN');
    assert.match(error.message, /choose another/);
    return true;
  });
});

import assert from 'node:assert/strict';
import { access, cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { inspectPeer } from '../../../node/cluster/mesh/unauthenticated-requests.ts';
import { joinCredential, tokenId } from '../../../protocols/proof/token-keys.ts';
import type { JoinToken } from '../../../protocols/schema/token.ts';
import { joinTokenOf } from '../../support/builders/entities.ts';
import { DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { asEntry, format1, peerIdIn, writeDataDirectory } from '../../support/data-directory.ts';
import { eventually } from '../../support/eventually.ts';
import { ownPort } from '../../support/own-port.ts';

const FOUNDING = 'the founding token of a cluster';

/** Starts a one-node cluster whose log has these join tokens, and writes a token file for each token. */
async function clusterWith<T extends string>(tokens: Readonly<Record<T, Partial<JoinToken>>>) {
  const cluster = await TestCluster.create();
  const dataDir = cluster.nextDataDir;
  const id = await peerIdIn(dataDir);
  const names = Object.keys(tokens) as T[];
  const textOf = (name: T): string => `the join token that is for ${name}`;
  await writeDataDirectory(dataDir, {
    founder: true,
    peers: [],
    configuration: { voters: [id], learners: [] },
    commands: [
      asEntry({ type: 'join-token-put', token: joinTokenOf(FOUNDING), replaces: null }),
      ...names.map((name) => {
        const token = joinTokenOf(textOf(name), { name, ...tokens[name] });
        return asEntry({ type: 'join-token-put', token, replaces: null });
      }),
    ],
    tokenFile: FOUNDING,
  });
  const files = {} as Record<T, string>;
  for (const name of names) {
    files[name] = join(dataDir, `token-${name}`);
    await writeFile(files[name], `${textOf(name)}\n`, { mode: 0o600 });
  }
  await cluster.add();
  const joining = (name: T, through = cluster.first) =>
    cluster.add(['--join', through.meshTarget, '--token-file', files[name]]);
  return { cluster, files, joining, textOf };
}

/** Returns the error message of a node startup that must fail. */
const refusal = (start: Promise<unknown>): Promise<string> =>
  start.then(
    () => assert.fail('it started'),
    (error: Error) => error.message,
  );

test('a single-use token admits only one of two nodes that join concurrently through different members', async () => {
  const { cluster, joining } = await clusterWith({ friends: {}, one: { uses: 1 }, late: { expiresAtMs: 2 } });
  await using _ = cluster;
  const second = await joining('friends');
  const tries = await Promise.allSettled([joining('one', cluster.first), joining('one', second)]);
  const refused = tries.filter((each) => each.status === 'rejected');
  assert.equal(refused.length, 1, JSON.stringify(tries));
  assert.match(String(refused[0]?.reason), /limit of uses/);
  const { members } = (await cluster.first.get('/cluster')).json;
  assert.equal(members.length, 3);
  // A follower enforces the limits too.
  assert.match(await refusal(joining('one', second)), /limit of uses/);
  assert.match(await refusal(joining('late', second)), /token has expired/);
});

test('a member that joins with a worker token never votes', async () => {
  const { cluster, joining } = await clusterWith({ friends: {}, workers: { role: 'worker' } });
  await using _ = cluster;
  const worker = await joining('workers');
  await joining('friends');
  const roles = async (): Promise<string[]> =>
    (await cluster.first.get('/cluster')).json.members.map((row: { role: string }) => row.role).sort();
  await eventually(
    'a worker and a learner beside the master',
    async () => (await roles()).join() === 'learner,master,worker',
  );
  await joining('friends');
  await eventually('three voters of four members', async () => {
    const { voters } = (await cluster.first.get('/cluster')).json;
    return voters.length === 3 && !voters.includes(worker.peer);
  });
  assert.deepEqual(await roles(), ['master', 'voter', 'voter', 'worker']);
});

test('a removed member cannot rejoin by invitation, with its old data or with an old token', async () => {
  const { cluster, files, joining, textOf } = await clusterWith({ one: { uses: 1 }, spare: {} });
  await using _ = cluster;
  const { first } = cluster;
  const leaver = await joining('one');
  // A node learns of its removal from the Raft log, so wait until every node receives the log before removing one.
  await cluster.untilStatesAreEqual();
  const removed = await first.request(`/cluster/workers/${leaver.peer}`, { method: 'DELETE' });
  assert.equal(removed.status, 200, JSON.stringify(removed.json));
  await eventually(
    'the node to learn of its removal',
    async () => (await leaver.get('/healthz')).json.status === 'removed',
  );
  const invited = await first.post('/cluster/worker/add', { host: leaver.meshTarget });
  assert.notEqual(invited.status, 200, 'invited while it is running');
  await leaver.kill('SIGKILL');

  const again = ['--join', first.meshTarget, '--token-file', files.one];
  assert.match(await refusal(leaver.start(again)), /was removed from its cluster/, 'with its data');
  for (const name of ['log', 'log.mark']) await rm(join(leaver.dataDir, name), { recursive: true });
  assert.match(await refusal(leaver.start(again)), /token was revoked/, 'with its key alone');
  const spare = ['--join', first.meshTarget, '--token-file', files.spare];
  assert.match(
    await refusal(leaver.start(spare)),
    /was removed from the cluster.*token create --join/,
    'with its key and a token that predates the removal',
  );
  const other = new DaemonProcess('other', join(leaver.dataDir, '..', 'other'), cluster.flags);
  assert.match(await refusal(other.start(again)), /join token was revoked/, 'under another peer id');
  const seen = await inspectPeer(first.meshTarget, joinCredential(textOf('one')));
  assert.ok(!seen.ok && seen.error.code === 'REVOKED', 'its token cannot inspect the cluster either');
  assert.equal((await first.get('/cluster')).json.members.length, 1);
});

test('members keep working after their join token is revoked, and health warns of a leftover copy', async () => {
  await using cluster = await TestCluster.of(1);
  const { first } = cluster;
  const copy = join(first.dataDir, '..', 'copy-of-the-token');
  await cp(first.tokenFile, copy);
  const second = await cluster.add(['--join', first.meshTarget, '--token-file', copy]);
  const third = await cluster.join();
  await cluster.untilVoters(3);
  const token = tokenId((await readFile(copy, 'utf8')).trim());
  assert.equal((await first.request(`/cluster/workers/${third.peer}`, { method: 'DELETE' })).status, 200);
  await eventually('no revoked token in the data directory of the founder', async () =>
    access(first.tokenFile).then(
      () => false,
      () => true,
    ),
  );
  const reasons = async (): Promise<string> =>
    (await first.get('/cluster')).json.health.reasons
      .filter((reason: string) => reason.includes(token))
      .join();
  await eventually('health to name the member that holds the token', async () =>
    new RegExp(`${second.name} .*holds join token ${token}, which was revoked`).test(await reasons()),
  );
  await rm(copy, { force: true });
  await eventually('the health warning to clear', async () => (await reasons()) === '');

  await second.kill('SIGKILL');
  await second.start();
  await eventually('the member to rejoin without its token file', async () =>
    (await second.get('/cluster')).json.members?.some(
      (row: { id: string; alive: boolean }) => row.id === second.peer && row.alive,
    ),
  );
  assert.ok((await second.inspect()).tables.fingerprint);
});

test("the cluster's first join token expires, which affects only nodes that have yet to join", async () => {
  await using cluster = await TestCluster.create();
  const first = await cluster.add(['--founding-token-ttl', '1s']);
  await eventually('the token to expire', async () => {
    const late = await cluster.join().then(() => 'joined', String);
    return /the join token has expired; create a new one on a member/.test(late);
  });
  await first.kill('SIGTERM');
  await first.start();
  assert.ok((await first.inspect()).tables.fingerprint);
  const health = (await first.get('/cluster')).json.health.reasons.join();
  assert.doesNotMatch(health, /token/);
});

test('a cluster that predates replicated join tokens keeps its members, and its token still works', async () => {
  await using cluster = await TestCluster.create();
  const a = join(cluster.nextDataDir, '..', 'node-1');
  const b = join(cluster.nextDataDir, '..', 'node-2');
  const idA = await peerIdIn(a);
  const idB = await peerIdIn(b);
  const address = `/ip4/127.0.0.1/tcp/${await ownPort()}`;
  const row = (id: string, name: string, at: string) =>
    format1({ type: 'member-put', member: { id, name, addresses: [at], joinedAtMs: 3 } });
  const left = {
    configuration: { voters: [idA], learners: [idB] },
    commands: [row(idA, 'node-1', address), row(idB, 'node-2', '/ip4/127.0.0.1/tcp/1')],
    tokenFile: FOUNDING,
  };
  await writeDataDirectory(a, { ...left, founder: true, peers: [] });
  await writeDataDirectory(b, { ...left, founder: false, peers: [{ id: idA, addresses: [address] }] });
  const first = await cluster.add(['--listen', address]);
  const second = await cluster.add();
  assert.deepEqual([first.peer, second.peer], [idA, idB]);
  await eventually('both up', async () => {
    const { members } = (await second.get('/cluster')).json;
    return members?.length === 2 && members.every((row: { alive: boolean }) => row.alive);
  });
  await cluster.add(['--join', second.meshTarget, '--token-file', second.tokenFile]);
  await cluster.untilVoters(3);
  await cluster.untilStatesAreEqual();
  assert.equal(
    await readFile(first.tokenFile, 'utf8'),
    `${FOUNDING}\n`,
    'the token file stays until the token is revoked',
  );
});

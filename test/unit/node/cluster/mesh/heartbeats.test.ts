import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silenceMs } from '../../../../../node/cluster/membership/pace.ts';
import { GossipGuard } from '../../../../../node/cluster/mesh/gossip-guard.ts';
import { Heartbeats } from '../../../../../node/cluster/mesh/heartbeats.ts';
import { HEARTBEAT_MS } from '../../../../../protocols/link/index.ts';
import { Heartbeat } from '../../../../../protocols/schema/capacity.ts';
import { encode } from '../../../../../protocols/wire/codec.ts';
import { noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const NODE_A = peerId('a');
const NODE_B = peerId('b');
const NODE_C = peerId('c');
const IDS = [NODE_A, NODE_B, NODE_C];
const digestOf = (master: string) => ({
  term: 1,
  master,
  commitIndex: 1,
  versions: { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 },
  queued: 0,
  running: 0,
});

function setUp(ids = IDS) {
  const clock = new FakeClock();
  const errors: unknown[] = [];
  const common = { clock, logger: { ...silentLogger, error: (fields: object) => void errors.push(fields) } };
  const cut = new Set<string>();
  const received: string[] = [];
  const nodes = new Map<string, Heartbeats>();
  for (const self of ids) {
    const note = (what: string) => received.push(`${self} has ${what}`) > 0;
    const heartbeats = new Heartbeats({
      ...common,
      table: { members: () => ids.filter((id) => id !== self).map((id) => ({ id })) },
      guard: new GossipGuard({ ...common, authors: () => ids.length - 1, onMute: () => {} }),
      handlers: { onCapacity: ({ node }) => note(node), onDigest: ({ master }) => note(`digest ${master}`) },
      links: {
        send(to, _kind, bytes) {
          if (!cut.has(`${self} ${to}`)) nodes.get(to)?.receive(self, bytes);
          return true;
        },
      },
    });
    nodes.set(self, heartbeats);
  }
  const statusOf = (node: string) => ({
    notice: noticeOf(node),
    ...(node === NODE_A && { digest: digestOf(node) }),
  });
  /** Lets a second pass, and returns the nodes that have to gossip. */
  const tick = () => {
    clock.advance(HEARTBEAT_MS);
    return ids.filter((id) => !nodes.get(id)?.send(() => statusOf(id)));
  };
  return { cut, received, errors, tick, a: nodes.get(NODE_A) ?? assert.fail(), statusOf };
}

function settled() {
  const cluster = setUp();
  cluster.tick();
  cluster.tick();
  cluster.received.length = 0;
  return cluster;
}

test('nodes gossip until all links are known to work, and then each gets every status once', () => {
  assert.deepEqual(setUp().tick(), IDS);
  const { tick, received } = settled();
  assert.deepEqual(tick(), []);
  const notices = IDS.flatMap((to) => IDS.filter((of) => of !== to).map((of) => `${to} has ${of}`));
  const digests = [NODE_B, NODE_C].map((to) => `${to} has digest ${NODE_A}`);
  assert.deepEqual(received.toSorted(), [...notices, ...digests].toSorted());
});

test('after a fault in one direction, the sender gossips before it counts as unresponsive, until the repair', () => {
  for (const from of IDS)
    for (const to of IDS.filter((id) => id !== from)) {
      const { cut, tick } = settled();
      cut.add(`${from} ${to}`);
      for (let ms = 2 * HEARTBEAT_MS; ms < silenceMs(IDS.length) - HEARTBEAT_MS; ms += HEARTBEAT_MS) tick();
      for (let second = 0; second < 5; second++) assert.ok(tick().includes(from), `${from} to ${to}`);
      cut.clear();
      tick();
      tick();
      assert.deepEqual(tick(), []);
    }
});

test('a heartbeat without the status keeps the others from gossiping', () => {
  const { a, tick, received } = settled();
  assert.equal(a.send(null), false);
  assert.deepEqual(received, []);
  assert.deepEqual(tick(), []);
});

test('a single node has nothing to gossip, unless that is due', () => {
  const { a, tick } = setUp([NODE_A]);
  assert.deepEqual(tick(), []);
  assert.equal(a.send(null), false);
});

test("a member cannot send another node's status", () => {
  const { a, received } = settled();
  a.receive(NODE_B, encode(Heartbeat, { receivesAll: true, notice: noticeOf(NODE_C) }));
  a.receive(NODE_B, encode(Heartbeat, { receivesAll: true, digest: digestOf(NODE_C) }));
  assert.deepEqual(received, []);
});

test('heartbeats have the rate limit of gossip, which the sender keeps to', () => {
  const { a, received, statusOf } = settled();
  const bytes = encode(Heartbeat, { receivesAll: true, notice: noticeOf(NODE_B) });
  for (let count = 0; count < 1000; count++) a.receive(NODE_B, bytes);
  assert.equal(received.splice(0).length, 129);
  const sent = Array.from({ length: 1000 }, () => a.send(() => statusOf(NODE_A))).filter(Boolean);
  assert.equal(sent.length, 64);
});

test('a status that cannot be encoded is logged, and the others still get heartbeats', () => {
  const { a, statusOf, received, errors, tick } = settled();
  const broken = () => ({ notice: { ...statusOf(NODE_A).notice, load1: Number.NaN } });
  assert.equal(a.send(broken), false);
  assert.equal(errors.length, 1);
  assert.deepEqual(received, []);
  assert.deepEqual(tick(), []);
});

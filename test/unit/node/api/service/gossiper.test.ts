import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Gossiper, type GossiperDependencies } from '../../../../../node/api/service/status/gossiper.ts';
import { Signal } from '../../../../../node/base/lib/signal.ts';
import { silenceMs, spacingMs } from '../../../../../node/cluster/membership/pace.ts';
import type { NodeStatus } from '../../../../../node/cluster/mesh/types.ts';
import { HEARTBEAT_MS } from '../../../../../protocols/link/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a node counts as unresponsive only after three lost capacity reports, for any cluster size', () => {
  for (const members of [1, 3, 100, 1_000, 4_096]) {
    const spacing = Math.max(HEARTBEAT_MS, spacingMs(members));
    assert.ok(silenceMs(members) > 3 * spacing);
    assert.ok(3 * spacing <= 60_000, 'over a connection that lives something comes each minute');
  }
  assert.equal(silenceMs(3), 5_000);
});

function setUp(members: number, links = { work: false }) {
  const clock = new FakeClock();
  const startMs = clock.monotonicMs();
  const told: number[] = [];
  const digests: number[] = [];
  const heartbeats: (number | null)[] = [];
  const changed = new Signal();
  const gossiper = new Gossiper({
    clock,
    changed,
    members: () => members,
    statusCache: { receive: () => undefined },
    self: { capacity: () => ({}), digest: () => ({}) },
    mesh: {
      publishCapacity: () => told.push(clock.monotonicMs() - startMs),
      sendHeartbeat(readStatus: (() => NodeStatus) | null) {
        const status = links.work ? readStatus?.() : undefined;
        heartbeats.push(status?.digest ? status.notice.sequence : null);
        return status !== undefined;
      },
      publishDigest: () => digests.push(clock.monotonicMs() - startMs),
    },
  } as unknown as GossiperDependencies);
  gossiper.start();
  return { clock, changed, gossiper, told, digests, heartbeats };
}

test('1,000 members gossip at most 100 capacity reports per second, and the master one digest per second', () => {
  const { clock, changed, gossiper, told, digests } = setUp(1_000);
  for (let ms = 0; ms < 30_000; ms += 100) {
    changed.raise();
    clock.advance(100);
  }
  assert.deepEqual(told, [0, 10_000, 20_000, 30_000]);
  assert.equal(new Set(digests).size, 31);
  gossiper.stop();
});

test('a node gossips soon after a change, at most four times a second, and once a second when idle', () => {
  const { clock, changed, gossiper, told } = setUp(3);
  clock.advance(500);
  changed.raise();
  changed.raise();
  clock.advance(499);
  assert.deepEqual(told.splice(0), [0, 550]);
  clock.advance(1_001);
  assert.deepEqual(told.splice(0), [1000, 2000]);
  for (let ms = 0; ms < 1_000; ms += 10) {
    changed.raise();
    clock.advance(10);
  }
  assert.ok(told.length >= 4 && told.length <= 5, JSON.stringify(told));
  gossiper.stop();
});

test('an idle minute has three gossip messages, and a new status in a heartbeat in every other second', () => {
  const { clock, gossiper, told, digests, heartbeats } = setUp(3, { work: true });
  clock.advance(60_000);
  assert.deepEqual(told, [0, 20_000, 40_000, 60_000]);
  assert.deepEqual(digests, told);
  assert.equal(heartbeats.length, 60);
  assert.equal(new Set(heartbeats.filter((sequence) => sequence !== null)).size, 57);
  gossiper.stop();
});

test('a change is gossiped at once, and so is each status while a link does not work', () => {
  const links = { work: true };
  const { clock, changed, gossiper, told } = setUp(3, links);
  clock.advance(2500);
  changed.raise();
  clock.advance(1000);
  links.work = false;
  clock.advance(2000);
  assert.deepEqual(told, [0, 2550, 4000, 5000]);
  gossiper.stop();
});

test('a large cluster gets no heartbeat', () => {
  for (const [members, expected] of [
    [32, 2],
    [33, 0],
  ] as const) {
    const { clock, gossiper, heartbeats } = setUp(members, { work: true });
    clock.advance(2000);
    assert.equal(heartbeats.length, expected, `${members} members`);
    gossiper.stop();
  }
});

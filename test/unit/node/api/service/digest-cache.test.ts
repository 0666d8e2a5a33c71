import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DigestCache } from '../../../../../node/api/service/status/digest-cache.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const [MASTER, OTHER] = ['master', 'other'].map(peerId) as [string, string];
const versions = { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 };
const digestOf = (commitIndex: number, term = 2, master = MASTER) => ({
  term,
  master,
  commitIndex,
  versions,
  queued: 0,
  running: 0,
});

function setUp() {
  const clock = new FakeClock();
  const status = { leader: MASTER as string | null, term: 2, appliedIndex: 5 };
  return { clock, status, statusCache: new DigestCache({ status: () => status, clock }) };
}

test('a replayed cluster digest is ignored, so a lagging node still knows that it lags', () => {
  const { statusCache } = setUp();
  assert.ok(statusCache.receive(digestOf(5)));
  assert.ok(statusCache.isCaughtUp());
  assert.ok(statusCache.receive(digestOf(9)));
  assert.equal(statusCache.receive(digestOf(5)), false);
  assert.deepEqual([statusCache.newest?.commitIndex, statusCache.isCaughtUp()], [9, false]);
});

test('only digests from the known leader of the current term are accepted', () => {
  const { statusCache, status } = setUp();
  for (const other of [digestOf(9, 1), digestOf(9, 3), digestOf(9, 2, OTHER)])
    assert.equal(statusCache.receive(other), false);
  assert.equal(statusCache.newest, null);
  assert.ok(statusCache.receive(digestOf(5)));
  status.term = 3;
  status.leader = OTHER;
  assert.equal(statusCache.isCaughtUp(), false);
  assert.ok(statusCache.receive(digestOf(4, 3, OTHER)), 'another term begins anew');
  status.leader = null;
  assert.equal(statusCache.receive(digestOf(7, 3, OTHER)), false);
});

test("an unchanged digest is accepted at most at the master's heartbeat rate", () => {
  const { statusCache, clock } = setUp();
  assert.ok(statusCache.receive(digestOf(5)));
  assert.equal(statusCache.receive(digestOf(5)), false);
  clock.advance(1000);
  assert.ok(statusCache.receive(digestOf(5)));
});

test("a node's staleness is measured from the last time it was known to be caught up", () => {
  const { clock, status, statusCache } = setUp();
  assert.equal(statusCache.staleMs(), null);
  statusCache.receive(digestOf(5));
  clock.advance(1_000);
  assert.equal(statusCache.staleMs(), 1_000);
  statusCache.receive(digestOf(9));
  clock.advance(1_000);
  assert.equal(statusCache.staleMs(), 2_000, 'four entries are on their way');
  status.appliedIndex = 9;
  assert.equal(statusCache.staleMs(), 1_000);
  status.leader = null;
  clock.advance(60_000);
  assert.equal(statusCache.staleMs(), 61_000);
});

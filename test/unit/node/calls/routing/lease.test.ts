import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  EXCLUSIVE_MS,
  Lease,
  type LeaseOptions,
  OUTAGE_MS,
  RESTART_MS,
} from '../../../../../node/calls/routing/lease.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const YEAR_MS = 365 * 86_400_000;
const ALL = ['calls', 'tokens', 'exclusive'] as const;

function setUp(changes: Partial<LeaseOptions> = {}) {
  const clock = new FakeClock();
  const world = { hasMaster: false, isCurrent: false, isWhole: true, isRemoved: false };
  const lease = new Lease(
    { serveStaleFor: null, trustTokensFor: 10_000, ...changes },
    {
      clock,
      leader: () => (world.hasMaster ? 'master' : null),
      staleMs: () => (world.isCurrent ? 0 : null),
      isStoredStateWhole: () => world.isWhole,
      isRemoved: () => world.isRemoved,
    },
  );
  /** Returns the leases that hold after this much more time. */
  const after = (ms: number) => {
    lease.review();
    clock.advance(ms);
    lease.review();
    return ALL.filter((kind) => lease.refusal(kind) === null);
  };
  const meetMaster = () => {
    world.hasMaster = world.isCurrent = true;
    lease.review();
    world.hasMaster = world.isCurrent = false;
  };
  return { lease, world, after, meetMaster };
}

test('each lease ends at its own limit, and a master renews them all', () => {
  const { lease, after, meetMaster } = setUp();
  meetMaster();
  assert.deepEqual([after(9_999), lease.remainingMs('tokens')], [ALL, 1]);
  assert.deepEqual(after(1), ['calls', 'exclusive']);
  assert.deepEqual(after(EXCLUSIVE_MS - 10_001), ['calls', 'exclusive']);
  assert.deepEqual([after(1), after(YEAR_MS), lease.remainingMs('tokens')], [['calls'], ['calls'], 0]);
  meetMaster();
  assert.deepEqual(after(0), ALL);
});

test('the limit for all calls caps the others, and a long limit for tokens does not extend exclusive work', () => {
  const short = setUp({ serveStaleFor: 5_000 });
  short.meetMaster();
  assert.deepEqual([short.after(4_999), short.after(1)], [ALL, []]);
  const long = setUp({ trustTokensFor: null });
  long.meetMaster();
  assert.deepEqual(long.after(EXCLUSIVE_MS), ['calls', 'tokens']);
});

test('a restarted node first looks for a master, and then has only the leases without a limit', () => {
  const { after } = setUp({ trustTokensFor: YEAR_MS });
  assert.deepEqual([after(RESTART_MS - 1), after(1)], [[], ['calls']]);
  assert.deepEqual(setUp({ serveStaleFor: YEAR_MS }).after(RESTART_MS), []);
});

test('a restarted node asks for the quorum only once it has looked for a master', () => {
  const { lease, after } = setUp({ serveStaleFor: YEAR_MS });
  after(RESTART_MS - 1);
  assert.match(lease.refusal('calls')?.message ?? '', /retry in a few seconds$/);
  after(1);
  assert.match(lease.refusal('calls')?.message ?? '', /restore the quorum$/);
});

test('a restarted node uses no stored state that lacks changes, or that a master is updating', () => {
  const lacking = setUp();
  lacking.world.isWhole = false;
  const updating = setUp();
  updating.world.hasMaster = true;
  assert.deepEqual([lacking.after(RESTART_MS), updating.after(RESTART_MS)], [[], []]);
});

test('a node that serves from its stored state goes on while it catches up', () => {
  const { world, after } = setUp();
  after(RESTART_MS);
  Object.assign(world, { hasMaster: true, isWhole: false });
  assert.deepEqual(after(1_000), ['calls']);
});

test('a removed node has no lease', () => {
  const { lease, world, after, meetMaster } = setUp();
  meetMaster();
  world.isRemoved = true;
  assert.deepEqual([after(0), lease.remainingMs('calls')], [[], 0]);
});

test('a short election is no outage, and an outage ends as soon as a master is known', () => {
  const { lease, after, meetMaster } = setUp();
  const isOutageAfter = (ms: number) => {
    after(ms);
    return lease.isOutage;
  };
  assert.deepEqual([isOutageAfter(OUTAGE_MS - 1), isOutageAfter(1)], [false, true]);
  meetMaster();
  assert.deepEqual([lease.isOutage, isOutageAfter(OUTAGE_MS - 1)], [false, false]);
});

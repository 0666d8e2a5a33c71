import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../node/base/lib/pause.ts';
import { STOP_HANDOVER_MS } from '../../../../node/calls/routing/policy.ts';
import { emptyStatus } from '../../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../../node/cluster/membership/node-status-cache.ts';
import { GracefulShutdown } from '../../../../node/daemon/shutdown.ts';
import type { Fence } from '../../../../protocols/schema/attempt.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { noticeOf } from '../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { stateWithTask } from '../cluster/state/fixtures.ts';

const HELD = { runId: 'r', attempt: 1, term: 1, domain: 0, ways: 1, phase: 'running' } as const;
const { domain: _, ways: __, phase: ___, ...FENCE } = HELD;

/** A leader with `runs` active runs. `did` records its actions in order. */
function setUp(runs: number, ofVoter: Parameters<typeof noticeOf>[1] = {}, drainTimeout = 30_000) {
  const clock = new FakeClock();
  const statusCache = new NodeStatusCache({
    clock,
    logger: silentLogger,
    commitIndex: () => 9,
    stallLimitMs: 0,
  });
  statusCache.receive(noticeOf('b', ofVoter));
  const did: string[] = [];
  const held = Array.from({ length: runs }, () => HELD);
  const idle = Promise.withResolvers<void>();
  if (runs === 0) idle.resolve();
  let leads = true;
  const progress = new Map([['b', { matchIndex: 1, nextIndex: 2, active: true, caughtUp: true }]]);
  const shutdown = new GracefulShutdown(
    { drainTimeout },
    {
      consensus: {
        status: () => ({
          ...emptyStatus('a'),
          role: leads ? 'leader' : 'follower',
          configuration: { voters: ['a', 'b', 'c'], learners: [] },
          progress,
        }),
        transfer: async (to = '') => {
          did.push(`hands over to ${to}`);
          leads = false;
          return succeed({ leader: to, term: 2 });
        },
      },
      attempts: {
        leave: () => did.push('takes nothing new'),
        held: () => held,
        idle: () => idle.promise,
        giveBack: async () => {
          idle.resolve();
          await settled();
          return held.splice(0).map(() => FENCE);
        },
      },
      announce: () => did.push('says so'),
      deliverGivenBack: async ({ runId }: Fence) => {
        await pause(clock, 100);
        did.push(`gives back ${runId}`);
      },
      stateStore: stateWithTask().stateStore,
      statusCache,
      clock,
      logger: silentLogger,
    },
  );
  const force = new AbortController();
  const said = shutdown.drain(force.signal).then(() => did.push('is gone'));
  const end = (): void => {
    held.length = 0;
    idle.resolve();
  };
  return { clock, did, said, end, force, shutdown, elect: () => (leads = true) };
}

const FIRST = ['takes nothing new', 'says so', 'hands over to b'];

test('on shutdown, a leader without runs transfers leadership and stops immediately', async () => {
  const { did, said, shutdown } = setUp(0);
  await said;
  assert.deepEqual(did, [...FIRST, 'is gone']);
  assert.match(shutdown.healthWarning ?? '', /being stopped/);
});

test('a stopping node waits for its runs, and transfers leadership again if it is re-elected', async () => {
  const { clock, did, said, end, elect } = setUp(1);
  await clock.pass(20_000);
  assert.deepEqual(did, FIRST);
  elect();
  end();
  await said;
  assert.deepEqual(did, [...FIRST, 'hands over to b', 'is gone']);
});

for (const why of ['time is over', 'the wait is aborted']) {
  test(`a stopping node returns its runs to the master when ${why}`, async () => {
    const { clock, did, said, force } = setUp(2);
    await settled();
    if (why === 'time is over') await clock.pass(30_000);
    else force.abort();
    await clock.pass(1_000);
    await said;
    assert.deepEqual(did, [...FIRST, 'gives back r', 'gives back r', 'is gone']);
  });
}

test('a stopping leader hands over to a voter that takes no runs, but not to a stalled one', async () => {
  const nodes = [setUp(0, { takesRuns: false }), setUp(0, { logProgress: { index: 8, chunks: 0 } })];
  await Promise.all(nodes.map(({ said }) => said));
  assert.deepEqual(
    nodes.map(({ did }) => did.includes('hands over to b')),
    [true, false],
  );
});

test('a stopping node waits briefly for its functions to move, and then for the whole drain timeout', async () => {
  const { clock, did, shutdown } = setUp(0);
  shutdown.beforeDrains((signal) => pause(clock, 600_000, signal));
  shutdown.onDrain((signal) => {
    did.push('takes no calls');
    return pause(clock, 600_000, signal);
  });
  await settled();
  await clock.pass(STOP_HANDOVER_MS - 1);
  assert.deepEqual(did, FIRST);
  await clock.pass(30_000);
  assert.deepEqual(did, [...FIRST, 'takes no calls']);
  await clock.pass(100);
  assert.equal(did.at(-1), 'is gone');
});

test('a short drain timeout also shortens the wait for the moves', async () => {
  const { clock, did, shutdown } = setUp(0, {}, 1000);
  shutdown.beforeDrains((signal) => pause(clock, 600_000, signal));
  await settled();
  await clock.pass(1100);
  assert.equal(did.at(-1), 'is gone');
});

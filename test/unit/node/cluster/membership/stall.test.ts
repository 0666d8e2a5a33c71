import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { STALL_MS, stallLimitMs } from '../../../../../node/cluster/membership/stall.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import { noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const NODE = peerId('node');
const LIMIT = STALL_MS / 1000;
const at = (index: number, chunks = 0) => ({ logProgress: { index, chunks } });

function setUp(electionTimeoutMs = 1000) {
  const clock = new FakeClock();
  const log: { commitIndex: number | null } = { commitIndex: 100 };
  const cache = new NodeStatusCache({
    commitIndex: () => log.commitIndex,
    stallLimitMs: stallLimitMs(electionTimeoutMs),
    clock,
    logger: silentLogger,
  });
  let sequence = 0;
  /** Reports once a second, and returns whether the node is stalled afterwards. */
  const report = (times: number, changes: Partial<CapacityNotice>) => {
    for (let left = times; left > 0; left -= 1) {
      clock.advance(1000);
      assert.ok(cache.receive(noticeOf(NODE, { ...changes, sequence: ++sequence })));
    }
    return cache.get(NODE)?.isStalled;
  };
  return { clock, log, report };
}

test('a node that stands still behind the commit index is stalled until it progresses', () => {
  const { report } = setUp();
  assert.deepEqual([report(LIMIT, at(98)), report(1, at(98)), report(1, at(99))], [false, true, false]);
});

test('a node that is slow, or installs a snapshot, is not stalled', () => {
  const { report } = setUp();
  for (const progress of [at(1), at(2), at(2, 1), at(2, 2), at(0, 3)])
    assert.equal(report(LIMIT, progress), false);
});

test('time without commits does not count, whether the cluster is idle or all disks are slow', () => {
  const { report, log } = setUp();
  assert.equal(report(3 * LIMIT, at(100)), false);
  log.commitIndex = 101;
  assert.deepEqual([report(LIMIT, at(100)), report(1, at(100))], [false, true]);
});

test('time without a master neither starts nor ends a stall', () => {
  const { report, log } = setUp();
  report(LIMIT, at(1));
  log.commitIndex = null;
  assert.equal(report(3 * LIMIT, at(1)), false);
  log.commitIndex = 100;
  assert.equal(report(1, at(1)), true);
  log.commitIndex = null;
  assert.deepEqual([report(1, at(1)), report(1, at(2))], [true, false]);
});

test('a node of an older release is never stalled', () => {
  assert.equal(setUp().report(3 * LIMIT, {}), false);
});

test('a pause between reports is no stall, and a restart ends one', () => {
  const { report, clock } = setUp();
  report(1, at(1));
  clock.advance(10 * STALL_MS);
  assert.deepEqual([report(2, at(1)), report(LIMIT, at(1))], [false, true]);
  assert.equal(report(1, { ...at(1), startedAtMs: noticeOf(NODE).startedAtMs + 1 }), false);
});

test('a long election timeout allows for slower disks', () => {
  const { report } = setUp(STALL_MS);
  assert.deepEqual([report(2 * LIMIT, at(1)), report(1, at(1))], [false, true]);
});

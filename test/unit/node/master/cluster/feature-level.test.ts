import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { LevelGuard } from '../../../../../node/cluster/membership/level-guard.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { decodeRows } from '../../../../../node/cluster/state/snapshot.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { LevelRaiser, requireFeature } from '../../../../../node/master/cluster/feature-level.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { BASE_LEVEL, OLDEST_LEVEL, SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { restoredFrom, stateWithTask } from '../../cluster/state/fixtures.ts';

function setUp(...names: string[]) {
  const { stateStore, apply } = stateWithTask({}, BASE_LEVEL);
  const clock = new FakeClock();
  const statusCache = new NodeStatusCache({ clock, logger });
  for (const name of names) apply({ type: 'member-put', member: memberOf(peerId(name), { name }) });
  const proposed: Command[] = [];
  const propose = async (command: Command) => {
    proposed.push(command);
    return succeed(apply(command));
  };
  const raiser = new LevelRaiser({
    self: peerId('a'),
    voters: () => names.map(peerId),
    stateStore,
    statusCache,
    propose,
    clock,
    logger,
  });
  let sequence = 0;
  const receive = (name: string, featureLevel?: number) =>
    statusCache.receive(
      noticeOf(peerId(name), { sequence: ++sequence, ...(featureLevel && { featureLevel }) }),
    );
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await setImmediate();
  };
  const raise = (level: number, checked = names) =>
    apply({ type: 'feature-level', level, members: checked.map(peerId) });
  return { stateStore, statusCache, raiser, proposed, receive, pass, raise };
}

const copy = (from: StateStore, to: StateStore) => restoredFrom(from.snapshot(), to);

test('a founding node proposes its own feature level without waiting for gossip', () => {
  const { raiser, stateStore } = setUp();
  raiser.start();
  assert.equal(stateStore.featureLevel, SUPPORTED_LEVEL);
});

test('the feature level rises only when every member has recently advertised it', async () => {
  const { raiser, stateStore, proposed, receive, pass, raise } = setUp('a', 'b', 'c');
  raise(10);
  raiser.start();
  receive('b', 11);
  await pass(1_000);
  assert.equal(proposed.length, 0, 'c is unknown');
  receive('c', 10);
  await pass(60_000);
  assert.equal(proposed.length, 0, 'c is at level 10');
  receive('c', 12);
  await pass(1_000);
  assert.equal(proposed.length, 0, 'b is unresponsive');
  receive('b', 11);
  await pass(1_000);
  await pass(1_000);
  assert.deepEqual([stateStore.featureLevel, proposed.length], [11, 1]);
});

test('a quorum of upgraded voters raises an old cluster to the oldest level, and a lone one raises nothing', async () => {
  const { raiser, stateStore, receive, pass, raise } = setUp('a', 'b', 'c', 'd');
  raise(3);
  raiser.start();
  for (const name of ['b', 'c', 'd']) receive(name, OLDEST_LEVEL - 1);
  await pass(1_000);
  assert.equal(stateStore.featureLevel, 3, 'the old voters have elected it');
  receive('b', SUPPORTED_LEVEL);
  await pass(1_000);
  assert.equal(stateStore.featureLevel, 3, 'half of the voters are no quorum');
  receive('c', SUPPORTED_LEVEL);
  await pass(1_000);
  assert.equal(stateStore.featureLevel, OLDEST_LEVEL);
});

test('a member below the oldest level is isolated whatever the level of the cluster, and is told why', () => {
  const { stateStore, statusCache, receive, raise } = setUp('a', 'b');
  raise(OLDEST_LEVEL - 1);
  const store = { requireFeatureLevel: async () => {} };
  const guard = new LevelGuard({ stateStore, statusCache, store, onFatal: assert.fail });
  receive('b', OLDEST_LEVEL - 1);
  assert.equal(guard.isOutdated(peerId('b')), true);
  const { troubles } = guard.screen(noticeOf(peerId('b'), { featureLevel: OLDEST_LEVEL - 1 }));
  assert.match(troubles.join(), /to 0\.7\.0 first, or stop them all/);
});

test('a feature level change is rejected as stale if it omits a member or would lower the level', () => {
  const { stateStore, raise } = setUp('a', 'b');
  const before = stateStore.fingerprint();
  assert.deepEqual(raise(2, ['a']), { ok: false, code: 'STALE' });
  assert.equal(stateStore.fingerprint(), before);
  assert.ok(raise(2).ok);
  assert.notEqual(stateStore.fingerprint(), before);
  assert.deepEqual([raise(1).ok, stateStore.featureLevel], [false, 2]);
});

test('a snapshot records the feature level only if the level is above 1', () => {
  const { stateStore, raise } = setUp('a');
  assert.ok([...stateStore.snapshot()].flatMap(decodeRows).every(({ type }) => type !== 'feature-level'));
  raise(2);
  const restored = new StateStore();
  copy(stateStore, restored);
  assert.deepEqual([restored.featureLevel, restored.fingerprint()], [2, stateStore.fingerprint()]);
  restored.reset();
  assert.equal(restored.featureLevel, 1);
});

test('a feature level error names the members to upgrade, and a committed level is accepted without gossip', () => {
  const cluster = setUp('a', 'b', 'c');
  cluster.receive('a', 11);
  cluster.receive('b', 10);
  const answer = requireFeature('keptSettings', cluster);
  assert.ok(!answer.ok && answer.error.code === 'CONFLICT');
  assert.match(answer.error.message, /need feature level 11.*: b \(level 10\), c \(unreachable\)$/);
  cluster.raise(11);
  assert.ok(requireFeature('keptSettings', cluster).ok);
});

test('the level guard records the feature level, isolates outdated peers and stops an outdated node', () => {
  const { stateStore, statusCache, receive, raise } = setUp('a', 'b');
  const recorded: number[] = [];
  const errors: Error[] = [];
  const store = { requireFeatureLevel: async (level: number) => void recorded.push(level) };
  const guard = new LevelGuard({ stateStore, statusCache, store, onFatal: (error) => errors.push(error) });
  const treatment = () => [
    guard.isOutdated(peerId('b')),
    guard.screen(noticeOf(peerId('b'), { featureLevel: 10 })).takesRuns,
  ];
  receive('b', 10);
  assert.deepEqual(treatment(), [false, true]);
  raise(11);
  assert.deepEqual(treatment(), [true, false]);
  receive('b', 11);
  assert.deepEqual([guard.isOutdated(peerId('b')), recorded, errors.length], [false, [11], 0]);
  const newer = setUp();
  newer.raise(SUPPORTED_LEVEL + 1);
  copy(newer.stateStore, stateStore);
  assert.deepEqual(recorded, [11, SUPPORTED_LEVEL + 1]);
  assert.match(String(errors[0]), /upgrade fsched/);
});

test('a cluster records its initial feature level, also in snapshots, only if it is founded at level 4', () => {
  const raised = (stateStore: StateStore, ...levels: number[]): StateStore => {
    for (const level of levels) stateStore.applyDecoded({ type: 'feature-level', level, members: [] }, 0);
    return stateStore;
  };
  const fresh = raised(new StateStore(), 4);
  const restored = new StateStore();
  copy(fresh, restored);
  assert.deepEqual([fresh.foundedLevel, restored.foundedLevel], [4, 4]);
  copy(raised(new StateStore(), 3, 4), restored);
  assert.deepEqual([restored.featureLevel, restored.foundedLevel], [4, undefined]);
  assert.equal(raised(stateWithTask().stateStore, 4).foundedLevel, undefined);
});

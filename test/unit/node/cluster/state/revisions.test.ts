import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import {
  LEVEL_4_RELEASED_AT_MS as RELEASE,
  withRevisions,
} from '../../../../../node/cluster/state/revisions.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { LevelRaiser } from '../../../../../node/master/cluster/feature-level.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { restoredFrom, TASK } from './fixtures.ts';

const level = (to: number): Command => ({ type: 'feature-level', level: to, members: [] });
const deployment = (file = 'app.py') =>
  ({ handler: { runtime: 'python', file, name: 'handler' }, dependencies: null }) as const;
const deploy = (id: string, createdAtMs: number, changes: Partial<Task> = {}): Command => ({
  type: 'task-create',
  task: { ...TASK, id, name: id, createdAtMs, deployment: deployment(), ...changes },
});

function replay(...commands: Command[]): StateStore {
  const store = new StateStore({});
  for (const [index, command] of commands.entries())
    assert.ok(store.apply(encodeCommand(command), index + 1).ok);
  return store;
}

const compacted = (from: StateStore): StateStore => restoredFrom(from.snapshot());

/** Raises the level as the first store's node would as the master, and returns the revision of each task. */
function upgrade(stateStore: StateStore, ...followers: StateStore[]) {
  const propose = async (command: Command) => {
    for (const each of followers) each.apply(encodeCommand(command), 100);
    return succeed(stateStore.apply(encodeCommand(command), 100));
  };
  const statusCache = { get: () => undefined };
  new LevelRaiser({
    self: 'a',
    voters: () => ['a'],
    stateStore,
    statusCache,
    propose,
    clock: new FakeClock(),
    logger,
  }).start();
  for (const each of followers) assert.equal(each.fingerprint(), stateStore.fingerprint());
  return stateStore.tasks().map((task) => task.deployment?.revision);
}

test('every deployed version of a cluster below level 4 has revision 1', () => {
  const store = compacted(replay(level(3), deploy('a', RELEASE + 5), { type: 'task-create', task: TASK }));
  assert.deepEqual(upgrade(store), [1, undefined]);
  assert.equal(store.taskNamed('a')?.deployment?.revision, 1);
});

test('every version of a cluster that was founded at level 4 has revision 2, whatever its date', () => {
  const store = replay(level(4), deploy('a', 0));
  assert.deepEqual(upgrade(store), [2]);
});

const HISTORY = [
  level(3),
  deploy('a', RELEASE - 1),
  deploy('b', RELEASE + 5),
  level(4),
  deploy('c', RELEASE + 6),
];

test("the master's log decides which versions are early, also for a node that has compacted its own", () => {
  assert.deepEqual(upgrade(replay(...HISTORY), compacted(replay(...HISTORY))), [1, 1, 2]);
});

test('a master with a compacted log recognises the versions from before the release of level 4', () => {
  const history = [...HISTORY, deploy('slow-clock', 0)];
  assert.deepEqual(upgrade(compacted(replay(...history)), replay(...history)), [1, 2, 2, 2]);
});

test('a version that was still staged at level 4 is not early', () => {
  const staged = deploy('b', RELEASE + 5, { staged: true });
  const live = { ...deploy('b', RELEASE + 5), replacesStaged: true } as Command;
  assert.deepEqual(upgrade(replay(level(3), deploy('a', RELEASE + 1), staged, level(4), live)), [1, 2]);
});

test('a later version is early if it has the function, code and handler of an early one', () => {
  const later = (id: string, changes: Partial<Task>) => deploy(id, RELEASE + 9, { name: 'a', ...changes });
  const store = replay(
    ...[level(3), deploy('a', 0), level(4)],
    later('code', { sha256: 'b'.repeat(64) }),
    later('rollback', {}),
    later('handler', { deployment: deployment('other.py') }),
    later('tenant', { tenant: 'other' }),
  );
  assert.deepEqual(upgrade(store), [1, 2, 1, 2, 2]);
});

test('a compacted log whose versions all predate level 4 makes each early, whichever handler of the code it has', () => {
  const other = deploy('b', RELEASE, { name: 'a', deployment: deployment('other.py') });
  assert.deepEqual(upgrade(compacted(replay(level(3), deploy('a', 0), other, level(4)))), [1, 1]);
});

test('a recorded revision is never replaced', () => {
  const task = { ...TASK, deployment: { ...deployment(), revision: 3 } };
  assert.deepEqual(
    withRevisions([task], { featureLevel: 3, foundedLevel: undefined, earlyUntilMs: undefined }),
    [],
  );
});

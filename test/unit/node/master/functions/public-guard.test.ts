import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LoadResult } from '../../../../../node/master/budgets/version-loader.ts';
import { OUTDATED } from '../../../../../node/master/functions/deploy-commit.ts';
import { PublicGuard } from '../../../../../node/master/functions/public-guard.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

/** The version `debug` runs Django with DEBUG, and `broken` does not start. */
const server = (id: string): Task => ({
  ...handlerTask('shop'),
  id,
  deployment: {
    handler: { runtime: 'http', file: 'a', name: 'a', command: 'gunicorn', language: 'python' },
    dependencies: null,
  },
});
const publish = (taskId: string | null, name = 'live'): Command => ({
  type: 'alias-put',
  alias: aliasOf('shop', taskId, { name, url: 'public' }),
  replaces: null,
});

/** The cluster is at the level of release 0.7.0, and has these versions from before the guard existed. */
function setUp(...ids: string[]) {
  const { stateStore, apply } = stateAtLevel(10);
  for (const id of ids) apply({ type: 'task-create', task: server(id) });
  const asked: string[] = [];
  const guard = new PublicGuard({
    stateStore,
    bundles: { acquire: () => assert.fail() },
    propose: async (command) => settled().then(() => succeed(apply(command))),
    load: async (id): Promise<LoadResult> =>
      id === 'broken' ? { type: 'no-node', reason: 'no node' } : { type: 'loaded' },
    async probeDebugMode({ id }) {
      asked.push(id);
      return { type: 'answered', mode: id === 'debug' ? 'django' : null };
    },
  });
  const isAccepted = async (command: Command): Promise<boolean> => (await guard.propose(command)).ok;
  return { guard, apply, asked, isAccepted };
}

test('a stored version is asked when a way to it opens, and only once if it passes', async () => {
  const { asked, isAccepted } = setUp('debug', 'broken', 'safe');
  assert.equal(
    await isAccepted({ type: 'alias-put', alias: aliasOf('shop', 'debug'), replaces: null }),
    true,
  );
  assert.deepEqual(asked, []);
  assert.equal(await isAccepted(publish('debug', 'a')), false);
  assert.equal(await isAccepted(publish('broken', 'b')), false);
  assert.equal(await isAccepted(publish('safe', 'c')), true);
  assert.equal(await isAccepted(publish('safe', 'd')), true);
  assert.deepEqual(asked, ['debug', 'safe']);
});

test('a version that is public already stays so, and can be closed', async () => {
  const { apply, asked, isAccepted } = setUp('debug');
  apply(publish('debug'));
  for (const url of ['public', 'token'] as const) {
    const alias = aliasOf('shop', 'debug', { url, description: 'changed' });
    assert.equal(await isAccepted({ type: 'alias-put', alias, replaces: 'r1' }), true);
  }
  assert.deepEqual(asked, []);
});

test('a version that is committed just after a way has opened is sent back, without waiting for it', async () => {
  const { guard, asked, isAccepted } = setUp('safe');
  await isAccepted({ type: 'alias-put', alias: aliasOf('shop', 'safe', { url: 'public' }), replaces: null });
  const following = isAccepted(publish(null, 'newest'));
  const created = await guard.propose({ type: 'task-create', task: server('debug') });
  assert.equal(await following, true);
  assert.deepEqual(created, { ok: false, error: { code: 'REFUSED', failure: OUTDATED } });
  assert.deepEqual(asked, ['safe']);
});

test('two deletions cannot together uncover a version', async () => {
  const { apply, isAccepted } = setUp('debug', 'safe', 'newest');
  apply(publish(null));
  await isAccepted(publish('safe', 'judged'));
  apply({ type: 'alias-delete', key: aliasOf('shop', 'safe', { name: 'judged' }), revision: 'r1' });
  const deletions = ['newest', 'safe'].map((taskId) => isAccepted({ type: 'task-delete', taskId }));
  assert.deepEqual(await Promise.all(deletions), [true, false]);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawVersion, Resolver } from '../../../../../node/calls/routing/resolver.ts';
import type { Alias } from '../../../../../protocols/schema/alias.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';
import { cluster } from './fixture.ts';

const versionsOf = (task: Task): Task[] => [1, 2, 3].map((n) => ({ ...task, id: `f${n}` }));

function resolverWith(alias: Alias) {
  const { stateStore, apply } = stateAtLevel(4);
  for (const task of versionsOf(handlerTask('f')))
    apply({
      type: 'task-create',
      task: { ...task, settings: { url: task.id === 'f1' ? 'token' : 'public' } },
    });
  assert.ok(apply({ type: 'alias-put', alias, replaces: null }).ok);
  const resolver = new Resolver({ stateStore });
  return (reference: string, draw = 0) => {
    const answer = resolver.resolve(reference, 'default');
    return answer.ok ? drawVersion(answer.value, { next: () => draw }) : undefined;
  };
}

test("an alias's version is drawn by weight for every call, even for a cached name", () => {
  for (const weight of [0, 0.25, 1]) {
    const resolve = resolverWith(aliasOf('f', 'f1', { canary: { taskId: 'f2', weight } }));
    const drawn = Array.from({ length: 100 }, (_, n) => resolve('f@live', n / 100)?.version);
    assert.deepEqual(
      [1, 2].map((version) => drawn.filter((each) => each === version).length),
      [100 * (1 - weight), 100 * weight],
    );
  }
});

test('the resolver accepts only a version or an alias as the qualifier of a name', () => {
  const resolve = resolverWith(aliasOf('f', null));
  assert.deepEqual(
    ['f', 'f1', 'f@2', 'f@live', 'f@other'].map((name) => [
      resolve(name)?.version,
      resolve(name)?.selection?.qualifier,
    ]),
    [
      [3, undefined],
      [1, undefined],
      [2, '2'],
      [3, 'live'],
      [undefined, undefined],
    ],
  );
});

test('the URL setting of a canary version never grants access to the URL of the alias', () => {
  const canary = { taskId: 'f2', weight: 1 };
  const accessOf = (changes: Partial<Alias>, reference = 'f@live') =>
    resolverWith(aliasOf('f', 'f1', { canary, ...changes }))(reference)?.selection?.url;
  assert.deepEqual(
    [accessOf({}), accessOf({ url: 'public' }), accessOf({ url: 'none' }), accessOf({}, 'f@2')],
    ['token', 'public', undefined, undefined],
  );
});

test('when an alias is changed, its calls and its pre-started instances move to the new version', async () => {
  const versions = versionsOf(handlerTask('f', { minInstances: 1, idleTimeoutMs: 0 }));
  const { apply, pass, within, launched, nodes } = cluster(versions);
  const loaded = () =>
    launched.flatMap(({ process, taskId }) => (process.state === 'ended' ? [] : taskId)).sort();
  const resolved = async () => {
    const answer = await within(10, (nodes[0] ?? assert.fail()).resolve('f@live', 'default'));
    return answer !== 'pending' && answer.ok && answer.value.id;
  };
  apply({ type: 'alias-put', alias: aliasOf('f', 'f1'), replaces: null });
  await pass(1000);
  assert.deepEqual([loaded(), await resolved()], [['f1', 'f3'], 'f1']);
  apply({ type: 'alias-put', alias: aliasOf('f', 'f2'), replaces: 'r1' });
  await pass(5000);
  assert.deepEqual([loaded(), await resolved()], [['f2', 'f3'], 'f2']);
});

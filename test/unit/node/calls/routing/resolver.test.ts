import assert from 'node:assert/strict';
import { test } from 'node:test';
import { callFor } from '../../../../../node/calls/routing/policy.ts';
import { Resolver } from '../../../../../node/calls/routing/resolver.ts';
import type { Call } from '../../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { A_CALL, aStream } from '../../../../support/builders/calls.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const version = (id: string, changes: Partial<Task> = {}) => ({
  ...handlerTask('f'),
  id,
  version: 1,
  ...changes,
});
const ONE = version('1');
const TWO = version('2');

function setUp(featureLevel = 5) {
  const tasks = [
    ONE,
    TWO,
    version('staged', { staged: true }),
    version('foreign', { tenant: 'b' }),
    { ...TASK, id: 'plain' },
  ];
  const names = new Map([
    ['f', TWO],
    ['f@1', ONE],
    ['f@live', ONE],
    ['1', { ...TWO, name: '1' }],
  ]);
  const stateStore = {
    featureLevel,
    task: (id: string) => tasks.find((each) => each.id === id),
    taskNamed: (name: string) => names.get(name),
    aliasNamed: (name: string) =>
      name === 'f@live' ? aliasOf('f', '1', { canary: { taskId: '2', weight: 0.1 } }) : undefined,
    versionsOf: () => [ONE, TWO],
  };
  const resolver = new Resolver({ stateStore });
  const resolve = (reference: string) => {
    const found = resolver.resolve(reference, 'default');
    return found.ok ? found.value : `${found.error.code}: ${found.error.message}`;
  };
  return { names, resolver, resolve };
}

test('only a qualified name has a selection, which lists the versions that it can reach', () => {
  assert.deepEqual(['f', '2', 'f@1', 'f@live'].map(setUp().resolve), [
    TWO,
    TWO,
    { ...ONE, selection: { qualifier: '1', versions: [ONE] } },
    { ...ONE, selection: { qualifier: 'live', versions: [ONE, TWO], canary: { weight: 0.1 } } },
  ]);
});

test('a reference that cannot be called says why', () => {
  const { resolve } = setUp();
  assert.match(`${resolve('f@9')}`, /^NOT_FOUND: f has no version or alias "9"/);
  for (const each of ['g', 'g@1', 'f@1@1', 'staged', 'foreign'])
    assert.match(`${resolve(each)}`, /^NOT_FOUND: there is no function/);
  assert.match(`${resolve('plain')}`, /^CONFLICT: .* plain program/);
});

test('a result is cached until the state changes, and a name never hides an id', () => {
  const { names, resolver, resolve } = setUp();
  assert.deepEqual([resolve('1'), resolver.resolveId('1', 'default')], [TWO, { ok: true, value: ONE }]);
  names.delete('1');
  assert.equal(resolve('1'), TWO);
  resolver.clear();
  assert.equal(resolve('1'), ONE);
});

test('a call keeps its stream only where the runtime can stream', () => {
  const sent = (runtime: 'node' | 'python', call: Call) => {
    const deployment = { handler: { runtime, file: 'app', name: 'handler' }, dependencies: null };
    return callFor(version('1', { deployment }), call);
  };
  const call = { ...A_CALL, stream: aStream() };
  assert.deepEqual(sent('node', call), call);
  assert.deepEqual(sent('python', call), { ...A_CALL, stream: undefined });
  assert.deepEqual(sent('python', A_CALL), A_CALL);
});

test('a call carries the qualifier that its caller named', () => {
  const task = { ...ONE, selection: { qualifier: 'live', versions: [ONE] } };
  assert.deepEqual(callFor(task, A_CALL), { ...A_CALL, qualifier: 'live' });
});

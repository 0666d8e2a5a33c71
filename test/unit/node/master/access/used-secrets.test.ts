/** Who gets a stored secret, and the checks of the log that a race gets past the master's own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { baseDispatch } from '../../../../../node/master/runs/base-dispatch.ts';
import { variablesOf } from '../../../../../node/master/sources/credentials.ts';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import type { StoredSecret } from '../../../../../protocols/schema/secret-store.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, codeOf, spec, stateAtLevel } from '../../cluster/state/fixtures.ts';

const KEY = 'a'.repeat(32);
const USER = { ...handlerTask('f'), settings: { useSecrets: ['A'] } };

function setUp() {
  const { stateStore, apply } = stateAtLevel(FEATURES.storedSecrets.level);
  apply({ type: 'cluster-key-put', id: KEY, removals: 0 });
  const open = (owner: string, secrets: readonly { readonly name: string }[]) =>
    succeed(secrets.map(({ name }) => ({ name, value: Buffer.from(owner) })));
  const deps = { stateStore, secretService: { open }, clock: new FakeClock() };
  return {
    deps,
    create: () => codeOf(apply({ type: 'task-create', task: USER })),
    store(names: readonly string[], changes: Partial<StoredSecret> = {}): string {
      const fields = {
        size: 0,
        sealed: { keyId: KEY, box: '' },
        createdAtMs: 1,
        updatedBy: 'ci',
        ...changes,
      };
      const secrets = names.map((name) => ({ name: `env:${name}`, ...fields }));
      const revision = (stateStore.secretStores.get({ tenant: 'default' })?.revision ?? 0) + 1;
      return codeOf(apply({ type: 'secrets-put', store: { tenant: 'default', revision, secrets } }));
    },
    dispatch(changes: Partial<RunSpec> = {}) {
      const made = baseDispatch(spec('r', { taskId: USER.id, ...changes }), assignment(), deps);
      return made.ok ? made.value : assert.fail(made.error.message);
    },
  };
}

test('of a deploy and the deletion of its secret, the later one in the log fails', () => {
  const { create, store } = setUp();
  assert.deepEqual([store(['A']), store([]), create()], ['OK', 'OK', 'STALE']);
  assert.deepEqual([store(['A']), create(), store([])], ['OK', 'OK', 'IN_USE']);
});

test('a run gets the stored secrets of its version, and a build command does not', () => {
  const { create, store, dispatch } = setUp();
  store(['A', 'B']);
  create();
  const namesOf = (changes: Partial<RunSpec> = {}) => dispatch(changes).secrets.map(({ name }) => name);
  assert.deepEqual(namesOf(), ['env:A']);
  assert.deepEqual(namesOf({ build: { stage: 'build', runtime: 'node', platform: 'linux-x64' } }), []);
});

test('a secret from a caller without the scope admin makes a run untrusted', () => {
  const { create, store, dispatch } = setUp();
  store(['A']);
  create();
  assert.equal(dispatch().untrusted, undefined);
  store(['A'], { untrusted: true });
  assert.equal(dispatch().untrusted, true);
});

test('a trigger gets credentials from the stored secrets that its function names', () => {
  const { deps, store } = setUp();
  store(['A', 'B']);
  assert.deepEqual(variablesOf(USER, ['A', 'B'], deps), { A: 'tenant default' });
  assert.deepEqual(variablesOf(USER, ['B'], deps), {});
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awaitedRunsOf, withVolumes } from '../../../../../node/master/functions/deploy-volumes.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { assignment, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const BARE = { ...handlerTask('f'), settings: {} };

function decide(...request: Parameters<typeof withVolumes>) {
  const outcome = withVolumes(...request);
  assert.ok(outcome.ok);
  return outcome.value.settings;
}

test('volumes stay until a request detaches them', () => {
  const other = mounting({}, ['other:/data:8T', 'small:/s:16M']);
  assert.deepEqual(decide(BARE, undefined, false), {});
  assert.deepEqual(decide(mounting(), mounting(), false), mounting().settings);
  assert.deepEqual(decide(BARE, mounting(), false), mounting().settings);
  assert.deepEqual(decide(BARE, mounting(), true), {});
  assert.deepEqual(decide(mounting({}, []), mounting(), false), {});
  assert.deepEqual(decide(other, mounting(), false), other.settings);
});

test('a version that cannot have its volumes is refused', () => {
  const tasks = [
    TASK,
    mounting({ settings: { urlAlias: 'live' } }),
    mounting({ settings: { static: '.' } }),
    ...['a:/a:15M', 'a:/a:9T', 'a:/usr'].map((mount) => mounting({}, [mount])),
  ];
  for (const task of tasks)
    assert.equal(withVolumes(task, mounting(), false).ok, false, JSON.stringify(task.settings));
});

test("a version waits only for the executing runs of its tenant's other versions with the same volume", () => {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  const next = mounting({ id: 'next' });
  const others = [
    mounting({ id: 'old' }),
    mounting({ id: 'theirs', tenant: 'acme' }),
    mounting({ id: 'apart' }, ['other:/data']),
  ];
  for (const task of [next, ...others]) {
    assert.ok(apply({ type: 'task-create', task }).ok);
    assert.ok(
      apply({ type: 'run-create', spec: spec(task.id, { taskId: task.id }), assignment: assignment() }).ok,
    );
  }
  apply({ type: 'run-create', spec: spec('queued', { taskId: 'old' }), assignment: null });
  apply({
    type: 'run-create',
    spec: spec('build', { taskId: 'old', purpose: 'build' }),
    assignment: assignment(),
  });
  assert.equal(stateStore.activeRuns().length, 6);
  assert.deepEqual(awaitedRunsOf(next, stateStore), ['old']);
  assert.deepEqual(awaitedRunsOf(BARE, stateStore), []);
});

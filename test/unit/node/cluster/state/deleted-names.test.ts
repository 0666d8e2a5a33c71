import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeSegment } from '../../../../../node/cluster/store/history/segment.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { apiTokenOf, scheduleOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { codeOf, restoredFrom, stateAtLevel } from './fixtures.ts';

const ARN = 'arn:aws:lambda:us-east-1:123456789012:function:f:live';

/** A route, a schedule, two destinations and two tokens name `f`. */
function setUp(level = SUPPORTED_LEVEL, name = 'f') {
  const { stateStore, apply } = stateAtLevel(level);
  const must: typeof apply = (command) => {
    const result = apply(command);
    assert.equal(codeOf(result), 'OK', command.type);
    return result;
  };
  const create = (changes: Partial<Task>) =>
    must({ type: 'task-create', task: { ...handlerTask('f'), name, ...changes } });
  must(putTenant('red'));
  create({ id: 'f' });
  create({ id: 'sender', name: 'sender', settings: { onSuccess: name, onFailure: ARN } });
  must({ type: 'routes-put', routeSet: aRouteSet({ routes: [aRoute('GET /', { functionName: name })] }) });
  must({ type: 'schedule-put', schedule: scheduleOf('often', { functionName: name }) });
  const calls = [`${name}@*`, `red/${name}`, 'f2'];
  must({ type: 'api-token-put', token: apiTokenOf('a token of a partner', { calls }), replaces: null });
  const remove = (taskId: string) => must({ type: 'task-delete', taskId, atMs: 2, keepsVersions: true });
  const names = () => {
    const state = restoredFrom(stateStore.snapshot());
    const { onSuccess, onFailure } = state.task('sender')?.settings ?? {};
    return {
      route: state.routeSets.all()[0]?.routes[0]?.functionName,
      schedule: state.schedules.all()[0]?.schedule.functionName,
      onSuccess,
      onFailure,
      calls: state.tokens.apiTokens()[0]?.calls?.join(),
    };
  };
  return { stateStore, must, create, remove, names };
}

const UNCHANGED = { route: 'f', schedule: 'f', onSuccess: 'f', onFailure: ARN, calls: 'f@*,red/f,f2' };

test("the last version's deletion renames every reference to its function, and no other", () => {
  const { remove, names } = setUp();
  remove('f');
  assert.deepEqual(names(), {
    route: 'f~deleted',
    schedule: 'f~deleted',
    onSuccess: 'f~deleted',
    onFailure: 'f~deleted@live',
    calls: 'f~deleted@*,red/f,f2',
  });
});

test("an earlier version, a staged one and another tenant's function take nothing with them", () => {
  const { create, remove, names } = setUp();
  create({ id: 'next' });
  create({ id: 'of-red', tenant: 'red' });
  create({ id: 'staged', name: 'f2', staged: true });
  for (const id of ['f', 'staged']) remove(id);
  assert.deepEqual(names(), UNCHANGED);
  remove('of-red');
  assert.deepEqual(names(), { ...UNCHANGED, calls: 'f@*,red/f~deleted,f2' });
});

test('a deletion at an earlier level changes nothing until the cluster has the feature', () => {
  const { must, remove, names } = setUp(10);
  remove('f');
  assert.deepEqual(names(), UNCHANGED);
  must({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  assert.deepEqual(names(), { ...UNCHANGED, route: 'f~deleted', schedule: 'f~deleted' });
});

test('the upgrade leaves the references to functions that exist', () => {
  const { must, names } = setUp(10);
  must({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  assert.deepEqual(names(), UNCHANGED);
});

test('the longest name still fits its records', () => {
  const { remove, names } = setUp(SUPPORTED_LEVEL, 'f'.repeat(255));
  remove('f');
  assert.match(names().route ?? '', /^f{247}~deleted$/);
});

test("a destination from Lambda's API is renamed too", () => {
  const { stateStore, must, remove } = setUp();
  const key = { tenant: 'default', functionName: 'sender', alias: null };
  const eventConfigs = [{ version: null, config: { onFailure: ARN, eventRetries: 1 }, updatedAtMs: 1 }];
  must({
    type: 'lambda-resource-put',
    resource: { ...stateStore.lambdaResources.get(key), eventConfigs },
    revision: 'r1',
  });
  remove('f');
  assert.deepEqual(stateStore.lambdaResources.get(key).eventConfigs?.[0]?.config, {
    onFailure: 'f~deleted@live',
    eventRetries: 1,
  });
});

test('a segment that was written before the deletion, and committed after it, gets the new name', () => {
  const { stateStore, must, remove } = setUp();
  remove('f');
  const failedEvents = ['f', 'sender'].map((functionName) => ({ functionName, count: 1 }));
  const times = { minSerial: 0, maxSerial: 0, minCreatedAtMs: 0, minFinishedAtMs: 0, maxFinishedAtMs: 0 };
  const add = {
    ...describeSegment({ sha256: 'c'.repeat(64), size: 1 }, 'default', []),
    ...times,
    failedEvents,
  };
  const empty = { runIds: [], revisions: 0, pin: [], remove: null, expired: new Uint8Array() };
  must({ type: 'runs-archive', tenant: 'default', ...empty, add });
  assert.deepEqual(
    stateStore.archive.segments[0]?.failedEvents?.map(({ functionName }) => functionName),
    ['f~deleted', 'sender'],
  );
});

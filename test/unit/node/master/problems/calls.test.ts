import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FunctionState, findFailingCalls } from '../../../../../node/master/problems/calls.ts';
import type { Sample, VersionOutcomes } from '../../../../../protocols/schema/call-outcomes.ts';
import { ofFunction, type Problem } from '../../../../../protocols/schema/problem.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';

const failed = (atMs: number): Sample => ({ atMs, calls: 3, failures: 3, doubtful: 0, streak: 0 });
const succeeded = (atMs: number): Sample => ({ atMs, calls: 1, failures: 0, doubtful: 0, streak: 1 });

/** Returns the names of the functions that have a problem, if one node suspects this version. */
async function namesFound(
  state: FunctionState,
  version: Omit<VersionOutcomes, 'cause'>,
  open: readonly Problem[] = [],
) {
  const found = await findFailingCalls(open, state, async ({ taskIds }) => [
    {
      suspects: [version.taskId],
      versions: taskIds.includes(version.taskId) ? [{ ...version, cause: '' }] : [],
    },
  ]);
  return found.map(({ subject }) => subject.name);
}

/** The function `web` has three versions, all deployed at the time 1. */
function site() {
  const state = domainState();
  for (const id of ['web#1', 'web#2', 'web#3']) state.deploy(id);
  return state;
}

test('a replaced version counts only if it is still called a minute after the deploy', async () => {
  const { stateStore } = site();
  assert.deepEqual(await namesFound(stateStore, { taskId: 'web-1', samples: [failed(60_000)] }), []);
  assert.deepEqual(await namesFound(stateStore, { taskId: 'web-1', samples: [failed(70_000)] }), ['web']);
});

test("an alias's version and its canary count like the newest version", async () => {
  const { stateStore, run } = site();
  const alias = {
    tenant: 'default',
    functionName: 'web',
    name: 'live',
    taskId: 'web-1',
    canary: { taskId: 'web-2', weight: 0.5 },
    description: '',
    revision: 'r',
    createdAtMs: 1,
    updatedAtMs: 1,
  };
  assert.equal(run({ type: 'alias-put', alias, replaces: null }), 'OK');
  for (const taskId of ['web-1', 'web-2'])
    assert.deepEqual(await namesFound(stateStore, { taskId, samples: [failed(0)] }), ['web'], taskId);
});

test('the failures of a staged version are no problem of its function', async () => {
  const { stateStore, deploy } = site();
  assert.equal(deploy('web#4', {}, { staged: true }), 'OK');
  assert.deepEqual(await namesFound(stateStore, { taskId: 'web-4', samples: [failed(70_000)] }), []);
});

test('an authorizer has a problem only if it also serves a route', async () => {
  const { stateStore } = site();
  const withRouteTo = (functionName: string) => {
    const routes = [aRoute('GET /', { functionName })];
    const authorizers = [{ name: 'check', functionName: 'web' }];
    const state = {
      task: (id: string) => stateStore.task(id),
      taskNamed: (name: string) => stateStore.taskNamed(name, 'default'),
      aliases: stateStore.aliases,
      routeSets: { all: () => [{ ...aRouteSet({ routes }), authorizers }] },
    };
    return namesFound(state as unknown as FunctionState, { taskId: 'web-3', samples: [failed(0)] });
  };
  assert.deepEqual(await withRouteTo('other'), []);
  assert.deepEqual(await withRouteTo('web@live'), ['web']);
});

test('only a success from the time of a failed check on answers for it', async () => {
  const { stateStore } = site();
  const version = { taskId: 'web-3', unanswered: { atMs: 20_000, problem: 'it did not start' } };
  assert.deepEqual(await namesFound(stateStore, { ...version, samples: [succeeded(10_000)] }), ['web']);
  assert.deepEqual(await namesFound(stateStore, { ...version, samples: [succeeded(20_000)] }), []);
});

test('a success that is older than the failure does not end an open problem', async () => {
  const { stateStore } = site();
  const open = [{ ...ofFunction('calls-failing', { name: 'web' }, ''), failedAtMs: 20_000 }];
  const afterSuccessAt = (atMs: number) =>
    namesFound(stateStore, { taskId: 'web-3', samples: [succeeded(atMs)] }, open);
  assert.deepEqual(await afterSuccessAt(10_000), ['web']);
  assert.deepEqual(await afterSuccessAt(20_000), []);
});

test('a crash loop is a problem without calls, unless its version no longer serves', async () => {
  const { stateStore } = site();
  const find = (taskId: string) =>
    findFailingCalls([], stateStore, async () => [
      { suspects: [], versions: [], crashLoops: [{ taskId, reason: 'status 1' }] },
    ]);
  assert.partialDeepStrictEqual(await find('web-3'), [{ code: 'crash-loop', isOutage: true }]);
  assert.deepEqual(await find('web-2'), []);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seal } from '../../../../../node/base/secrets/sealing.ts';
import { fieldsAfterMove, redirectionOf } from '../../../../../node/master/runs/serving-version.ts';
import type { Alias } from '../../../../../protocols/schema/alias.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { spec, stateAtLevel, stateWithTask } from '../../cluster/state/fixtures.ts';

const bare = (id: string): Task => ({ ...handlerTask('f'), id });
const V1 = mounting({ id: 'v1' });
const V2 = mounting({ id: 'v2' });

/** Returns the id of the version to which a run of `v1` moves, or what else becomes of it. */
function fate(versions: readonly Task[], run: Partial<RunSpec> = {}, alias?: Alias, level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateAtLevel(level);
  for (const task of versions) apply({ type: 'task-create', task });
  if (alias) assert.ok(apply({ type: 'alias-put', alias, replaces: null }).ok);
  const redirection = redirectionOf(spec('r', { taskId: 'v1', ...run }), stateStore);
  return redirection?.type === 'move' ? redirection.to.id : (redirection?.type ?? 'stay');
}

test('a run for the name moves to the newest version if either has a volume', () => {
  assert.equal(fate([V1]), 'stay');
  assert.equal(fate([V1, V2]), 'v2');
  assert.equal(fate([bare('v1'), V2]), 'v2');
  assert.equal(fate([V1, bare('v2')]), 'v2');
  assert.equal(fate([bare('v1'), bare('v2')]), 'stay');
  assert.equal(fate([V1, { ...V2, staged: true }]), 'stay');
});

test('work for an exact version fails if that has lost its volume', () => {
  const exact = [
    { qualifier: '1' },
    { isExact: true },
    { purpose: 'exec' },
    { purpose: 'benchmark' },
  ] as const;
  for (const run of exact) {
    assert.equal(fate([V1, V2], run), 'fail', JSON.stringify(run));
    assert.equal(fate([bare('v1'), V2], run), 'stay', JSON.stringify(run));
  }
  assert.equal(fate([V1, V2], { purpose: 'build' }), 'stay');
  assert.equal(fate([V1, V2], { purpose: 'exec', mayUseReplaced: true }), 'stay');
  assert.equal(fate([V2, { ...V1, staged: true }], { purpose: 'release' }), 'stay');
});

test('a scheduled command moves like a run, and keeps its command and time limit', () => {
  const scheduled = { purpose: 'exec', idempotencyKey: occurrenceKey('s', 1) } as const;
  assert.equal(fate([V1, V2], scheduled), 'v2');
  assert.equal(fate([V1, V2], { ...scheduled, qualifier: '1' }), 'fail');
  assert.equal(fate([V1, V2], { ...scheduled, qualifier: 'live' }, aliasOf('f', 'v1')), 'wait');
  const to = { needs: { cpus: 2, memoryBytes: 2 ** 30 }, settings: { timeLimitMs: 5000 } };
  assert.deepEqual(moved({ ...scheduled, command: 'tidy up' }, {}, to), {
    taskId: 'v2',
    command: 'tidy up',
    timeLimitMs: 1000,
    needs: { memoryBytes: 2 ** 30 },
  });
});

test('a run for an alias follows it, and waits while it points to a version that has lost its volume', () => {
  const live = { qualifier: 'live' };
  assert.equal(fate([V1, V2], live, aliasOf('f', null)), 'v2');
  assert.equal(fate([V1, V2], live, aliasOf('f', 'v2')), 'v2');
  assert.equal(fate([V1, V2], live, aliasOf('f', 'v1')), 'wait');
  assert.equal(fate([V1, V2], live), 'fail');
  assert.equal(fate([bare('v1'), V2], live, aliasOf('f', 'v1')), 'stay');
  assert.equal(fate([bare('v0'), V1, V2], live, aliasOf('f', 'v0')), 'v0');
});

function moved(run: Partial<RunSpec>, from: Partial<Task>, to: Partial<Task>) {
  const { stateStore, apply } = stateWithTask();
  const versions = { from: mounting({ id: 'v1', ...from }), to: mounting({ id: 'v2', ...to }) };
  for (const task of Object.values(versions)) apply({ type: 'task-create', task });
  const own = spec('r', { command: 'python3', timeLimitMs: 1000, ...run });
  const fields = fieldsAfterMove(own, versions, 1000, stateStore);
  return fields.ok ? fields.value : null;
}

test('a moved run takes the settings of its new version', () => {
  const from = { needs: { cpus: 2 }, settings: { outputs: ['old'] } };
  const run = {
    needs: { cpus: 2 },
    outputs: ['old'],
    asyncEvent: { executedVersion: '1' },
    qualifier: 'live',
  };
  const settings = { timeLimitMs: 5000, scaling: { ...DEFAULT_SCALING, concurrency: 4 } };
  assert.deepEqual(moved(run, from, { command: 'node', needs: { memoryBytes: 2 ** 28 }, settings }), {
    taskId: 'v2',
    command: 'node',
    timeLimitMs: 5000,
    needs: { memoryBytes: 2 ** 28 },
    concurrency: 4,
    asyncEvent: { executedVersion: '2' },
  });
});

test('a moved run keeps what its request gave', () => {
  const run = { needs: { cpus: 3 }, outputs: ['own'], timeLimitMs: 7000 };
  const to = { needs: { cpus: 1 }, settings: { timeLimitMs: 5000 } };
  assert.deepEqual(moved(run, {}, to), { taskId: 'v2', command: 'python3', ...run });
  assert.equal(moved({ asyncEvent: { timeLimitMs: 1000 } }, {}, to)?.timeLimitMs, 1000);
});

test('a run does not move to a version that would refuse its request', () => {
  const program = { deployment: { handler: null, dependencies: null } };
  const secrets = [seal(new Uint8Array(32), 'task f', secretVariable('P', 'x'))];
  const { stateStore } = stateWithTask();
  const isMoved = (run: Partial<RunSpec>, from: Partial<Task>, to: Partial<Task>) =>
    fieldsAfterMove(
      spec('r', { command: 'python3', ...run }),
      { from: mounting(from), to: mounting(to) },
      1,
      stateStore,
    ).ok;
  assert.equal(isMoved({}, {}, program), false);
  assert.equal(isMoved({ command: 'cat' }, program, program), true);
  assert.equal(isMoved({ command: 'cat' }, program, { ...program, secrets }), false);
  assert.equal(isMoved({ outputs: ['secrets'] }, {}, { secrets }), false);
});

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { hasParameters } from '../../../../../node/cluster/state/inputs.ts';
import { MAX_EXCUSED } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { isTerminal, MAX_ATTEMPTS } from '../../../../../protocols/schema/run.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { assignment, candidate, earliestState, finish, LLC, restoredFrom, spec, TASK } from './fixtures.ts';

const PROFILE: Profile = {
  taskId: TASK.id,
  inputSize: 1,
  command: 'x',
  profiler: 'wallclock',
  note: null,
  ways: 16,
  wayBytes: 1,
  cpuModel: 'c',
  node: 'n',
  points: [],
  measuredAtMs: 1,
};

describe('tasks', () => {
  test('a function name resolves to its newest task', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'task-create', task: { ...TASK, id: 'task-2' } });
    assert.equal(stateStore.taskNamed('sort')?.id, 'task-2');
    assert.equal(stateStore.task('task-1')?.id, 'task-1');
  });

  test('after a task is deleted, its function name resolves to the newest remaining task', () => {
    const { stateStore, apply } = earliestState();
    for (const id of ['task-2', 'task-3', 'task-4']) apply({ type: 'task-create', task: { ...TASK, id } });
    apply({ type: 'task-create', task: { ...TASK, id: 'other', name: 'other' } });
    const named = (taskId: string) => {
      assert.deepEqual(apply({ type: 'task-delete', taskId }), { ok: true });
      return stateStore.taskNamed('sort')?.id;
    };
    assert.deepEqual(['task-2', 'task-4', 'task-3', 'task-1'].map(named), [
      'task-4',
      'task-3',
      'task-1',
      undefined,
    ]);
    assert.equal(stateStore.taskNamed('other')?.id, 'other');
    assert.deepEqual(apply({ type: 'task-delete', taskId: 'task-1' }), { ok: false, code: 'NOT_FOUND' });
    apply({ type: 'task-create', task: TASK });
    assert.equal(stateStore.taskNamed('sort')?.id, 'task-1');
  });

  test('function versions keep their numbers when other versions are deleted, also in a snapshot', () => {
    const { stateStore, apply } = earliestState();
    for (const id of ['task-2', 'task-3', 'task-4']) apply({ type: 'task-create', task: { ...TASK, id } });
    apply({ type: 'task-create', task: { ...TASK, id: 'other', name: 'other' } });
    const named = (of: StateStore) => [1, 2, 3, 4, 5].map((version) => of.taskNamed(`sort@${version}`)?.id);
    assert.deepEqual(named(stateStore), ['task-1', 'task-2', 'task-3', 'task-4', undefined]);
    for (const taskId of ['task-1', 'task-2']) apply({ type: 'task-delete', taskId, keepsVersions: true });
    apply({ type: 'task-create', task: { ...TASK, id: 'task-5' } });
    const left = [undefined, undefined, 'task-3', 'task-4', 'task-5'];
    assert.deepEqual(named(stateStore), left);
    apply({ type: 'task-delete', taskId: 'task-4', keepsVersions: true });
    const copy = restoredFrom(stateStore.snapshot());
    assert.deepEqual([named(stateStore), named(copy)], Array(2).fill(left.with(3, undefined)));
    assert.equal(stateStore.taskNamed('other@1')?.id, 'other');
    for (const none of ['sort@0', 'sort@03', 'sort@', '@3', 'nope@1'])
      assert.equal(stateStore.taskNamed(none), undefined, none);
    apply({ type: 'task-create', task: { ...TASK, id: 'by-name', name: 'sort@3' } });
    assert.equal(stateStore.taskNamed('sort@3')?.id, 'by-name', 'a name that an older release allowed');
  });

  test('a task with unfinished runs cannot be deleted, and its finished runs outlive it', () => {
    const { stateStore, apply } = earliestState();
    const remove = { type: 'task-delete', taskId: TASK.id } as const;
    apply({ type: 'run-create', spec: spec('r', { idempotencyKey: 'k' }), assignment: null });
    assert.deepEqual(apply(remove), { ok: false, code: 'IN_USE' });
    apply({ type: 'run-assign', runId: 'r', assignment: assignment() });
    assert.deepEqual(apply(remove), { ok: false, code: 'IN_USE' });
    apply(finish('r'));
    assert.deepEqual(apply(remove), { ok: true });
    assert.equal(stateStore.run('r')?.state, 'succeeded');
    assert.equal(stateStore.runWithKey('k')?.spec.id, 'r');
    const late = apply({ type: 'run-create', spec: spec('s'), assignment: null });
    assert.deepEqual(late, { ok: false, code: 'NOT_FOUND' });
  });

  test('deleting a task deletes its profiles, run times and secrets', () => {
    const { stateStore, apply } = earliestState();
    const other = { ...TASK, id: 'task-2' };
    apply({ type: 'task-create', task: other });
    for (const taskId of [TASK.id, other.id]) {
      apply({ type: 'profile-put', profile: { ...PROFILE, taskId } });
      apply({ type: 'run-create', spec: spec(`r ${taskId}`, { taskId }), assignment: assignment() });
      apply(finish(`r ${taskId}`, 1, 1, { llc: LLC }));
      assert.equal(stateStore.runTimes(taskId).length, 1);
    }
    const before = stateStore.versions();
    apply({ type: 'task-delete', taskId: TASK.id });
    assert.deepEqual([stateStore.profiles(TASK.id), stateStore.runTimes(TASK.id)], [[], []]);
    assert.deepEqual([stateStore.profiles(other.id).length, stateStore.runTimes(other.id).length], [1, 1]);
    const { tasks, profiles, observations } = stateStore.versions();
    assert.deepEqual(
      [tasks - before.tasks, profiles - before.profiles, observations - before.observations],
      [1, 1, 1],
    );
    const sealed = { type: 'task-secrets', taskId: TASK.id, secrets: [] } as const;
    assert.deepEqual(apply(sealed), { ok: false, code: 'NOT_FOUND' });
  });

  test('storing a profile for an unknown task changes nothing', () => {
    const { stateStore, apply } = earliestState();
    const profile = { ...PROFILE, taskId: 'nope' };
    assert.deepEqual(apply({ type: 'profile-put', profile }), { ok: false, code: 'NOT_FOUND' });
    assert.equal(stateStore.versions().profiles, 0);
  });
});

describe('the run lifecycle', () => {
  test('a run passes through queued, assigned, running and succeeded', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: null });
    assert.equal(stateStore.run('r')?.state, 'queued');
    apply({ type: 'run-assign', runId: 'r', assignment: assignment() });
    assert.equal(stateStore.run('r')?.state, 'assigned');
    apply({ type: 'run-start', runId: 'r', term: 1, attempt: 1, atMs: 1_400 });
    assert.equal(stateStore.run('r')?.state, 'running');
    assert.deepEqual(apply(finish('r')), { ok: true });
    assert.equal(stateStore.run('r')?.state, 'succeeded');
    assert.equal(stateStore.activeRuns().length, 0);
  });

  test('a result with a stale attempt or term is refused, and so is a second result', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: assignment() });
    apply({ type: 'run-requeue', runId: 'r', attempt: 1, reason: 'node gone', atMs: 1_500 });
    assert.deepEqual(apply(finish('r', 1)), { ok: false, code: 'STALE' });
    apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 2, term: 3 }) });
    assert.deepEqual(apply(finish('r', 1, 3)), { ok: false, code: 'STALE' });
    assert.deepEqual(apply(finish('r', 2, 1)), { ok: false, code: 'STALE' });
    assert.deepEqual(apply(finish('r', 2, 3)), { ok: true });
    assert.deepEqual(apply(finish('r', 2, 3)), { ok: false, code: 'STALE' });
    assert.equal(stateStore.run('r')?.attempts, 2);
  });

  test("a run's assignment is accepted only with the next attempt number", () => {
    const { apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: null });
    const ahead = { type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 2 }) } as const;
    assert.deepEqual(apply(ahead), { ok: false, code: 'STALE' });
  });

  test(`a run is lost after ${MAX_ATTEMPTS} attempts`, () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: null });
    for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt += 1) {
      assert.equal(stateStore.run('r')?.state, 'queued');
      apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt }) });
      apply({ type: 'run-requeue', runId: 'r', attempt, reason: 'node gone', atMs: 1 });
    }
    assert.equal(stateStore.run('r')?.state, 'lost');
    assert.match(stateStore.run('r')?.error ?? '', /node gone/);
  });

  test('attempts that end in a graceful shutdown are exempt from the attempt limit, up to a cap', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: null });
    const fail = (attempt: number, excused: boolean): string | undefined => {
      apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt }) });
      const step = { type: 'run-requeue', runId: 'r', attempt, reason: 'node gone', atMs: 1 } as const;
      apply(excused ? { ...step, excused } : step);
      return stateStore.run('r')?.state;
    };
    let attempt = 0;
    while (attempt < MAX_ATTEMPTS * 2) assert.equal(fail(++attempt, true), 'queued');
    for (let counted = 1; counted < MAX_ATTEMPTS; counted++) assert.equal(fail(++attempt, false), 'queued');
    assert.equal(fail(++attempt, false), 'lost');

    apply({ type: 'run-create', spec: spec('s'), assignment: null });
    for (let tried = 1; tried <= MAX_EXCUSED + MAX_ATTEMPTS; tried++) {
      assert.equal(stateStore.run('s')?.state, 'queued');
      apply({ type: 'run-assign', runId: 's', assignment: assignment({ attempt: tried }) });
      apply({ type: 'run-requeue', runId: 's', attempt: tried, reason: 'stop', atMs: 1, excused: true });
    }
    assert.equal(stateStore.run('s')?.state, 'lost');
  });

  test('a benchmark run is not retried on another node', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('b', { purpose: 'benchmark' }), assignment: assignment() });
    apply({ type: 'run-requeue', runId: 'b', attempt: 1, reason: 'node gone', atMs: 1 });
    assert.equal(stateStore.run('b')?.state, 'lost');
  });

  test('cancelled runs stay cancelled', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r'), assignment: assignment() });
    assert.deepEqual(apply({ type: 'run-cancel', runId: 'r', atMs: 1 }), { ok: true });
    assert.deepEqual(apply(finish('r')), { ok: false, code: 'STALE' });
    assert.equal(stateStore.run('r')?.state, 'cancelled');
  });

  test('two submissions with the same idempotency key create only one run', () => {
    const { stateStore, apply } = earliestState();
    apply({ type: 'run-create', spec: spec('r', { idempotencyKey: 'k' }), assignment: null });
    const again = apply({ type: 'run-create', spec: spec('s', { idempotencyKey: 'k' }), assignment: null });
    assert.deepEqual(again, { ok: false, code: 'EXISTS', runId: 'r' });
    assert.equal(stateStore.run('s'), undefined);
    assert.equal(stateStore.runWithKey('k')?.spec.id, 'r');
  });

  test('the oldest finished runs are evicted with their idempotency keys, and unfinished runs are retained', () => {
    const { stateStore, apply } = earliestState({ keptFinishedRuns: 2 });
    for (const id of ['a', 'b', 'c', 'd']) {
      apply({
        type: 'run-create',
        spec: spec(id, { idempotencyKey: `key-${id}` }),
        assignment: assignment(),
      });
      if (id !== 'a') apply(finish(id));
    }
    assert.deepEqual(
      [...stateStore.runs()].map((run) => run.spec.id),
      ['a', 'c', 'd'],
    );
    assert.equal(stateStore.runWithKey('key-b'), undefined);
  });
});

test('a run keeps its parameters until it finishes, and then only their size and hash', () => {
  const { stateStore, apply } = earliestState();
  const parameters = '{"word":"ä"}';
  apply({ type: 'run-create', spec: spec('r', { parameters }), assignment: assignment() });
  apply({ type: 'run-requeue', runId: 'r', attempt: 1, reason: 'gone', atMs: 5 });
  assert.equal(stateStore.run('r')?.spec.parameters, parameters);
  apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 2 }) });
  apply(finish('r', 2));
  const over = stateStore.run('r')?.spec;
  assert.ok(over);
  assert.equal(over.parameters, null);
  assert.deepEqual([over.droppedParameters?.bytes, over.droppedParameters?.sha256.length], [13, 64]);
  assert.deepEqual(
    [parameters, '{"word":"o"}', null].map((text) => hasParameters(over, text)),
    [true, false, false],
  );
});

test('finished runs are also evicted to limit total output size, but the latest run is retained', () => {
  const { stateStore, apply } = earliestState({ keptFinishedBytes: 100 });
  const end = (id: string, bytes: number): void => {
    apply({ type: 'run-create', spec: spec(id), assignment: assignment() });
    const command = finish(id);
    const stdout = {
      kind: 'inline',
      encoding: 'utf8',
      data: 'x'.repeat(bytes),
      size: bytes,
      truncated: false,
    } as const;
    apply({ ...command, result: command.result && { ...command.result, stdout } });
  };
  const kept = () => [...stateStore.runs()].map((run) => run.spec.id);
  for (const [id, bytes] of [
    ['a', 40],
    ['b', 40],
    ['c', 20],
  ] as const)
    end(id, bytes);
  assert.deepEqual(kept(), ['a', 'b', 'c']);
  end('d', 1);
  assert.deepEqual(kept(), ['b', 'c', 'd']);
  end('e', 500);
  assert.deepEqual(kept(), ['e']);
  stateStore.reset();
  apply({ type: 'task-create', task: TASK });
  end('f', 90);
  end('g', 10);
  assert.deepEqual(kept(), ['f', 'g'], 'a reset clears the byte count');
});

test('the output of cancelled runs counts towards the size limit for finished runs', () => {
  const { stateStore, apply } = earliestState({ keptFinishedBytes: 100 });
  const stdout = {
    kind: 'inline',
    encoding: 'utf8',
    data: 'x'.repeat(60),
    size: 60,
    truncated: false,
  } as const;
  const { result } = finish('a');
  assert.ok(result);
  for (const runId of ['a', 'b']) {
    apply({ type: 'run-create', spec: spec(runId), assignment: assignment() });
    apply({ type: 'run-cancel', runId, atMs: 5 });
    apply({ type: 'run-result', runId, attempt: 1, term: 1, result: { ...result, stdout } });
  }
  assert.deepEqual([stateStore.run('a'), stateStore.run('b')?.result?.stdout], [undefined, stdout]);
});

test('a malformed log entry changes nothing', () => {
  const stateStore = new StateStore();
  const before = stateStore.fingerprint();
  for (const text of ['', '{', 'null', '{"type":"nope"}', '{"type":"constructor"}', '\u0000']) {
    assert.deepEqual(stateStore.apply(new TextEncoder().encode(text), 1), { ok: false, code: 'MALFORMED' });
  }
  assert.equal(stateStore.fingerprint(), before);
});

describe('models', () => {
  test('a new model becomes current only if it was trained from the current version', () => {
    const { stateStore, apply } = earliestState();
    assert.equal(stateStore.models.current, 0);
    const put = (changes: Parameters<typeof candidate>[0] = {}) =>
      apply({ type: 'model-put', model: candidate(changes) });
    assert.deepEqual(put(), { ok: true, modelVersion: 1 });
    assert.deepEqual(put(), { ok: false, code: 'STALE' });
    assert.deepEqual(put({ base: 1 }), { ok: true, modelVersion: 2 });
    assert.equal(stateStore.models.current, 2);
    assert.deepEqual(apply({ type: 'model-select', version: 1 }), { ok: true });
    assert.deepEqual(put({ base: 2 }), { ok: false, code: 'STALE' });
    assert.deepEqual(put({ base: 1 }), { ok: true, modelVersion: 3 });
    assert.deepEqual(
      stateStore.models.versions.map(({ version, base }) => [version, base]),
      [
        [1, 0],
        [2, 1],
        [3, 1],
      ],
    );
    assert.deepEqual(apply({ type: 'model-select', version: 4 }), { ok: false, code: 'NOT_FOUND' });
    assert.deepEqual(apply({ type: 'model-select', version: 0 }), { ok: true });
    assert.equal(stateStore.models.current, 0);
    assert.equal(stateStore.versions().models, 5);
  });

  test('the latest model versions are retained, and dropped candidates are recorded with their scores', () => {
    const { stateStore, apply } = earliestState();
    for (let base = 0; base < 20; base += 1) apply({ type: 'model-put', model: candidate({ base }) });
    const kept = stateStore.models.versions.map(({ version }) => version);
    assert.deepEqual([kept.length, kept[0], kept.at(-1)], [16, 5, 20]);
    assert.deepEqual(apply({ type: 'model-select', version: 4 }), { ok: false, code: 'NOT_FOUND' });
    const { sha256: _, size: __, ...dropped } = candidate({ base: 20, trainedAtMs: 9_000, seed: 8 });
    for (let i = 0; i < 20; i += 1) apply({ type: 'model-drop', model: dropped });
    assert.equal(stateStore.models.dropped.length, 16);
    assert.deepEqual(stateStore.models.dropped[0], dropped);
    assert.equal(stateStore.models.lastTraining()?.trainedAtMs, 9_000);
    assert.equal(stateStore.models.current, 20);
  });

  test('models are part of the fingerprint, and a reset clears them', () => {
    const { stateStore, apply } = earliestState();
    const before = stateStore.fingerprint();
    apply({ type: 'model-put', model: candidate() });
    assert.notEqual(stateStore.fingerprint(), before);
    stateStore.reset();
    assert.equal(stateStore.fingerprint(), new StateStore().fingerprint());
    assert.equal(stateStore.models.current, 0);
  });
});

const ids = fc.constantFrom('r1', 'r2', 'r3');
const small = fc.integer({ min: 1, max: 3 });
const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.record({ id: ids, placed: fc.boolean(), key: fc.constantFrom(null, 'k1', 'k2') }).map(
    ({ id, placed, key }): Command => ({
      type: 'run-create',
      spec: spec(id, { idempotencyKey: key }),
      assignment: placed ? assignment() : null,
    }),
  ),
  fc.record({ runId: ids, attempt: small, term: small }).map(
    ({ runId, attempt, term }): Command => ({
      type: 'run-assign',
      runId,
      assignment: assignment({ attempt, term }),
    }),
  ),
  fc
    .record({ runId: ids, attempt: small, term: small })
    .map((fence): Command => ({ type: 'run-start', atMs: 5, ...fence })),
  fc
    .record({ runId: ids, attempt: small, term: small })
    .map(({ runId, attempt, term }) => finish(runId, attempt, term, { llc: LLC })),
  fc
    .record({ runId: ids, attempt: small })
    .map((fence): Command => ({ type: 'run-requeue', reason: 'because', atMs: 6, ...fence })),
  ids.map((runId): Command => ({ type: 'run-cancel', runId, atMs: 7 })),
  small.map((base): Command => ({ type: 'model-put', model: candidate({ base: base - 1 }) })),
  small.map((version): Command => ({ type: 'model-select', version: version - 1 })),
);

test("under any commands, a run's result is recorded at most once and never replaced", async () => {
  await fc.assert(
    fc.property(fc.array(anyCommand, { maxLength: 60 }), (commands) => {
      const { stateStore, apply } = earliestState();
      const over = new Map<string, string>();
      for (const command of commands) {
        apply(command);
        for (const run of stateStore.runs()) {
          const known = over.get(run.spec.id);
          if (known !== undefined) assert.equal(JSON.stringify(run), known);
          else if (isTerminal(run)) over.set(run.spec.id, JSON.stringify(run));
        }
      }
    }),
  );
});

test('applying the same log to two state stores gives the same state', async () => {
  await fc.assert(
    fc.property(fc.array(anyCommand, { maxLength: 40 }), (commands) => {
      const left = new StateStore();
      const right = new StateStore();
      for (const [index, command] of [
        { type: 'task-create', task: TASK } as Command,
        ...commands,
      ].entries()) {
        left.apply(encodeCommand(command), index + 1);
        right.apply(encodeCommand(command), index + 1);
      }
      assert.equal(left.fingerprint(), right.fingerprint());
    }),
  );
});

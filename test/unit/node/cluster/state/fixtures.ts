import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { ArraySpec } from '../../../../../protocols/schema/array.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { BASE_LEVEL, OLDEST_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { ModelVersion } from '../../../../../protocols/schema/model.ts';
import type { Assignment, RunResult, RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { resultOf, specOf } from '../../../../support/builders/entities.ts';

export const TASK: Task = {
  id: 'task-1',
  name: 'sort',
  fileName: 'sort.py',
  sha256: 'a'.repeat(64),
  size: 10,
  command: 'python3',
  secrets: [],
  createdAtMs: 1,
};

export const spec = (id: string, changes: Partial<RunSpec> = {}): RunSpec =>
  specOf({ id, taskId: TASK.id, ...changes });

export const arraySpec = (changes: Partial<ArraySpec> = {}): ArraySpec => ({
  id: 'a',
  tenant: 'default',
  functionName: 'f',
  taskId: 't',
  size: 2,
  range: null,
  template: { maxSlowdown: null },
  secrets: [],
  idempotencyKey: null,
  digest: 'a'.repeat(64),
  createdAtMs: 0,
  ...changes,
});

/** Expires a run that was queued for too long. */
export const EXPIRE = { type: 'run-expire', state: 'timed_out', reason: 'too late' } as const;

export function assignment(changes: Partial<Assignment> = {}): Assignment {
  return { node: 'node-a', domain: 0, ways: 4, term: 1, attempt: 1, atMs: 1_001, ...changes };
}

/** A state store with one task, and a function that applies commands to it as the log would. */
export function stateWithTask(
  options: ConstructorParameters<typeof StateStore>[0] = {},
  level = OLDEST_LEVEL,
): {
  readonly stateStore: StateStore;
  readonly apply: (command: Command) => ReturnType<StateStore['apply']>;
} {
  const stateStore = new StateStore(options);
  let index = 0;
  const apply = (command: Command): ReturnType<StateStore['apply']> => {
    index += 1;
    return stateStore.apply(encodeCommand(command), index);
  };
  apply({ type: 'task-create', task: TASK });
  if (level > BASE_LEVEL) apply({ type: 'feature-level', level, members: [] });
  return { stateStore, apply };
}

/** Like `stateWithTask`, in a cluster at this feature level. */
export const stateAtLevel = (level: number): ReturnType<typeof stateWithTask> => stateWithTask({}, level);

/** Like `stateWithTask`, at the start of a log, before any feature level. */
export const earliestState = (options: Parameters<typeof stateWithTask>[0] = {}) =>
  stateWithTask(options, BASE_LEVEL);

export const codeOf = (result: ReturnType<StateStore['apply']>): string => (result.ok ? 'OK' : result.code);

/** Replaces the state of `store` with a snapshot's, and returns the store. */
export function restoredFrom(snapshot: Iterable<Uint8Array>, store = new StateStore()): StateStore {
  const restoration = store.restore();
  for (const chunk of snapshot) restoration.take(chunk);
  restoration.finish();
  return store;
}

export const LLC = { ways: 16, wayBytes: 1024, cpuModel: 'test' } as const;

/** A model as the trainer proposes it, which scores better than its base. */
export function candidate(changes: Partial<ModelVersion> = {}): Omit<ModelVersion, 'version'> {
  const score = { loss: 1, within: 0.9, waysRatio: 1.2, questions: 100 };
  return {
    base: 0,
    sha256: 'b'.repeat(64),
    size: 1000,
    before: score,
    after: { ...score, loss: 0.5 },
    extent: { functions: 30, curves: 200, points: 3000 },
    learned: { tasks: 4, points: 20 },
    seed: 7,
    backend: 'cpu',
    node: 'node-a',
    trainedAtMs: 5_000,
    ...changes,
  };
}

export function finish(
  runId: string,
  attempt = 1,
  term = 1,
  result: Partial<RunResult> = {},
): Extract<Command, { type: 'run-finish' }> {
  return {
    type: 'run-finish',
    runId,
    term,
    attempt,
    state: 'succeeded',
    error: null,
    atMs: 2_000,
    result: resultOf(result),
  };
}

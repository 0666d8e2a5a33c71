/** Converts an applied command into a user-visible event. Pure, so every node derives the same event from an entry. */
import type { Command } from '../../../../protocols/schema/command.ts';
import { type ClusterEvent, MAX_REASON_LENGTH } from '../../../../protocols/schema/event.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import { isTerminal, type Run } from '../../../../protocols/schema/run.ts';
import type { Applied, StateStore } from '../../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../../cluster/state/types.ts';

export interface EventContext {
  /** The replicated state after the command was applied. */
  readonly stateStore: Pick<StateStore, 'run' | 'task' | 'member'>;
  /** The name of a removed member, or null if it is unknown. */
  readonly formerMember: (id: NodeId) => string | null;
}

/** An event without the fields that all events share. */
type EventBody = {
  [T in ClusterEvent['type']]: Omit<Extract<ClusterEvent, { type: T }>, 'id' | 'atMs'>;
}[ClusterEvent['type']];
type Step<T extends Command['type']> = Extract<Command, { type: T }>;

const truncate = (text: string): string => text.slice(0, MAX_REASON_LENGTH);

/** Returns the event for a command, or null if the command changed nothing that users follow. */
export function eventOf(
  command: Command,
  result: ApplyResult,
  { index, wasKnown, removed }: Applied,
  context: EventContext,
): ClusterEvent | null {
  if (!result.ok || wasKnown) return null;
  const body = bodyOf(command, result, removed, context);
  return body && { id: index, atMs: timeOf(command), ...body };
}

function bodyOf(
  command: Command,
  result: Extract<ApplyResult, { ok: true }>,
  former: Applied['removed'],
  context: EventContext,
): EventBody | null {
  const { stateStore } = context;
  const node = (id: NodeId) => ({
    node: id,
    nodeName: stateStore.member(id)?.name ?? context.formerMember(id),
  });
  switch (command.type) {
    case 'run-create':
    case 'run-assign':
    case 'run-start':
    case 'run-requeue':
    case 'run-finish':
    case 'run-expire':
    case 'run-cancel': {
      const run = stateStore.run('runId' in command ? command.runId : command.spec.id);
      if (run === undefined) return null;
      const names = { node, functionName: nameOfTask(run.spec.taskId, stateStore) };
      // Report only the start of a speculative attempt. If it wins, its result appears in the original run's event.
      if (run.spec.rivalOf !== undefined)
        return command.type === 'run-create'
          ? speculationEvent(stateStore.run(run.spec.rivalOf.runId), names)
          : null;
      return runEvent(command, run, names);
    }
    case 'task-create': {
      const { id, name, size, staged } = command.task;
      if (staged) return null;
      return { type: 'task-uploaded', taskId: id, functionName: name, ...ownerOf(command.task), size };
    }
    case 'task-delete':
      if (former?.staged) return null;
      return {
        type: 'task-deleted',
        taskId: command.taskId,
        functionName: former?.name ?? command.taskId,
        ...ownerOf(former ?? {}),
      };
    case 'profile-put': {
      const { taskId, inputSize, profiler, node: at } = command.profile;
      const functionName = nameOfTask(taskId, stateStore);
      const owner = ownerOf(stateStore.task(taskId) ?? {});
      return { type: 'task-benchmarked', taskId, functionName, ...owner, ...node(at), inputSize, profiler };
    }
    case 'member-put':
    case 'member-admit':
      return { type: 'member-joined', ...node(command.member.id) };
    case 'member-remove':
      return { type: 'member-left', node: command.id, nodeName: former?.name ?? null };
    case 'member-drain':
      return { type: command.drained ? 'member-drained' : 'member-undrained', ...node(command.id) };
    case 'master-begin':
      return { type: 'master-changed', ...node(command.id), term: command.term };
    case 'model-put':
      return { type: 'model-changed', version: result.modelVersion ?? 0 };
    case 'model-select':
      return { type: 'model-changed', version: command.version };
    default:
      return null;
  }
}

const ownerOf = ({ tenant }: { readonly tenant?: string }): { readonly tenant?: string } =>
  tenant === undefined ? {} : { tenant };

/** Returns a task's name, or its id if the task was deleted. The task of an unfinished run always exists. */
const nameOfTask = (id: string, stateStore: Pick<StateStore, 'task'>): string =>
  stateStore.task(id)?.name ?? id;

interface Names {
  readonly node: (id: NodeId) => { readonly node: NodeId; readonly nodeName: string | null };
  readonly functionName: string;
}

const runFields = ({ spec }: Run, { functionName }: Names) => ({
  runId: spec.id,
  taskId: spec.taskId,
  functionName,
  purpose: spec.purpose,
  ...ownerOf(spec),
});

function speculationEvent(run: Run | undefined, names: Names): EventBody | null {
  if (run?.rival === undefined) return null;
  const { node, afterMs, expectedMs } = run.rival;
  const seconds = { afterSeconds: afterMs / 1000, expectedSeconds: expectedMs / 1000 };
  return { type: 'run-raced', ...runFields(run, names), ...names.node(node), ...seconds };
}

function runEvent(
  command: Step<
    'run-create' | 'run-assign' | 'run-start' | 'run-requeue' | 'run-finish' | 'run-expire' | 'run-cancel'
  >,
  run: Run,
  names: Names,
): EventBody {
  const { assignment, attempts, result, error } = run;
  const about = runFields(run, names);
  const place = assignment && names.node(assignment.node);
  if (isTerminal(run)) {
    return {
      type: 'run-ended',
      ...about,
      ...(place ?? { node: null, nodeName: null }),
      attempt: attempts,
      state: run.state as Extract<EventBody, { type: 'run-ended' }>['state'],
      exitStatus: result?.exitStatus ?? null,
      seconds: result && result.executionTimeNs / 1e9,
      error: error && truncate(error),
    };
  }
  if (assignment === null || place === null) return { type: 'run-queued', ...about };
  const attempt = { ...about, ...place, attempt: assignment.attempt };
  switch (command.type) {
    case 'run-requeue':
      return { type: 'run-requeued', ...attempt, reason: truncate(command.reason) };
    // The program failed and will be retried.
    case 'run-finish':
      return { type: 'run-requeued', ...attempt, reason: truncate(error ?? '') };
    case 'run-start':
      return { type: 'run-started', ...attempt };
    default:
      return { type: 'run-placed', ...attempt, domain: assignment.domain, ways: assignment.ways };
  }
}

/** The time of the event, or null if the command has no timestamp. */
function timeOf(command: Command): number | null {
  switch (command.type) {
    case 'run-create':
      return command.assignment?.atMs ?? command.spec.createdAtMs;
    case 'run-assign':
      return command.assignment.atMs;
    case 'task-create':
      return command.task.createdAtMs;
    case 'profile-put':
      return command.profile.measuredAtMs;
    case 'member-put':
      return command.member.joinedAtMs;
    case 'model-put':
      return command.model.trainedAtMs;
    default:
      return 'atMs' in command ? (command.atMs ?? null) : null;
  }
}

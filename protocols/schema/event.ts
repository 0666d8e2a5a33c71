/**
 * Cluster events. Each derives from one log entry, so every node reports the same event with the same id. Events
 * include names as well as ids, but never a program's input or output.
 */
import Type from 'typebox';
import {
  Attempt,
  amount,
  DomainId,
  FunctionName,
  InputSize,
  moment,
  NodeId,
  name,
  nullable,
  oneOf,
  RunId,
  sentence,
  TaskId,
  Term,
  type Value,
  Ways,
  whole,
} from './fields.ts';
import { RunSpec, TERMINAL_STATES } from './run.ts';
import { ProfilerName } from './task.ts';
import { isWithin, TenantName, tenantOf } from './tenant.ts';

export const EventId = whole({
  description: "Index of the event's log entry. Ids increase, and are the same on every node.",
});
export type EventId = Value<typeof EventId>;

/** Events truncate reasons to this length. The run's record has the full text. */
export const MAX_REASON_LENGTH = 500;
const reason = (description: string) => sentence({ maxLength: MAX_REASON_LENGTH, description });

const head = {
  id: EventId,
  atMs: nullable(
    moment({ description: "Event time on the master's clock. Null for events from older versions." }),
  ),
};
const node = {
  node: NodeId,
  nodeName: nullable(
    name(64, { description: 'Node name. Null if the node left and its name is no longer retained.' }),
  ),
};
/** `tenant` is absent for the default tenant. */
const task = { taskId: TaskId, functionName: FunctionName, tenant: Type.Optional(TenantName) };
const run = { runId: RunId, ...task, purpose: RunSpec.properties.purpose };
const attempt = { ...run, ...node, attempt: Attempt };

const event = <const T extends string, const P extends Type.TProperties>(
  type: T,
  description: string,
  properties: P,
) => Type.Object({ type: Type.Literal(type), ...head, ...properties }, { description });

export const ClusterEvent = Type.Union([
  event('run-queued', 'A run was queued. A run that is placed immediately emits only `run-placed`.', run),
  event('run-placed', 'A run was placed on a node.', { ...attempt, domain: DomainId, ways: Ways }),
  event('run-started', "A run's program started. Runs shorter than about 50 ms omit this event.", attempt),
  event('run-requeued', 'An attempt failed and the run was requeued.', {
    ...attempt,
    reason: reason('Why the attempt failed.'),
  }),
  event(
    'run-raced',
    'A speculative attempt started on another node, because the run is much slower than expected.',
    {
      ...run,
      ...node,
      afterSeconds: amount({ description: 'Seconds since the first attempt was placed.' }),
      expectedSeconds: amount(),
    },
  ),
  event('run-ended', 'A run finished. Emitted once per run, whatever the outcome.', {
    ...run,
    node: nullable({ ...NodeId, description: 'Node of the last attempt. Null if the run was never placed.' }),
    nodeName: node.nodeName,
    attempt: Attempt,
    state: oneOf(TERMINAL_STATES),
    exitStatus: nullable(
      whole({ maximum: 255, description: 'Exit code of the program. Null if the run has no result.' }),
    ),
    seconds: nullable(amount({ description: 'Wall time of the program.' })),
    error: nullable(reason('The cause of the failure and its remedy.')),
  }),
  event('task-uploaded', 'A task was uploaded.', { ...task, size: whole({ description: 'Bytes.' }) }),
  event('task-benchmarked', 'A task was benchmarked at an input size.', {
    ...task,
    ...node,
    inputSize: InputSize,
    profiler: ProfilerName,
  }),
  event('task-deleted', 'A task and its profiles were deleted.', task),
  event('member-joined', 'A node joined the cluster.', node),
  event('member-left', 'A node was removed from the cluster.', node),
  event('member-drained', 'A node was drained and accepts no new runs.', node),
  event('member-undrained', 'A node accepts runs again.', node),
  event('master-changed', 'A master was elected or re-elected.', { ...node, term: Term }),
  event('model-changed', 'The current model version changed.', {
    version: whole({ description: 'Model version; 0 is the bundled model.' }),
  }),
  event(
    'events-missed',
    'The node no longer retains the requested events up to this id. Later events follow. Use `/runs` for the current state of runs.',
    { after: { ...EventId, description: 'The event id that the client asked to start after.' } },
  ),
  event(
    'events-ended',
    'The node no longer receives events and closes the stream. Resume at another node after this id.',
    { reason: reason('Why the stream ended.') },
  ),
]);
export type ClusterEvent = Value<typeof ClusterEvent>;

export const EVENT_TYPES: readonly ClusterEvent['type'][] = ClusterEvent.anyOf.map(
  ({ properties }) => properties.type.const,
);

/** Selects events. A null field matches everything. An `events-missed` event matches every filter. */
export interface EventFilter {
  readonly type: ClusterEvent['type'] | null;
  readonly run: string | null;
  /** A task id or a function name. */
  readonly task: string | null;
  /** A node id or name. */
  readonly node: string | null;
  /** Restricts run and task events to this tenant and its sub-tenants. */
  readonly within: string | null;
}

export function isWanted(event: ClusterEvent, { type, run, task, node, within }: EventFilter): boolean {
  if (event.type === 'events-missed') return true;
  if (within !== null && 'taskId' in event && !isWithin(tenantOf(event), within)) return false;
  const is = (wanted: string | null, ...keys: readonly string[]): boolean =>
    wanted === null || keys.some((key) => (event as Readonly<Record<string, unknown>>)[key] === wanted);
  return (
    is(type, 'type') && is(run, 'runId') && is(task, 'taskId', 'functionName') && is(node, 'node', 'nodeName')
  );
}

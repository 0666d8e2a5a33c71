/** The JSON schemas of events and event queries. */
import Type, { type Static } from 'typebox';
import { ClusterEvent, EVENT_TYPES, EventId } from '../../../../protocols/schema/event.ts';
import { FunctionName, name, RunId } from '../../../../protocols/schema/fields.ts';
import { jsonOf } from '../json.ts';

export const EventQuery = Type.Object({
  after: Type.Optional({
    ...EventId,
    description: 'Start after this event id; 0 replays all retained events. Default: only new events.',
  }),
  type: Type.Optional(Type.Enum([...EVENT_TYPES])),
  run: Type.Optional(RunId),
  task: Type.Optional({
    ...FunctionName,
    description: "Id of a task, or name of a function in the caller's tenant.",
  }),
  node: Type.Optional(name(128, { description: 'Peer id or name of a node.' })),
});

const EventJson = { ...jsonOf(ClusterEvent), title: 'Event' };
export type EventJson = Static<typeof EventJson>;

const example: EventJson = {
  type: 'run-ended',
  id: 4711,
  at: '2025-01-31T12:00:00.040Z',
  run_id: 'run123',
  task_id: 'task123',
  function_name: 'quick_sort',
  purpose: 'run',
  node: '12D3KooWExample',
  node_name: 'alpha',
  attempt: 1,
  state: 'succeeded',
  exit_status: 0,
  seconds: 0.015,
  error: null,
};

export const EventStream = {
  description: 'A stream of server-sent events. Each `data` field is JSON with this schema.',
  content: { 'text/event-stream': { schema: EventJson, example } },
};

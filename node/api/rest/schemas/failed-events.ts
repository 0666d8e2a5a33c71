/** Failed asynchronous events and the state of destinations, as JSON. */

import Type, { type Static } from 'typebox';
import { Qualifier } from '../../../../protocols/schema/alias.ts';
import { DESTINATION_KEYS, MAX_LISTED_EVENTS } from '../../../../protocols/schema/async-event.ts';
import { FunctionName, nullable, oneOf, RunId } from '../../../../protocols/schema/fields.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { OutletStatus } from '../../../master/async-events/delivery-loop.ts';
import type { Handled } from '../../../master/async-events/failed-events.ts';
import { invocationsOf } from '../../../master/async-events/records.ts';
import { documented, integer, Refusal, text } from './fields.ts';
import { PageQuery, pageProperties } from './pages.ts';

const { Optional } = Type;

const named = {
  tenant: Type.String(),
  function_name: Type.String(),
  qualifier: nullable(text('The alias or version that the event was sent to.')),
};

const FailedEvent = Type.Object({
  run_id: Type.String(),
  ...named,
  failed_at: Type.String({ format: 'date-time' }),
  attempts: Type.Integer(),
  error: Type.String(),
  event_bytes: Type.Integer(),
});

const DestinationState = Type.Object({
  ...named,
  destination: oneOf(Object.values(DESTINATION_KEYS), {
    description: 'The setting that names the destination.',
  }),
  pending: Type.Integer(),
  delivered: integer('Counted by the current master, like `dropped`.'),
  dropped: Type.Integer(),
  error: nullable(text('Why the pending deliveries wait.')),
  last_dropped: nullable(Type.Object({ run_id: Type.String(), reason: Type.String() })),
});

export const FailedEventQuery = Type.Object({
  function_name: Optional({ ...FunctionName, description: 'Only events of this function.' }),
  ...PageQuery,
});

const example = {
  run_id: 'run123',
  tenant: 'default',
  function_name: 'mail',
  qualifier: null,
  failed_at: '2025-01-31T12:00:00.000Z',
  attempts: 3,
  error: 'KeyError: address',
  event_bytes: 17,
};

export const FailedEventList = documented('FailedEventList', {
  description: 'Newest first.',
  properties: {
    failed_events: Type.Array(FailedEvent),
    ...pageProperties,
    destinations: Type.Array(DestinationState, { description: 'The destinations that have been used.' }),
  },
  examples: [{ failed_events: [example], total: 1, next: null, destinations: [] }],
});

export const EventAnswer = Type.Unknown({
  title: 'FailedEvent',
  description: 'The event as it was sent, or `{}` if the run had none.',
  examples: [{ to: 'ada' }],
});

const selection = {
  run_ids: Optional(Type.Array(RunId, { minItems: 1, maxItems: MAX_LISTED_EVENTS, uniqueItems: true })),
  function_name: Optional({
    ...FunctionName,
    description: 'All failed events of this function, oldest first.',
  }),
  until: Optional(
    Type.String({
      format: 'date-time',
      description: 'With `function_name`: only events that failed up to this time. Default: now.',
    }),
  ),
};

export const DiscardBody = documented('DiscardRequest', {
  properties: selection,
  examples: [{ run_ids: ['run123'] }],
});

export const ReplayBody = documented('ReplayRequest', {
  properties: {
    ...selection,
    to: Optional({
      ...Qualifier,
      description:
        'An alias or a version. Default: the alias that the event was sent to, or else the newest version.',
    }),
  },
  examples: [{ function_name: 'mail' }],
});

export const HandledEvents = documented('HandledEvents', {
  description: 'The events that left the list, and those that stay.',
  properties: {
    done: Type.Array(
      Type.Object({
        run_id: Type.String(),
        replay_run_id: nullable(text('The new run. Null after a discard.')),
      }),
    ),
    refused: Type.Array(Type.Object({ run_id: Type.String(), ...Refusal.properties })),
    remaining: integer(
      'About how many events of the function are left. Repeat the request with `until` to continue.',
    ),
    until: Type.String({ format: 'date-time' }),
    obstacle: nullable(text('Why the remaining events must wait, such as a full queue.')),
  },
  examples: [
    {
      done: [{ run_id: 'run123', replay_run_id: 'run124' }],
      refused: [],
      remaining: 0,
      until: '2025-01-31T12:00:00.000Z',
      obstacle: null,
    },
  ],
});

export function presentFailedEvent(run: Run): Static<typeof FailedEvent> {
  const { spec, state, error, finishedAtMs } = run;
  return {
    run_id: spec.id,
    tenant: tenantOf(spec),
    function_name: spec.functionName ?? '',
    qualifier: spec.qualifier ?? null,
    failed_at: new Date(finishedAtMs ?? 0).toISOString(),
    attempts: invocationsOf(run),
    error: error ?? (run.result ? `exit status ${run.result.exitStatus}` : state),
    event_bytes: spec.eventBlob?.size ?? Buffer.byteLength(spec.parameters ?? ''),
  };
}

export const presentDestination = ({
  outlet,
  lastDrop,
  ...counts
}: OutletStatus): Static<typeof DestinationState> => ({
  tenant: outlet.tenant,
  function_name: outlet.functionName,
  qualifier: outlet.qualifier,
  destination: DESTINATION_KEYS[outlet.kind],
  ...counts,
  last_dropped: lastDrop && { run_id: lastDrop.runId, reason: lastDrop.reason },
});

export const presentHandled = (
  handled: readonly Handled[],
): Pick<Static<typeof HandledEvents>, 'done' | 'refused'> => ({
  done: handled.flatMap((each) => (each.ok ? { run_id: each.runId, replay_run_id: each.value } : [])),
  refused: handled.flatMap((each) =>
    each.ok ? [] : { run_id: each.runId, code: each.error.code, message: each.error.message },
  ),
});

/** The live list of cluster events. */

import type { ComponentChildren } from 'preact';
import type { Event } from '../../../client/index.ts';
import { formatSeconds, plural } from '../../base/lib/format.ts';
import { isBad } from '../health/run-state.ts';
import { taskLabel } from './function-names.ts';
import { STATE_WORDS, StateMark } from './marks.tsx';
import { addressOf } from './route.ts';
import { MEMBER_WORDS, nodeOf } from './shared/event-text.ts';
import { events } from './state.ts';
import { formatClock } from './widgets.tsx';

/**
 * The maximum number of events shown. Events for queued and started runs are omitted, because each run gets a line
 * when it ends.
 */
const SHOWN_EVENTS = 32;

export function EventList() {
  const shown = events.value
    .filter(({ type }) => type !== 'run-queued' && type !== 'run-started')
    .slice(0, SHOWN_EVENTS);
  return (
    <section class="rail" aria-labelledby="events-title">
      <h2 id="events-title">Events</h2>
      {shown.length === 0 && <p class="soft">No events yet.</p>}
      <ol class="events">
        {shown.map((event) => (
          <li key={`${event.id}${'run_id' in event ? event.run_id : ''}`}>
            <time dateTime={event.at ?? ''}>{event.at === null ? '' : formatClock(event.at)}</time>
            <p>{describe(event)}</p>
          </li>
        ))}
      </ol>
    </section>
  );
}

/** Uses non-breaking spaces, so that a number and its unit stay on one line. */
const unbroken = (text: string): string => text.replaceAll(' ', '\u00a0');

const functionLink = ({ task_id, function_name }: { task_id: string; function_name: string }) => (
  <a href={addressOf('functions', task_id)}>{taskLabel(task_id, function_name)}</a>
);

function describe(event: Event): ComponentChildren {
  const run = 'run_id' in event && (
    <a href={addressOf('runs', event.run_id)}>{taskLabel(event.task_id, event.function_name)}</a>
  );
  switch (event.type) {
    case 'run-placed':
      return (
        <>
          {run}{' '}
          <span class="soft">
            assigned to {nodeOf(event)}, {unbroken(plural(event.ways, 'way'))}
          </span>
        </>
      );
    case 'run-requeued':
      return (
        <>
          {run} was requeued: {event.reason}
        </>
      );
    case 'run-raced':
      return (
        <>
          {run} is slow and got a speculative attempt <span class="soft">on {nodeOf(event)}</span>
        </>
      );
    case 'run-ended':
      return (
        <span class={isBad(event.state) ? 'bad' : ''}>
          <StateMark state={event.state} />
          {run} <span class={event.state === 'succeeded' ? 'hidden' : ''}>{STATE_WORDS[event.state]}</span>{' '}
          {event.seconds !== null && <span class="soft">{unbroken(formatSeconds(event.seconds))}</span>}
        </span>
      );
    case 'task-uploaded':
      return <>{functionLink(event)} was deployed</>;
    case 'task-benchmarked':
      return (
        <>
          {functionLink(event)} was benchmarked at size {event.input_size.toLocaleString('en')}
        </>
      );
    case 'task-deleted':
      return `A version of ${event.function_name} was deleted`;
    case 'member-joined':
    case 'member-left':
    case 'member-drained':
    case 'member-undrained':
      return `${nodeOf(event)} ${MEMBER_WORDS[event.type]}`;
    case 'master-changed':
      return (
        <strong>
          {nodeOf(event)} is master, term {event.term}
        </strong>
      );
    case 'model-changed':
      return `Predictor model version ${event.version} is active`;
    case 'events-missed':
      return 'Some earlier events are no longer available';
    case 'events-ended':
      return event.reason;
    default:
      // An event type from a newer release.
      return (event as Event).type;
  }
}

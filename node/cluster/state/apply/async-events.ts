/**
 * What becomes of a finished run's event. The run retains it while it is a failed event, or while a destination has
 * yet to get it.
 */
import type { DestinationKind } from '../../../../protocols/schema/async-event.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { eventSettingsOf, outletOf, referenceOfOutlet, taskOfOutlet } from '../event-settings.ts';
import { dropEvent, dropSecrets, withoutFailedEvent } from '../inputs.ts';
import { taskNamed } from '../references.ts';
import type { State } from '../registry.ts';
import { changed, type Handlers } from './handler.ts';

export const ASYNC_EVENT_HANDLERS = {
  'deliveries-settle': (state, { outlet, runIds }) => {
    state.deliveries.settle(outlet, runIds);
    for (const run of runsIn(state, runIds))
      if (!run.isFailedEvent && !state.deliveries.isPending(run)) state.runs.put(dropEvent(run));
    return changed(state, 'runs');
  },
  'failed-events-remove': (state, { runIds }) => {
    const { runs, archive, deliveries } = state;
    for (const run of runsIn(state, runIds)) runs.put(withoutFailedEvent(run, deliveries.isPending(run)));
    for (const run of runIds.flatMap((id) => archive.pinned.get(id) ?? []))
      archive.pinned.set(run.spec.id, withoutFailedEvent(run, deliveries.isPending(run)));
    return changed(state, 'runs');
  },
} satisfies Partial<Handlers>;

const runsIn = ({ runs }: State, ids: readonly string[]): Run[] =>
  ids.flatMap((id) => runs.get(id) ?? []).filter(({ finishedAtMs }) => finishedAtMs !== null);

/**
 * Queues the deliveries of a run that has just finished, and returns its record without the inputs that can go.
 * @param isWithdrawn whether a user cancelled this very run, or its own `after` condition did. Any other cancellation
 * is a failure of the event.
 */
export function retireInputs(state: State, finished: Run, isWithdrawn: boolean): Run {
  const run = dropSecrets(finished);
  const { spec } = run;
  if (spec.asyncEvent === undefined || spec.rivalOf !== undefined) return dropEvent(run);
  const hasOutcomes = state.versions.supports('eventOutcomes');
  if (hasOutcomes ? isWithdrawn : run.state === 'cancelled')
    return spec.asyncEvent.isReplay ? { ...run, isFailedEvent: true } : dropEvent(run);
  const hasFailed = run.state !== 'succeeded';
  const kinds: readonly DestinationKind[] = hasFailed ? ['onFailure', 'deadLetterQueue'] : ['onSuccess'];
  const named = outletOf(spec, 'onSuccess');
  const find = (reference: string) => taskNamed(state, reference, named.tenant);
  const task = hasOutcomes ? taskOfOutlet({ taskNamed: find }, named) : find(referenceOfOutlet(named));
  const settings = task ? eventSettingsOf(state.lambdaResources, task, named.qualifier) : {};
  const due = kinds.filter((kind) => settings[kind] !== undefined);
  for (const kind of due) state.deliveries.add({ ...named, kind }, spec.id, run.finishedAtMs ?? 0);
  if (hasFailed) return { ...run, isFailedEvent: true };
  return due.length > 0 ? run : dropEvent(run);
}

/** Commands for event sources. */
import type { EventSource } from '../../../../protocols/schema/event-source.ts';
import { taskNamed } from '../references.ts';
import type { State } from '../registry.ts';
import { EXISTS, NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const EVENT_SOURCE_HANDLERS = {
  'event-source-put': (state, { source, replaces }) => {
    const { id, settings, secrets } = source;
    const stored = state.eventSources.get(id);
    if (!state.versions.supports('eventSources') || (stored?.revision ?? null) !== replaces) return STALE;
    if (!state.clusterKeys.accepts(secrets)) return STALE;
    // A tenant with a function cannot be deleted, so this also proves that the tenant still exists.
    if (stored === undefined && !taskNamed(state, settings.functionName, settings.tenant)) return NOT_FOUND;
    if (isNameTaken(state, source)) return EXISTS;
    state.eventSources.put(source);
    return changed(state, 'tasks');
  },
  'event-source-delete': (state, { id }) =>
    state.eventSources.delete(id) ? changed(state, 'tasks') : NOT_FOUND,
} satisfies Partial<Handlers>;

/** Event sources and durable triggers share their names. */
export const isNameTaken = (state: State, { id, settings }: EventSource): boolean =>
  (state.triggers.named(settings)?.id ?? state.eventSources.named(settings)?.id ?? id) !== id;

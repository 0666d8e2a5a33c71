/** Commands for queue triggers. */
import { taskNamed } from '../references.ts';
import { EXISTS, NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const TRIGGER_HANDLERS = {
  'trigger-put': (state, { trigger }) => {
    const { settings } = trigger;
    if (!state.versions.supports('triggers') || !state.clusterKeys.accepts(trigger.secrets)) return STALE;
    // A tenant with a function cannot be deleted, so this also proves that the tenant still exists.
    if (!taskNamed(state, settings.functionName, settings.tenant)) return NOT_FOUND;
    if (
      state.triggers.get(trigger.id) ??
      state.triggers.named(settings) ??
      state.eventSources.named(settings)
    )
      return EXISTS;
    state.triggers.put(trigger);
    return changed(state, 'tasks');
  },
  'trigger-secrets': (state, { id, secrets, revision }) => {
    const trigger = state.triggers.get(id);
    if (trigger === undefined) return NOT_FOUND;
    if (revision < trigger.revision || !state.clusterKeys.accepts(secrets)) return STALE;
    state.triggers.put({ ...trigger, secrets, revision });
    return changed(state, 'tasks');
  },
  'trigger-delete': (state, { id }) => (state.triggers.delete(id) ? changed(state, 'tasks') : NOT_FOUND),
} satisfies Partial<Handlers>;

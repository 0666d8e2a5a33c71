/** Commands for profiles and predictor models. */
import { NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const MODEL_HANDLERS = {
  'profile-put': (state, { profile }) => {
    if (!state.tasks.get(profile.taskId)) return NOT_FOUND;
    state.profiles.put(profile);
    return changed(state, 'profiles');
  },
  'model-put': (state, { model }) => {
    const modelVersion = state.models.put(model);
    if (modelVersion === null) return STALE;
    changed(state, 'models');
    return { ok: true, modelVersion };
  },
  'model-drop': (state, command) => {
    state.models.drop(command.model);
    return changed(state, 'models');
  },
  'model-select': (state, command) =>
    state.models.select(command.version) ? changed(state, 'models') : NOT_FOUND,
} satisfies Partial<Handlers>;

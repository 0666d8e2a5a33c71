/** Commands for cron schedules. */
import { EXISTS, NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const SCHEDULE_HANDLERS = {
  'schedule-put': (state, command) =>
    state.schedules.put(command.schedule) ? changed(state, 'tasks') : EXISTS,
  'schedule-pause': (state, command) =>
    state.schedules.pause(command) ? changed(state, 'tasks') : NOT_FOUND,
  'schedule-skip': (state, command) => (state.schedules.skip(command) ? changed(state, 'tasks') : STALE),
  'schedule-delete': (state, command) =>
    state.schedules.delete(command.id) ? changed(state, 'tasks') : NOT_FOUND,
} satisfies Partial<Handlers>;

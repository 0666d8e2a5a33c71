/** The command that repairs the times which a master with a fast clock left in the future. */
import { changed, type Handlers } from './handler.ts';

export const CLOCK_HANDLERS = {
  'clock-rewind': (state, command) => {
    state.schedules.rewind(command);
    state.tenants.rewind(command);
    for (const record of state.blocks.all())
      if (record.chargedAtMs > command.afterMs) state.blocks.put({ ...record, chargedAtMs: command.atMs });
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

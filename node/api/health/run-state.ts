import type { Run } from '../../../client/index.ts';

/** Whether the state needs the user's attention. */
export const isBad = (state: Run['state']): boolean => ['failed', 'timed_out', 'lost'].includes(state);

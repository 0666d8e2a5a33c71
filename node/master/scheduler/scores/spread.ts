/** For a demand that sets `spread`, prefers the nodes that run the fewest `spread` demands of the same task. */
import { Tally } from '../capacity/tally.ts';
import type { Score } from '../types.ts';

export const spread: Score = {
  kind: 'sampled',
  code: 'spread',
  text: 'had more runs of its task',
  create: () => {
    const placed = new Tally<string>();
    return {
      prepare: (demand) => (demand.spread ? ({ node }) => placed.of(`${demand.taskId} ${node}`) : null),
      reserver: {
        reserve: (demand, { node }) => {
          if (demand.spread) placed.hold(demand.id, `${demand.taskId} ${node}`);
        },
        unreserve: (id) => placed.release(id),
      },
    };
  },
};

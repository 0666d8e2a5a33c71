/** Filters for the versions that mount volumes. */
import { Tally } from '../capacity/tally.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';

export const volumes: Filter = {
  kind: 'static',
  code: 'volume',
  text: 'did not have its volume',
  isSelective: true,
  key: ({ taskId }) => taskId,
  create: ({ volumesOf }) => ({
    prepare: ({ taskId, build }) => {
      const mounted = build === undefined && volumesOf?.(taskId);
      return mounted ? ({ node }) => mounted.areOn(node) : null;
    },
  }),
};

/** Further runs would hold CPUs of the node while they wait for the volume. */
export const volumeSlots: Filter = {
  kind: 'gate',
  code: 'volume-slots',
  text: 'had as many runs as may use its volume',
  waitText: 'earlier runs are using its volume',
  isSelective: true,
  key: ({ purpose }) => purpose,
  create: ({ volumesOf }) => {
    const running = new Tally<string>();
    const slotsOf = ({ purpose, taskId }: Demand) => purpose === 'run' && volumesOf?.(taskId)?.slots;
    return {
      prepare: (demand) => {
        const slots = slotsOf(demand);
        return slots ? () => running.of(demand.taskId) < slots : null;
      },
      reserver: {
        reserve: (demand) => {
          if (slotsOf(demand)) running.hold(demand.id, demand.taskId);
        },
        unreserve: (id) => running.release(id),
      },
    };
  },
};

/** The simple scores: preferred labels, idle cores, spreading and the load of direct calls. */

import { reservedCpus } from '../../../cluster/state/cpus.ts';
import { Tally } from '../capacity/tally.ts';
import type { Score } from '../types.ts';

/** Costs are rounded to this many steps per CPU, so that noise does not outweigh the later scores. */
const STEPS_PER_CPU = 4;

/** Prefers the nodes that have most of a demand's preferred labels. */
export const affinity: Score = {
  kind: 'exact',
  code: 'preferred-label',
  text: 'lacked a label that it prefers',
  create: () => ({
    prepare: ({ prefers }) =>
      prefers === undefined
        ? null
        : ({ labels }) => prefers.filter((label) => !labels?.includes(label)).length,
  }),
};

/**
 * Prefers a domain with an idle core to a domain where only SMT siblings of busy cores are free. Within a domain, the
 * kernel already prefers idle cores.
 */
export const idleCores: Score = {
  kind: 'exact',
  code: 'smt-sibling',
  text: 'had only SMT siblings of busy cores free',
  create: ({ offers, resources }) => ({
    prepare: (demand) => {
      const { smt, idleCore } = offers().counts;
      // Skip a demand with `spread`, because this exact score would outweigh the spreading that the caller requested.
      if (smt === 0 || idleCore === 0 || demand.spread) return null;
      return (domain) => {
        const siblings = domain.cpus - (domain.cores ?? domain.cpus);
        return resources.freeCpus(domain) - siblings >= reservedCpus(demand) ? 0 : 1;
      };
    },
  }),
};

/** For a demand that sets `spread`, prefers the nodes that run the fewest `spread` demands of the same task. */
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

/**
 * Prefers domains whose unreserved CPUs are not busy with direct function calls. Such calls reserve no CPU, so they
 * never prevent a run's placement. They have CPU priority, however, so they slow the run down.
 */
export const callLoad: Score = {
  kind: 'sampled',
  code: 'call-load',
  text: 'had more of its free CPUs in use by direct calls',
  create: ({ measurements, resources }) =>
    measurements === undefined
      ? null
      : {
          prepare: (demand) => {
            if (!measurements.hasCallLoad) return null;
            return (domain) => {
              const left = Math.max(0, resources.freeCpus(domain) - reservedCpus(demand));
              return Math.round(STEPS_PER_CPU * Math.max(0, measurements.callCpus(domain) - left));
            };
          },
        },
};

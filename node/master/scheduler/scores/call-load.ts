/**
 * Prefers domains whose unreserved CPUs are not busy with direct function calls. Such calls reserve no CPU, so they
 * never prevent a run's placement. They have CPU priority, however, so they slow the run down.
 */
import { reservedCpus } from '../../../cluster/state/cpus.ts';
import type { Score } from '../types.ts';

/** Costs are rounded to this many steps per CPU, so that noise does not outweigh the later scores. */
const STEPS_PER_CPU = 4;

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

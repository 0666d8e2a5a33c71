/**
 * Prefers domains whose free CPUs direct calls leave idle. Calls reserve nothing and have CPU priority, so their load
 * never keeps a run off a CPU, but it slows the run down.
 */
import { reservedCpus } from '../../state/cpus.ts';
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

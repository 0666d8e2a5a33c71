/** CPUs and memory: whether a node is large enough, and whether enough is free. */

import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import { reservedCpus } from '../../../cluster/state/cpus.ts';
import { mayWaiveCpu } from '../demand.ts';
import type { Filter } from '../types.ts';

export const cpuCount: Filter = {
  kind: 'static',
  code: 'cpu-count',
  text: 'had too few CPUs in one LLC domain',
  // This key includes everything in `needs`, so it also covers the other filters in this file.
  key: ({ needs, concurrency }) => (concurrency === undefined ? needs : [needs, concurrency]),
  create: () => ({
    prepare: ({ needs }) => {
      const cpus = needs?.cpus;
      return cpus === undefined ? null : (domain) => cpus <= domain.cpus;
    },
  }),
};

export const memorySize: Filter = {
  kind: 'static',
  code: 'memory-size',
  text: 'had too little memory for it',
  create: ({ resources }) => ({
    prepare: ({ needs }) => {
      const bytes = needs?.memoryBytes;
      return bytes === undefined ? null : ({ node }) => bytes <= resources.maxBytes(node);
    },
  }),
};

export const freeCpus: Filter = {
  kind: 'capacity',
  code: 'free-cpus',
  text: ({ needs }) => ((needs?.cpus ?? 1) > 1 ? 'had too few CPUs free' : 'had no CPU free'),
  create: ({ resources }) => ({
    prepare: (demand) => {
      const cpus = reservedCpus(demand);
      return (domain) => resources.freeCpus(domain) >= cpus;
    },
  }),
};

export const freeMemory: Filter = {
  kind: 'capacity',
  code: 'free-memory',
  text: 'had too little memory free',
  create: ({ resources }) => ({
    prepare: ({ needs }) => {
      const bytes = needs?.memoryBytes;
      return bytes === undefined ? null : ({ node }) => bytes <= resources.freeBytes(node);
    },
  }),
};

/** The share of a node's memory that must stay free. */
const MIN_AVAILABLE_SHARE = 0.1;

/**
 * Runs that were measured to need less than a CPU can outnumber a node's CPUs. This filter admits such extra runs only
 * while the node has free memory. Gossip lags, so the memory of placed runs is subtracted even if the node's reported
 * free memory already reflects them. As a result, these runs take at most half of the free memory.
 */
export const measuredMemory: Filter = {
  kind: 'capacity',
  code: 'measured-memory',
  text: 'had too little memory free for another process of its function',
  waitText: 'too little memory is free for another process of its function',
  isSelective: true,
  key: ({ taskId }) => taskId,
  create: ({ measurements, resources, node: statusOf }) => {
    if (measurements === undefined || statusOf === undefined) return null;
    return {
      prepare: ({ measured }) =>
        measured === undefined
          ? null
          : ({ node }) => {
              const { cpus = 0, memoryBytes = 0, freeMemoryBytes = 0 } = statusOf(node) ?? {};
              const held = measurements.heldOn(node);
              const available = freeMemoryBytes - MIN_AVAILABLE_SHARE * memoryBytes;
              const free = Math.min(available, resources.freeBytes(node)) - held.memoryBytes;
              return held.runs < cpus || measured.memoryBytes === 0 || measured.memoryBytes <= free;
            },
    };
  },
};

/** A schedule's copies, or builds, outnumber a domain's CPUs only while this share of the node's memory is free. */
export const MIN_FREE_MEMORY_SHARE = 0.25;

export function hasFreeShare(notice: Partial<CapacityNotice> | undefined, share: number): boolean {
  const { memoryBytes = 0, freeMemoryBytes = 0 } = notice ?? {};
  return freeMemoryBytes >= share * memoryBytes;
}

/**
 * The CPUs do not bound the number of runs whose CPU is waived, so such runs outnumber them only while the node has
 * free memory. A release command is exempt, because its deploy may be the remedy, and a function has only one.
 */
export const waivedMemory: Filter = {
  kind: 'gate',
  code: 'waived-memory',
  text: 'had too little memory free beside its unfinished commands and scheduled runs',
  waitText: 'too little memory is free beside the unfinished commands and scheduled runs',
  isSelective: true,
  key: () => 'waived',
  create: ({ waivers, node: statusOf }) => {
    if (waivers === undefined || statusOf === undefined) return null;
    return {
      prepare: (demand) =>
        waivers.isEmpty || demand.purpose === 'release' || !mayWaiveCpu(demand)
          ? null
          : ({ node }) => {
              const notice = statusOf(node);
              return hasFreeShare(notice, MIN_AVAILABLE_SHARE) || waivers.countOn(node) < (notice?.cpus ?? 0);
            },
    };
  },
};

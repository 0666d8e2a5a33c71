/**
 * Filters that keep the copies of a schedule (its runs in progress) from using up what other work needs. They do not
 * apply to a schedule's only run. They are gates, so a run that they hold back never reserves a domain.
 */
import { reservedCpus, roundCpus } from '../../../cluster/state/cpus.ts';
import { type DomainOffer, keyOf, obtainableWays, onlyCountsWays, rangeOn } from '../capacity/offers.ts';
import { type Demand, isBestEffort, mayWaiveCpu, scheduleIdOf } from '../demand.ts';
import type { Accepts, Copy, Filter, PluginContext } from '../types.ts';
import { hasFreeShare, MIN_FREE_MEMORY_SHARE } from './cpu-memory.ts';

export const MAX_COPIES_PER_CPU = 16;

const copyFilter = (
  texts: Pick<Filter, 'code' | 'text'> & { readonly waitText: string },
  prepare: (demand: Demand, copies: readonly Copy[], context: PluginContext) => Accepts,
): Filter => ({
  ...texts,
  kind: 'gate',
  isSelective: true,
  key: scheduleIdOf,
  create: (context) => ({
    prepare: (demand) => {
      const copies = context.waivers?.copiesOf(demand) ?? [];
      return copies.length === 0 ? null : prepare(demand, copies, context);
    },
  }),
});

const copiesOn = (domain: DomainOffer, copies: readonly Copy[]): readonly Copy[] =>
  copies.filter((copy) => keyOf(copy) === keyOf(domain));

/** A schedule whose runs usually overlap needs all that its limits allow, or its backlog would grow. */
const areOnTime = (copies: readonly Copy[]): boolean => !copies.some(({ mayHang }) => mayHang);

/** Other work does not count the CPUs of copies, so the schedule itself must. */
export const copyLoad: Filter = copyFilter(
  {
    code: 'schedule-load',
    text: 'had no room beside the earlier runs of its schedule',
    waitText: 'earlier runs of its schedule have not finished, and there is no room for another',
  },
  (demand, copies, { resources, node: statusOf }) =>
    (domain) => {
      const here = copiesOn(domain, copies);
      const ownCpus = here.reduce((sum, { uncountedCpus }) => sum + uncountedCpus, 0);
      if (roundCpus(resources.freeCpus(domain) - ownCpus) < reservedCpus(demand)) return false;
      if (here.length < domain.cpus) return true;
      const hasMemory = hasFreeShare(statusOf?.(domain.node), MIN_FREE_MEMORY_SHARE);
      return hasMemory && here.length < MAX_COPIES_PER_CPU * domain.cpus;
    },
);

/** A deploy's release command, or another schedule, needs a slot of the same limits. */
export const lastSlot: Filter = copyFilter(
  {
    code: 'schedule-last-slot',
    text: 'had only the last slot of a concurrency limit free',
    waitText:
      'earlier runs of its schedule have not finished, and it may not take the last slot of its function or tenant',
  },
  (demand, copies, { slotsLeft, tenantWays, volumesOf }) => {
    const none = Number.POSITIVE_INFINITY;
    const volumeSlots = demand.purpose === 'run' ? volumesOf?.(demand.taskId)?.slots : undefined;
    const slots = Math.min(slotsLeft?.(demand) ?? none, (volumeSlots ?? none) - copies.length);
    const leavesOne = slots > 1 && (tenantWays?.(demand)?.free ?? none) >= 2 * demand.ways;
    return () => leavesOne || areOnTime(copies);
  },
);

/**
 * Reserved CPUs, memory and ways are never waived, so a copy must leave a CPU, and as much memory and as many ways as
 * it takes. It may fill a node without copies if that much stays free on another node.
 */
export const lastReservation: Filter = copyFilter(
  {
    code: 'schedule-last-reservation',
    text: 'would have had no CPU, memory or ways left for other work',
    waitText:
      'earlier runs of its schedule have not finished, and it may not reserve the last CPU, memory or ways',
  },
  (demand, copies, { resources, offers }) => {
    const cpus = mayWaiveCpu(demand) ? 0 : reservedCpus(demand);
    const bytes = demand.needs?.memoryBytes ?? 0;
    const leavesRoom = (domain: DomainOffer, taken: 0 | 1): boolean => {
      const ways = isBestEffort(demand) || onlyCountsWays(domain) ? 0 : rangeOn(domain, demand).least;
      return (
        resources.freeCpus(domain) >= taken * cpus + (cpus > 0 ? 1 : 0) &&
        resources.freeBytes(domain.node) >= (taken + 1) * bytes &&
        (ways === 0 || obtainableWays(domain) >= (taken + 1) * ways)
      );
    };
    return (domain) =>
      areOnTime(copies) ||
      leavesRoom(domain, 1) ||
      (copies.every(({ node }) => node !== domain.node) &&
        offers().some((other) => other.node !== domain.node && other.freeCpus > 0 && leavesRoom(other, 0)));
  },
);

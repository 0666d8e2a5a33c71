/**
 * Compares nodes for one function by the cost with which a node chooses among its LLC domains. Instead of the calls in
 * progress, it counts the mean load of each function. Pure.
 */
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import {
  type CallProfile,
  cacheCostOf,
  cpuCostOf,
  type DomainOption,
} from '../../../calls/host/domain-choice.ts';
import { HOP_MS } from '../../../calls/routing/call-delay.ts';

/** A move must save this share of CPU time, and `NOISE` of the present cost, which follows the measured loads. */
export const CLEAR_GAIN = 0.05;
export const NOISE = 0.25;
/** The cache never sends work to a node that would then be this loaded, and more so than its present one. */
export const MAX_LOAD = 0.7;
/**
 * Work leaves another tenant's node only while that keeps this share of the load of the destination, or the destination
 * stays below `IDLE_LOAD`. Traits come from the tenant's own code, so they must not buy it a node at others' expense.
 */
export const KEPT_LOAD = 0.5;
export const IDLE_LOAD = 0.25;
/** A neighbour with less than this share of a function's load claims no ways against it, so an idle one holds no node. */
const RIVAL_SHARE = 0.1;
/** Work that has no load yet counts as this many CPUs. */
const LEAST_CPUS = 0.001;

export interface Profile extends CallProfile {
  /** Only with a target: the pressure of neighbours above which time sharing pauses them. */
  readonly tolerance?: number;
}

/** What one function version does on one LLC domain. */
export interface Resident {
  readonly tenant: string;
  /** The CPUs that it uses on average. */
  readonly cpus: number;
  readonly profile: Profile;
}

export interface Domain {
  readonly cpus: number;
  readonly ways: number;
  readonly isPartitioned: boolean;
  /** Its cache, as a share of the cluster's largest. */
  readonly size: number;
  readonly residents: readonly Resident[];
}

/** What a function can expect on one node. */
export interface Outlook {
  readonly cpuCost: number;
  readonly cacheCost: number;
  readonly hasGuarantee: boolean;
  /** The node's mean load per CPU, without and with the function. */
  readonly loadWithout: number;
  readonly loadWith: number;
  readonly hasOtherTenant: boolean;
  /** The index of the domain that would get the calls. */
  readonly domain: number;
}

function optionOf(
  { cpus, ways, size, residents }: Domain,
  ownCpus: number,
  hasGuarantee: boolean,
): DomainOption {
  const load = { calls: 0, cpus: ownCpus, pressure: 0, sensitivity: 0, startingCpus: 0, runPressure: 0 };
  let claimed = 0;
  let taken = 0;
  for (const { cpus: used, profile } of residents) {
    load.cpus += used;
    load.pressure += used * profile.pressure;
    load.sensitivity += used * profile.sensitivity;
    // The calls of different functions often come together, so rare calls claim their ways in full.
    if (used >= RIVAL_SHARE * ownCpus) claimed += Math.max(1, used) * profile.neededWays;
    taken += used * profile.neededWays;
  }
  const room = hasGuarantee ? { freeWays: ways - claimed, isReady: true } : null;
  return { id: 0, cpus, ways, load, sharedWays: size * Math.max(1, ways - taken), room };
}

/** The CPUs whose work is paused on average. A call with a target pauses others for at most half of the time. */
function pausedCpus(residents: readonly Omit<Resident, 'tenant'>[]): number {
  const targets = residents.filter(({ profile }) => profile.tolerance !== undefined);
  let paused = 0;
  for (const { cpus, profile } of targets.length > 0 ? residents : []) {
    if (profile.tolerance !== undefined) continue;
    const pausing = sumOf(targets, (each) =>
      profile.pressure > (each.profile.tolerance ?? 0) ? each.cpus : 0,
    );
    paused += (cpus * pausing) / (1 + 2 * pausing);
  }
  return paused;
}

/** The pauses that the function would cause or suffer, as a share of its own CPU time. */
function pauseCostOf({ isPartitioned, residents }: Domain, ownCpus: number, profile: Profile): number {
  if (isPartitioned) return 0;
  const cpus = Math.max(LEAST_CPUS, ownCpus);
  return (pausedCpus([...residents, { cpus, profile }]) - pausedCpus(residents)) / cpus;
}

/**
 * @param domains those of the node, without the function itself
 * @param profileOn the function's traits, which depend on the domain's cache
 */
export function outlookOf(
  domains: readonly Domain[],
  { tenant, cpus }: Pick<Resident, 'tenant' | 'cpus'>,
  profileOn: (domain: number) => Profile,
): Outlook {
  const allCpus = domains.reduce((sum, each) => sum + each.cpus, 0);
  const residents = domains.flatMap((each) => each.residents);
  const usedCpus = residents.reduce((sum, each) => sum + each.cpus, 0);
  const costs = domains.map((each, domain) => {
    const profile = profileOn(domain);
    const hasGuarantee = each.isPartitioned && profile.neededWays > 0;
    const ownCpus = (cpus * each.cpus) / allCpus;
    const option = optionOf(each, ownCpus, hasGuarantee);
    const cacheCost = cacheCostOf(option, profile) + pauseCostOf(each, ownCpus, profile);
    return { domain, hasGuarantee, cpuCost: cpuCostOf(option), cacheCost };
  });
  return {
    ...costs.reduce((best, each) =>
      each.cpuCost + each.cacheCost < best.cpuCost + best.cacheCost ? each : best,
    ),
    loadWithout: usedCpus / allCpus,
    loadWith: (usedCpus + cpus) / allCpus,
    hasOtherTenant: residents.some((each) => each.tenant !== tenant),
  };
}

/** The share of its CPU time that a call loses if it leaves the node at which it enters. */
export const hopCostOf = (cpuMs: number): number => HOP_MS / Math.max(HOP_MS, cpuMs);

/** Whether the cache makes `to` clearly better, whatever the loads. */
export const hasBetterCache = (from: Outlook, to: Outlook): boolean =>
  from.cacheCost - to.cacheCost >= marginOf(from);

const marginOf = ({ hasGuarantee, cacheCost }: Outlook): number =>
  CLEAR_GAIN + (hasGuarantee ? 0 : NOISE * cacheCost);

/** Returns the share of CPU time that the function and its neighbours save on `to`, or 0 unless that is clear. */
export function gainOf(from: Outlook, to: Outlook, hopCost: number): number {
  if (to.loadWith > Math.max(MAX_LOAD, from.loadWith)) return 0;
  if (from.hasOtherTenant && to.loadWith > Math.max(IDLE_LOAD, from.loadWithout / KEPT_LOAD)) return 0;
  const gain = from.cacheCost + from.cpuCost - to.cacheCost - to.cpuCost - hopCost;
  return hasBetterCache(from, to) && gain >= marginOf(from) ? gain : 0;
}

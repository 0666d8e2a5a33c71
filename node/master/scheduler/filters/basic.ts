/** Filters that keep no state. */

import type { NodeId } from '../../../cluster/consensus/types.ts';
import { isAlone } from '../../../cluster/state/allocated-ways.ts';
import { type DomainOffer, fitsNow, keyOf, rangeOn } from '../capacity/offers.ts';
import { type Demand, isBestEffort } from '../demand.ts';
import type { Accepts, Filter } from '../types.ts';

/** Returns a predicate that rejects the given nodes, or null if the set is empty. */
export const excluding = (nodes: ReadonlySet<NodeId>): Accepts | null =>
  nodes.size === 0 ? null : ({ node }) => !nodes.has(node);

const takesRuns: Accepts = (domain) => domain.takesRuns !== false;

export const drain: Filter = {
  kind: 'static',
  code: 'drained',
  text: 'accepted no runs',
  create: () => ({ prepare: () => takesRuns }),
};

export const pinned: Filter = {
  kind: 'static',
  code: 'pinned-elsewhere',
  text: 'did not have the LLC domain that it is pinned to',
  key: ({ pinnedTo }) => pinnedTo,
  create: () => ({
    prepare: ({ pinnedTo }) =>
      pinnedTo && (({ node, domain }) => node === pinnedTo.node && domain === pinnedTo.domain),
  }),
};

export const labels: Filter = {
  kind: 'static',
  code: 'required-label',
  text: 'lacked a label that it requires',
  key: ({ requires }) => requires,
  create: () => ({
    prepare: ({ requires }) =>
      requires === undefined ? null : (domain) => requires.every((label) => domain.labels?.includes(label)),
  }),
};

export const freeWays: Filter = {
  kind: 'ways',
  code: 'free-ways',
  text: 'had too few ways free',
  key: ({ measure }) => measure,
  create: () => ({ prepare: (demand) => (domain) => fitsNow(domain, demand, rangeOn(domain, demand).least) }),
};

const waysKey = (domain: DomainOffer): string => `${keyOf(domain)} ways`;

/**
 * Returns the key of what a starving (long-waiting) demand reserves. While other guaranteed runs block the demand, the
 * demand reserves only the domain's cache ways. Best-effort runs may keep using the CPUs, because their ways can be
 * reclaimed. If the demand still does not fit once the ways are available, it reserves the whole domain.
 */
export function reservationKey(demand: Demand, domain: DomainOffer): string {
  const needsOnlyWays = !isBestEffort(demand) && !isAlone(demand) && demand.needs === undefined;
  return needsOnlyWays && (domain.dedicated ?? 0) > 0 ? waysKey(domain) : keyOf(domain);
}

export const starvation: Filter = {
  kind: 'gate',
  code: 'starvation',
  text: 'was reserved for a starving run',
  create: () => ({
    prepare: (demand, kept) =>
      kept.size === 0
        ? null
        : (domain) => !kept.has(keyOf(domain)) && (isBestEffort(demand) || !kept.has(waysKey(domain))),
  }),
};

export const dispatchCredit: Filter = {
  kind: 'gate',
  code: 'dispatch-credit',
  text: 'had refused earlier runs, or not acknowledged them yet',
  create: ({ credit }) => {
    if (credit === undefined) return null;
    const hasCredit: Accepts = ({ node }) => credit(node) > 0;
    return { prepare: () => hasCredit };
  },
};

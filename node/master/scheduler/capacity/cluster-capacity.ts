/**
 * Aggregate capacity of the cluster. It determines how generously runs are given cache ways, and which cache geometry
 * is assumed when a run's ways are chosen.
 */

import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { DomainOffer } from './offers.ts';

/** Up to this many domains, it is cheap to scan them all for each submitted run. */
const MAX_UNCACHED_DOMAINS = 64;
const FRESH_MS = 250;

export interface ClusterCapacityDependencies {
  /** The master's own node. */
  readonly self: NodeId;
  readonly domains: () => readonly DomainOffer[];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/**
 * Computes the aggregate on demand. With more than `MAX_UNCACHED_DOMAINS` domains, the result is cached for
 * `FRESH_MS`.
 */
export class ClusterCapacity {
  readonly #deps: ClusterCapacityDependencies;
  #known: { readonly view: ClusterCapacityView; readonly untilMs: number } | null = null;

  constructor(dependencies: ClusterCapacityDependencies) {
    this.#deps = dependencies;
  }

  view(): ClusterCapacityView {
    const { self, domains, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (this.#known !== null && nowMs < this.#known.untilMs) return this.#known.view;
    const all = domains();
    const view = { typical: typicalDomain(all, self), freeWays: freeWaysOf(all, self) };
    this.#known = { view, untilMs: all.length <= MAX_UNCACHED_DOMAINS ? nowMs : nowMs + FRESH_MS };
    return view;
  }
}

export interface ClusterCapacityView {
  /** A domain with the most common cache geometry. Undefined until some node has reported its capacity. */
  readonly typical: DomainOffer | undefined;
  readonly freeWays: number;
}

/** The free cache ways counted for one node are capped at this multiple of the median node's ways. */
const LARGEST_SHARE = 4;

/**
 * Returns the cluster's free ways, which determine its generosity. Each node's contribution is capped, so that a node
 * that claims thousands of ways cannot cause over-allocation on other nodes. `self` is exempt from the cap, because
 * with two nodes the median is the smaller node, which may claim almost no ways.
 */
export function freeWaysOf(domains: readonly DomainOffer[], self: NodeId): number {
  const sum = (of: readonly DomainOffer[], what: 'ways' | 'freeWays'): number =>
    of.reduce((total, domain) => total + domain[what], 0);
  const nodes = Map.groupBy(domains, ({ node }) => node);
  const sizes = [...nodes.values()].map((of) => sum(of, 'ways')).sort((left, right) => left - right);
  const most = LARGEST_SHARE * (sizes[Math.floor((sizes.length - 1) / 2)] ?? 0);
  return [...nodes].reduce((total, [node, of]) => {
    const free = sum(of, 'freeWays');
    return total + (node === self ? free : Math.min(most, free));
  }, 0);
}

/**
 * Returns a domain with the most common cache geometry, for which ways are chosen. Ties go to the geometry of `self`,
 * then to the geometry with more ways. Each node has one vote, so a single node cannot impose a geometry that only it
 * reports.
 */
export function typicalDomain(domains: readonly DomainOffer[], self: NodeId): DomainOffer | undefined {
  const kinds = Map.groupBy(domains, ({ ways, wayBytes, cpus }) => `${ways} ${wayBytes} ${cpus}`).values();
  const votes = [...kinds].flatMap((those) => {
    const nodes = new Set(those.map(({ node }) => node));
    const [domain] = those;
    return domain ? [{ domain, nodes: nodes.size, isOwn: nodes.has(self) }] : [];
  });
  votes.sort(
    (left, right) =>
      right.nodes - left.nodes ||
      Number(right.isOwn) - Number(left.isOwn) ||
      right.domain.ways - left.domain.ways,
  );
  return votes[0]?.domain;
}

/** What the cluster has as a whole, of which follows what ways are chosen for, and how generously. */
import type { NodeId } from '../../consensus/types.ts';
import type { Clock } from '../../lib/ports.ts';
import type { DomainOffer } from './offers.ts';

/** Of so many domains it takes no time to look at all for each run that is handed in. */
const FEW = 64;
const FRESH_MS = 250;

export interface ClusterCapacityDependencies {
  /** This node, the master. */
  readonly self: NodeId;
  readonly domains: () => readonly DomainOffer[];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** As of now; of many domains as of a moment ago. */
export class ClusterCapacity {
  readonly #deps: ClusterCapacityDependencies;
  #known: { readonly view: OutlookView; readonly untilMs: number } | null = null;

  constructor(dependencies: ClusterCapacityDependencies) {
    this.#deps = dependencies;
  }

  view(): OutlookView {
    const { self, domains, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (this.#known !== null && nowMs < this.#known.untilMs) return this.#known.view;
    const all = domains();
    const view = { typical: typicalDomain(all, self), freeWays: freeWaysOf(all, self) };
    this.#known = { view, untilMs: all.length <= FEW ? nowMs : nowMs + FRESH_MS };
    return view;
  }
}

export interface OutlookView {
  /** Undefined: nobody has been heard yet. */
  readonly typical: DomainOffer | undefined;
  readonly freeWays: number;
}

/** One node counts for at most so many times what the node in the middle has. */
const LARGEST_SHARE = 4;

/**
 * The free ways of the cluster, of which follows how generous it is. No other node counts for much more than the rest
 * has: one that says that it has thousands of ways would else have all others' lent too generously. `self` knows its own:
 * of two nodes the one in the middle is the smaller one, which may say that it has next to nothing.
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
 * The cache that most nodes have, of equals that of `self`, else the larger one: what ways are chosen for. Each node
 * counts once, so that none can have the ways of all others chosen for a cache that only it claims to have.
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

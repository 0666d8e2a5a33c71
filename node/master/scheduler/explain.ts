/** Records, as reason codes, why a demand got its node and what ruled out the other nodes. */
import { type Explanation, MAX_EXPLAINED_NODES } from '../../../protocols/schema/explanation.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { costOn, type DomainOffer, fitsNow } from './capacity/offers.ts';
import type { Step } from './plan.ts';

/** The codes that come from the planner rather than from a plugin. */
export const PLANNER_REASONS = {
  fit: 'had capacity for it',
  overcommit: 'had too few ways free, so best-effort runs share them',
  'fewer-ways': 'had fewer ways free than it benefits from',
  'looser-fit': 'had more ways free, which are left for larger runs',
  tie: 'also had capacity',
} as const;

export function explain(step: Step, nameOf: (node: NodeId) => string): Explanation {
  const { run, placement, offers, isOvercommitted } = step;
  const node = nameOf(placement.node);
  if (run.spec.pinnedTo !== null) return { node, code: 'pinned', others: [], omitted: 0 };
  const others: NodeId[] = [];
  for (const other of offers.nodes())
    if (other !== placement.node && others.push(other) === MAX_EXPLAINED_NODES) break;
  const byCode = Map.groupBy(others, (other) => reasonAgainst(offers.on(other), step));
  return {
    node,
    code: isOvercommitted ? 'overcommit' : 'fit',
    others: [...byCode].map(([code, nodes]) => ({ code, nodes: nodes.map(nameOf) })),
    omitted: offers.nodeCount - 1 - others.length,
  };
}

/**
 * Applies the rules in order to a node's domains, and returns the reason code of the rule that rejects the last
 * remaining domain.
 */
function reasonAgainst(domains: readonly DomainOffer[], step: Step): string {
  const { demand } = step;
  const chosen = step.offers.at(step.placement);
  let left = domains;
  const none = (accepts: (domain: DomainOffer) => boolean): boolean => {
    left = left.filter(accepts);
    return left.length === 0;
  };
  for (const { plugin, test } of step.filters)
    if (!(step.isOvercommitted && plugin.kind === 'ways') && none(test)) return plugin.code;
  for (const { plugin, test } of step.scores)
    if (none((domain) => test(domain) <= test(chosen))) return plugin.code;
  if (none((domain) => fitsNow(domain, demand))) return 'fewer-ways';
  return none((domain) => domain.freeWays - costOn(domain, demand) <= chosen.freeWays) ? 'looser-fit' : 'tie';
}

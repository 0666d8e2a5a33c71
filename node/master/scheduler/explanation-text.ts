/** Renders the scheduler's decisions as text. */
import type { Explanation } from '../../../protocols/schema/explanation.ts';
import type { Needs } from '../../../protocols/schema/fields.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { isAlone } from '../../cluster/state/allocated-ways.ts';
import { reservedCpus } from '../../cluster/state/cpus.ts';
import { type DomainOffer, rangeOn, waysOn } from './capacity/offers.ts';
import type { ResourceReservations } from './capacity/resources.ts';
import type { Demand } from './demand.ts';
import { PLANNER_REASONS } from './explain.ts';
import { PLUGINS } from './plugins.ts';

const TEXTS = new Map([
  ...Object.entries(PLANNER_REASONS),
  ...PLUGINS.map(({ code, text }) => [code, text] as const),
]);

/**
 * Describes why a run got its node. A record written below feature level 3 stores this text instead of reason codes.
 */
export function nodeReason({ spec, assignment }: Pick<Run, 'spec' | 'assignment'>): string | null {
  if (assignment?.explanation) return describeExplanation(assignment.explanation, spec);
  if (assignment?.lane !== undefined)
    return 'no capacity was free, so it joined a lane: it reuses the reservation of an earlier short run of its function';
  return assignment?.reason ?? null;
}

/** Renders a placement explanation as text, for example "a had room for it; b, c had no CPU free". */
export function describeExplanation({ node, code, others, omitted }: Explanation, demand: Demand): string {
  if (code === 'pinned') return `its benchmark stays on one LLC domain of ${node}`;
  const clauses = [{ code, nodes: [node] }, ...others].map((reason) => {
    const text = TEXTS.get(reason.code) ?? `(${reason.code})`;
    return `${reason.nodes.join(', ')} ${typeof text === 'string' ? text : text(demand)}`;
  });
  if (others.length === 0) clauses.push('no other node was responsive');
  if (omitted > 0) clauses.push(`${plural(omitted, 'other node')} not recorded`);
  return clauses.join('; ');
}

/**
 * Why a run is still queued, as a clause.
 * @param nearest the domain where the run would fit soonest; null if there is none
 */
export function describeWait(
  demand: Demand,
  nearest: DomainOffer | null,
  nameOf: (node: NodeId) => string,
  room: Pick<ResourceReservations, 'freeCpus' | 'freeBytes'>,
): string {
  const { requires = [], needs } = demand;
  if (nearest === null) {
    const which = requires.length === 0 ? 'that it may use' : `with the label ${requires.join(' and ')}`;
    const resourceClause = needs === undefined ? '' : ` and could give it ${formatNeeds(needs)}`;
    return `no node ${which} accepts runs now${resourceClause}`;
  }
  const { node, domain, freeWays } = nearest;
  const least = waysOn(nearest, rangeOn(nearest, demand).least);
  const needText = isAlone(demand)
    ? 'needs a whole LLC domain'
    : `needs ${least} ways and ${formatNeeds({ ...needs, cpus: reservedCpus(demand) })}`;
  const where = `LLC domain ${domain} of ${nameOf(node)}`;
  const memory =
    needs?.memoryBytes === undefined ? '' : ` and ${formatBytes(room.freeBytes(node))} of memory`;
  return `it ${needText}; the closest match, ${where}, has ${freeWays} ways and ${room.freeCpus(nearest)} CPUs${memory} free`;
}

/** Formats CPU and memory needs to complete the sentence "it needs …". */
function formatNeeds({ cpus = 1, memoryBytes }: Needs = {}): string {
  const processors = cpus === 1 ? 'a CPU' : `${cpus} CPUs`;
  return memoryBytes === undefined ? processors : `${processors} and ${formatBytes(memoryBytes)} of memory`;
}

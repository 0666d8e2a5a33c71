/** Why a run got its node, and what others lacked. It is told at the moment of the choice: later nobody knows. Pure. */
import type { Run } from '../../protocols/schema/run.ts';
import type { NodeId } from '../consensus/types.ts';
import { plural } from '../lib/format.ts';
import type { Offers } from './capacity/offer-index.ts';
import { costOn, type DomainOffer, hasLabels, isFit, keyOf, leastWays } from './capacity/offers.ts';
import type { ResourceReservations } from './filters/cpu-memory.ts';
import type { Avoided, Step } from './plan.ts';
import type { Preferences } from './scores/affinity.ts';

/** Of no more nodes is it told: each run keeps these words, and none may cost a look at all nodes. */
const MOST_OTHERS = 6;

/** As things stand before the run is held. */
export interface Circumstances {
  readonly offers: Pick<Offers, 'nodes' | 'nodeCount' | 'on'>;
  /** Whether it starts where there are too few ways for all. */
  readonly isCrowded: boolean;
  readonly kept: ReadonlySet<string>;
  readonly avoided: Avoided;
  readonly credit: (node: NodeId) => number;
  readonly room: Pick<ResourceReservations, 'hasRoom' | 'freeCpus'>;
  readonly preferences: Pick<Preferences, 'whyWorse'>;
  readonly nameOf: (node: NodeId) => string;
}

/** Clauses, such as "a had room for it; b, c had no CPU free". */
export function whyNode(step: Step, circumstances: Circumstances): string {
  const { offers, isCrowded, nameOf } = circumstances;
  const { node: chosen } = step.placement;
  if (step.run.spec.pinnedTo !== null) return `its benchmark stays on one LLC domain of ${nameOf(chosen)}`;
  const clauses = [
    isCrowded
      ? `${nameOf(chosen)} had too few ways free, but more gets done there by sharing than if it waited`
      : `${nameOf(chosen)} had room for it`,
  ];
  const others: NodeId[] = [];
  for (const node of offers.nodes()) if (node !== chosen && others.push(node) === MOST_OTHERS) break;
  for (const [lack, nodes] of Map.groupBy(others, (node) => lackOf(node, step, circumstances)))
    clauses.push(`${nodes.map(nameOf).join(', ')} ${lack}`);
  const untold = offers.nodeCount - 1 - others.length;
  if (others.length === 0) clauses.push('no other node was heard');
  if (untold > 0) clauses.push(`nothing is kept of ${plural(untold, 'other node')}`);
  return clauses.join('; ');
}

/** The first thing that none of its domains had, as in "it …" and "they …". */
function lackOf(node: NodeId, { run, placement }: Step, circumstances: Circumstances): string {
  const { offers, avoided, kept, credit, room, preferences } = circumstances;
  const { spec } = run;
  let left = offers.on(node);
  const none = (has: (offer: DomainOffer) => boolean): boolean => {
    left = left.filter(has);
    return left.length === 0;
  };
  const [cpus, least] = [spec.needs?.cpus ?? 1, leastWays(spec)];
  if (none((offer) => offer.takesRuns !== false)) return 'took no runs';
  if (none((offer) => hasLabels(offer, spec))) return 'lacked a label that it requires';
  if (avoided.has(node)) return whyAvoided(run);
  if (none((offer) => room.freeCpus(offer) >= cpus))
    return cpus > 1 ? 'had too few CPUs free' : 'had no CPU free';
  if (none((offer) => room.hasRoom(spec, offer))) return 'had too little memory for it';
  if (none((offer) => isFit(offer, spec, least))) return 'had too few ways free';
  if (none((offer) => !kept.has(keyOf(offer)))) return 'kept room for a run that had waited long';
  if (credit(node) <= 0) return 'had refused earlier runs, or not answered yet';
  const worse = preferences.whyWorse(spec, node, placement.node);
  if (worse !== null) return worse;
  if (none((offer) => isFit(offer, spec))) return 'had fewer ways free than help it';
  const own = offers.on(placement.node).find(({ domain }) => domain === placement.domain);
  return none((offer) => offer.freeWays - costOn(offer, spec) <= (own?.freeWays ?? 0))
    ? 'had more ways free, which are left for larger runs'
    : 'had room as well';
}

function whyAvoided({ spec, deaths }: Run): string {
  if (spec.rivalOf !== undefined) return 'had its first attempt, or could not start it';
  return deaths === undefined ? 'could not start its program' : 'had to be spared, since a node died with it';
}

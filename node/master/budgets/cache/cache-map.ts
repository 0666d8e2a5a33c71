/** What the functions of the cluster ask of each node's caches, from their mean loads and their predicted traits. */
import { toleratedPressure } from '../../../../predictor/interference.ts';
import type { RunSpec } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { type CacheTraits, profileOf } from '../../../calls/host/domain-choice.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { type DomainOffer, geometryKey } from '../../scheduler/capacity/offers.ts';
import type { FunctionBudget } from '../function-budget.ts';
import type { BlockLedger } from '../ledger.ts';
import { MeanUses, type Use } from './mean-uses.ts';
import { type Domain, type Outlook, outlookOf, type Profile, type Resident } from './node-choice.ts';

/** Predictions are costly, so traits are kept for this long, unless there is a new observation. */
const TRAITS_MS = 30_000;
/** The map is drawn again at most this often, or after a move. */
const DRAWN_MS = 1_000;
/** A drawing predicts for this long. The other functions keep their earlier traits, or wait for the next one. */
export const PREDICTING_MS = 20;
const UNMEASURED = { cpuShare: null, callMs: 0, startMs: 0 };

type Budget = Pick<FunctionBudget, 'task' | 'typicalCall' | 'guaranteedWays'>;

export interface CacheMapDependencies {
  readonly stateStore: Pick<StateStore, 'observations'>;
  readonly ledger: Pick<BlockLedger, 'ofTask' | 'workers'>;
  readonly domains: () => readonly DomainOffer[];
  readonly traitsOf: (spec: RunSpec, where: DomainOffer, processType?: string) => CacheTraits;
  readonly budgetOf: (taskId: string) => Budget | undefined;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** The calls of a function version, or its workers of one type. */
export interface Work {
  readonly budget: Budget;
  readonly processType?: string | undefined;
}

interface MappedDomain extends Domain {
  readonly offer: DomainOffer;
  readonly residents: (Resident & { readonly work: Work })[];
}

interface Drawing {
  readonly atMs: number;
  readonly largest: DomainOffer | undefined;
  readonly nodes: Map<NodeId, MappedDomain[]>;
  readonly isComplete: boolean;
}

interface Known {
  readonly atMs: number;
  readonly observations: unknown;
  readonly traits: CacheTraits;
  /** By cache geometry. */
  readonly profiles: Map<string, Profile>;
}

const bytesOf = ({ ways, wayBytes, reservedWays = 0 }: DomainOffer): number =>
  (ways + reservedWays) * wayBytes;

export class CacheMap {
  readonly uses = new MeanUses();
  readonly #deps: CacheMapDependencies;
  readonly #known = new WeakMap<Budget, Map<string | undefined, Known>>();
  #drawing: Drawing | null = null;

  constructor(dependencies: CacheMapDependencies) {
    this.#deps = dependencies;
  }

  get nodes(): NodeId[] {
    return [...this.#drawn().nodes.keys()];
  }

  /** False while the traits of some functions have never been predicted, as after a failover. */
  get isComplete(): boolean {
    return this.#drawn().isComplete;
  }

  /** Whether an observation or a benchmark shows how the work uses the cache. */
  isKnown(work: Work): boolean {
    const { largest } = this.#drawn();
    const traits = largest && this.#knownOf(work, largest).traits;
    return traits?.slowdowns !== undefined || traits?.pressure !== undefined;
  }

  /** The CPUs that the version uses on each of its nodes. */
  cpusByNode(taskId: string): Map<NodeId, number> {
    const byNode = new Map<NodeId, number>();
    for (const { node, cpus } of this.uses.of(taskId, this.#deps.clock.monotonicMs()))
      byNode.set(node, cpus + (byNode.get(node) ?? 0));
    return byNode;
  }

  /**
   * Returns null for a node that does not respond.
   * @param cpus the work's load that would be on the node
   */
  outlook(work: Work, node: NodeId, cpus: number): Outlook | null {
    const { nodes, largest } = this.#drawn();
    const domains = nodes.get(node);
    if (domains === undefined || largest === undefined) return null;
    const { task } = work.budget;
    return outlookOf(
      domains.map((each) => ({
        ...each,
        residents: each.residents.filter(
          ({ work: other }) => other.budget.task.id !== task.id || other.processType !== work.processType,
        ),
      })),
      { tenant: tenantOf(task), cpus },
      (at) => profileOn(work, this.#knownOf(work, largest), (domains[at] as MappedDomain).offer),
    );
  }

  move(taskId: string, from: NodeId, to: NodeId, { domain }: Pick<Outlook, 'domain'>): void {
    this.uses.move(taskId, from, {
      node: to,
      domain: this.#drawn().nodes.get(to)?.[domain]?.offer.domain ?? 0,
    });
    this.#drawing = null;
  }

  #drawn(): Drawing {
    const { domains, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    if (this.#drawing !== null && atMs - this.#drawing.atMs < DRAWN_MS) return this.#drawing;
    const offers = domains();
    const [largest] = offers.toSorted((a, b) => bytesOf(b) - bytesOf(a));
    const mapped = offers.map((offer): MappedDomain => {
      const size = bytesOf(offer) / Math.max(1, bytesOf(largest ?? offer));
      const { cpus, ways, isPartitioned = true } = offer;
      return { offer, cpus: Math.max(1, cpus), ways, isPartitioned, size, residents: [] };
    });
    const nodes = Map.groupBy(mapped, ({ offer }) => offer.node);
    let isComplete = true;
    // Separate budgets keep the renewals of many functions from starving a new one.
    const spentMs = { first: 0, again: 0 };
    for (const { work, node, domain, cpus } of this.#loads(atMs)) {
      const home = nodes.get(node)?.find(({ offer }) => offer.domain === domain);
      if (!home || !largest) continue;
      let known = this.#known.get(work.budget)?.get(work.processType);
      const kind = known === undefined ? 'first' : 'again';
      if (spentMs[kind] < PREDICTING_MS) {
        const sinceMs = clock.monotonicMs();
        known = this.#knownOf(work, largest);
        spentMs[kind] += clock.monotonicMs() - sinceMs;
      }
      isComplete &&= known !== undefined;
      if (known === undefined) continue;
      const profile = profileOn(work, known, home.offer);
      home.residents.push({ work, tenant: tenantOf(work.budget.task), cpus, profile });
    }
    this.#drawing = { atMs, largest, nodes, isComplete };
    return this.#drawing;
  }

  /** The work that uses CPUs, on the nodes on which it will stay. */
  *#loads(atMs: number): Generator<Use & { readonly work: Work }> {
    const { ledger, budgetOf } = this.#deps;
    for (const taskId of this.uses.taskIds) {
      const blocks = ledger.ofTask(taskId).filter(({ state }) => state !== 'draining');
      const budget = blocks.length > 0 ? budgetOf(taskId) : undefined;
      if (budget === undefined) continue;
      for (const use of this.uses.of(taskId, atMs))
        if (blocks.some(({ assignment }) => assignment.node === use.node)) yield { ...use, work: { budget } };
    }
    for (const { spec, assignment, state, processType } of ledger.workers()) {
      const cpus = state === 'draining' ? 0 : this.uses.ofWorker(spec.id);
      const budget = cpus > 0 ? budgetOf(spec.taskId) : undefined;
      if (budget)
        yield { node: assignment.node, domain: assignment.domain, cpus, work: { budget, processType } };
    }
  }

  /** Sensitivity and pressure refer to the largest cache, so that the costs of different caches are comparable. */
  #knownOf({ budget, processType }: Work, largest: DomainOffer): Known {
    const { stateStore, traitsOf, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    const observations = stateStore.observations.of(budget.task.id).at(-1);
    const byType = this.#known.get(budget) ?? new Map<string | undefined, Known>();
    const earlier = byType.get(processType);
    if (earlier && earlier.observations === observations && atMs - earlier.atMs < TRAITS_MS) return earlier;
    const traits = traitsOf(budget.typicalCall(), largest, processType);
    const known = { atMs, observations, traits, profiles: new Map() };
    this.#known.set(budget, byType.set(processType, known));
    return known;
  }
}

function profileOn({ budget, processType }: Work, { traits, profiles }: Known, offer: DomainOffer): Profile {
  const isPartitioned = offer.isPartitioned !== false;
  const key = `${isPartitioned} ${geometryKey(offer)}`;
  const known = profiles.get(key);
  if (known !== undefined) return known;
  const maxSlowdown = processType === undefined ? budget.task.settings?.maxSlowdown : undefined;
  const guaranteedWays = maxSlowdown !== undefined && isPartitioned ? budget.guaranteedWays(offer) : null;
  const policy = {
    ...traits,
    ...(maxSlowdown && { maxSlowdown }),
    ...(guaranteedWays && { guaranteedWays }),
  };
  const profile = {
    ...profileOf(policy, guaranteedWays !== null, UNMEASURED),
    ...(maxSlowdown && { tolerance: toleratedPressure(policy) }),
  };
  profiles.set(key, profile);
  return profile;
}

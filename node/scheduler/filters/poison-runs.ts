/**
 * Runs that may be what their nodes die of. A node dies for many reasons, and with it all of its runs are lost, so:
 *
 * 1. A death counts against a run only if that had started there within the half minute before. It is queued again, with the
 *    node's name on it, and goes to another node: to one without a vote, and without another such run, if there is room.
 *    While one more dead voter would cost the majority it goes to no voter for five seconds: one may come back.
 * 2. When a second node dies with it in the same way, and with no other run that had lost one, it is taken for the cause:
 *    it has failed.
 * 3. If there were several, nobody knows which it was, and none has failed. They start one at a time, the next when the
 *    last is over or has run for half a minute: whose node dies then is known.
 *
 * Two deaths of the same node speak against that node. Stops, drains and removals are no deaths.
 */
import type { Run } from '../../../protocols/schema/run.ts';
import { quorum } from '../../consensus/configuration.ts';
import type { Consensus, ConsensusStatus, NodeId } from '../../consensus/types.ts';
import type { Clock } from '../../lib/ports.ts';
import type { ApplyResult } from '../../state/types.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

/** What kills does so within this time of its start. */
const SOON_MS = 30_000;
/** For so long no voter is risked while the majority hangs on each: what supervises a daemon starts it again by then. */
const RECOVERY_MS = 5_000;
/** After the deaths of so many nodes it is tried by itself. */
const SEVERAL = 2;
const NONE: ReadonlySet<NodeId> = new Set();

const deathsOf = ({ deaths = [] }: Run): readonly NodeId[] => deaths;

/** Whether a run had started on its node shortly before that died; both by the clocks of masters. */
export const startedShortlyBefore = ({ assignment }: Run, diedAtMs: number): boolean =>
  assignment !== null && diedAtMs - assignment.atMs < SOON_MS;

/** Which of the runs that had just started on `node` it died of; null: that isn't known, or it was none of them. */
export function culpritOf(node: NodeId, runs: readonly Run[]): Run | null {
  const before = (run: Run): number => deathsOf(run).filter((other) => other !== node).length;
  const most = Math.max(1, ...runs.map(before));
  const [first, ...others] = runs.filter((run) => before(run) === most);
  return first !== undefined && others.length === 0 ? first : null;
}

export interface PoisonRunDetectorDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  /** Whether a node other than these has free ways for the demand now. */
  readonly fitsOther: (demand: Demand, than: ReadonlySet<NodeId>) => boolean;
  /** Whether a node other than these could start the run. */
  readonly hasOther: (run: Run, than: ReadonlySet<NodeId>) => boolean;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Where such runs are, and how they are kept from the next node. Others cost nothing here. */
export class PoisonRunDetector {
  readonly #deps: PoisonRunDetectorDependencies;
  /** Since when they wait. */
  readonly #waiting = new Map<string, number>();
  /** Those that have just got their place. */
  readonly #placed = new Map<string, { readonly node: NodeId; readonly sinceMs: number }>();
  /** Of those with which several nodes have died, the one that may start. */
  #tried: string | null = null;

  constructor(dependencies: PoisonRunDetectorDependencies) {
    this.#deps = dependencies;
  }

  /** Why a run that is queued has to wait, whatever is free, as a clause; null: it may start. */
  holds(run: Run): string | null {
    const deaths = deathsOf(run);
    if (deaths.length === 0) return null;
    const { id } = run.spec;
    this.#placed.delete(id);
    if (!this.#waiting.has(id)) this.#waiting.set(id, this.#deps.clock.monotonicMs());
    if (this.#sparesVoters(id) && !this.#deps.hasOther(run, new Set([...deaths, ...this.#voters()])))
      return 'its node died soon after it started, and losing any other node would break the quorum';
    if (deaths.length < SEVERAL) return null;
    if (this.#tried !== null && this.#tried !== id && !this.#isSettled(this.#tried))
      return `several nodes died while running it and others, so they are retried one at a time: run ${this.#tried} comes first`;
    this.#tried = id;
    return null;
  }

  /** It has its place, or is about to. */
  place({ spec, deaths }: Pick<Run, 'spec' | 'deaths'>, node: NodeId): void {
    if (deaths === undefined || this.#placed.get(spec.id)?.node === node) return;
    this.#waiting.delete(spec.id);
    this.#placed.set(spec.id, { node, sinceMs: this.#deps.clock.monotonicMs() });
    if (deaths.length >= SEVERAL) this.#tried = spec.id;
  }

  /** It is over. */
  forget(runId: string): void {
    this.#waiting.delete(runId);
    this.#placed.delete(runId);
    if (this.#tried === runId) this.#tried = null;
  }

  /** Nodes that a run is kept from: of what is wished for it, as much as there is room for. */
  keptFrom(demand: Demand): ReadonlySet<NodeId> {
    const { deaths = [] } = demand;
    if (deaths.length === 0) return NONE;
    const voters = this.#voters();
    if (this.#sparesVoters(demand.id)) return new Set([...deaths, ...voters]);
    const others = [...this.#placed].flatMap(([id, { node }]) => (this.#isSettled(id) ? [] : [node]));
    const wishes = [[...voters, ...others], voters, others].map((wish) => new Set([...deaths, ...wish]));
    return wishes.find((kept) => this.#deps.fitsOther(demand, kept)) ?? new Set(deaths);
  }

  #isSettled(runId: string): boolean {
    const placed = this.#placed.get(runId);
    return placed !== undefined && this.#deps.clock.monotonicMs() - placed.sinceMs >= SOON_MS;
  }

  #voters(): readonly NodeId[] {
    return this.#deps.consensus.status().configuration.voters;
  }

  #sparesVoters(runId: string): boolean {
    const sinceMs = this.#waiting.get(runId) ?? Number.NEGATIVE_INFINITY;
    const isNew = this.#deps.clock.monotonicMs() - sinceMs < RECOVERY_MS;
    return isNew && hangsOnEach(this.#deps.consensus.status());
  }
}

/** Whether a voter is missing, and without one more there is no majority. */
function hangsOnEach({ id, configuration, progress }: ConsensusStatus): boolean {
  const { voters } = configuration;
  const there = voters.filter((voter) => voter === id || progress.get(voter)?.active === true);
  return there.length < voters.length && there.length <= quorum(configuration);
}

export const poisonRuns: Filter = {
  kind: 'soft',
  code: 'poison-run',
  text: 'was avoided, because the run may crash nodes',
  create: ({ poison }) => (poison ? { prepare: (demand) => excluding(poison.keptFrom(demand)) } : null),
};

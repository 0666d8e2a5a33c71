/**
 * Detects runs that may crash their nodes. A node can die for many reasons and loses all of its runs, so:
 *
 * 1. A node's death counts against a run only if the run started there in the previous 30 s. The run records the node
 *    and is requeued for another one, preferably a non-voter with no other suspected run. If losing one more voter
 *    would break the quorum, the run avoids all voters for 5 s, so that a dead one can come back.
 * 2. If a second node dies in the same way, and no other run on it has lost as many nodes, the run is considered the
 *    cause and fails.
 * 3. If there were several such runs, the cause is unknown and none fails. They are retried one at a time, each after
 *    the previous one has finished or has run for 30 s, so that the next death identifies the cause.
 *
 * Two deaths of the same node implicate the node, not the run. Shutdowns, drains and removals are not deaths.
 */
import type { Run } from '../../../../protocols/schema/run.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { quorum } from '../../../cluster/consensus/configuration.ts';
import type { Consensus, ConsensusStatus, NodeId } from '../../../cluster/consensus/types.ts';
import type { ApplyResult } from '../../../cluster/state/types.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

/** A run is suspected only if its node dies within this time of the run's start. */
const SOON_MS = 30_000;
/** How long a suspected run avoids voters while the quorum is at risk: enough for a supervisor to restart a daemon. */
const RECOVERY_MS = 5_000;
/** Once this many nodes have died soon after starting a run, that run is retried in isolation. */
const ISOLATE_AFTER_LOSSES = 2;
const NONE: ReadonlySet<NodeId> = new Set();

const deathsOf = ({ deaths = [] }: Run): readonly NodeId[] => deaths;

/** Whether the run started shortly before its node died. Both times come from masters' clocks. */
export const startedShortlyBefore = ({ assignment }: Run, diedAtMs: number): boolean =>
  assignment !== null && diedAtMs - assignment.atMs < SOON_MS;

/**
 * Returns the run that crashed `node`, among `runs` that had just started on it. Null if there is no clear culprit.
 */
export function culpritOf(node: NodeId, runs: readonly Run[]): Run | null {
  const before = (run: Run): number => deathsOf(run).filter((other) => other !== node).length;
  const most = Math.max(1, ...runs.map(before));
  const [first, ...others] = runs.filter((run) => before(run) === most);
  return first !== undefined && others.length === 0 ? first : null;
}

export interface PoisonRunDetectorDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  /** Whether a node outside `than` has free ways for the demand now. */
  readonly fitsOther: (demand: Demand, than: ReadonlySet<NodeId>) => boolean;
  /** Whether a node outside `than` could start the run. */
  readonly hasOther: (run: Run, than: ReadonlySet<NodeId>) => boolean;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/**
 * Tracks runs that are suspected of crashing nodes, and restricts their placement. Tracking adds no work for other
 * runs.
 */
export class PoisonRunDetector {
  readonly #deps: PoisonRunDetectorDependencies;
  /** When each suspected run began to wait. */
  readonly #waiting = new Map<string, number>();
  /** Suspected runs that have been placed, with where and when. */
  readonly #placed = new Map<string, { readonly node: NodeId; readonly sinceMs: number }>();
  /** Of the runs that are retried in isolation, the id of the only one that may start now. */
  #tried: string | null = null;

  constructor(dependencies: PoisonRunDetectorDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Returns why a queued run must wait regardless of free capacity, as a clause for a message. Returns null if the run
   * may start.
   */
  holds(run: Run): string | null {
    const deaths = deathsOf(run);
    if (deaths.length === 0) return null;
    const { id } = run.spec;
    this.#placed.delete(id);
    if (!this.#waiting.has(id)) this.#waiting.set(id, this.#deps.clock.monotonicMs());
    if (this.#avoidsVoters(id) && !this.#deps.hasOther(run, new Set([...deaths, ...this.#voters()])))
      return 'its node died soon after it started, and losing any other node would break the quorum';
    if (deaths.length < ISOLATE_AFTER_LOSSES) return null;
    if (this.#tried !== null && this.#tried !== id && !this.#isSettled(this.#tried))
      return 'several nodes died while running it and others, so they are retried one at a time';
    this.#tried = id;
    return null;
  }

  /** Records a committed or pending placement. */
  place({ spec, deaths }: Pick<Run, 'spec' | 'deaths'>, node: NodeId): void {
    if (deaths === undefined || this.#placed.get(spec.id)?.node === node) return;
    this.#waiting.delete(spec.id);
    this.#placed.set(spec.id, { node, sinceMs: this.#deps.clock.monotonicMs() });
    if (deaths.length >= ISOLATE_AFTER_LOSSES) this.#tried = spec.id;
  }

  /** Discards everything that is tracked about a run. Call this when the run has finished. */
  forget(runId: string): void {
    this.#waiting.delete(runId);
    this.#placed.delete(runId);
    if (this.#tried === runId) this.#tried = null;
  }

  /**
   * Returns the nodes that a run must avoid. Optional exclusions are dropped if no node with capacity would remain.
   */
  excludedNodes(demand: Demand): ReadonlySet<NodeId> {
    const { deaths = [] } = demand;
    if (deaths.length === 0) return NONE;
    const voters = this.#voters();
    if (this.#avoidsVoters(demand.id)) return new Set([...deaths, ...voters]);
    const others = [...this.#placed].flatMap(([id, { node }]) => (this.#isSettled(id) ? [] : [node]));
    const preferences = [[...voters, ...others], voters, others].map(
      (preference) => new Set([...deaths, ...preference]),
    );
    return preferences.find((kept) => this.#deps.fitsOther(demand, kept)) ?? new Set(deaths);
  }

  #isSettled(runId: string): boolean {
    const placed = this.#placed.get(runId);
    return placed !== undefined && this.#deps.clock.monotonicMs() - placed.sinceMs >= SOON_MS;
  }

  #voters(): readonly NodeId[] {
    return this.#deps.consensus.status().configuration.voters;
  }

  #avoidsVoters(runId: string): boolean {
    const sinceMs = this.#waiting.get(runId) ?? Number.NEGATIVE_INFINITY;
    const isNew = this.#deps.clock.monotonicMs() - sinceMs < RECOVERY_MS;
    return isNew && isQuorumAtRisk(this.#deps.consensus.status());
  }
}

/** Whether a voter is unreachable and losing one more would break the quorum. */
function isQuorumAtRisk({ id, configuration, progress }: ConsensusStatus): boolean {
  const { voters } = configuration;
  const there = voters.filter((voter) => voter === id || progress.get(voter)?.active === true);
  return there.length < voters.length && there.length <= quorum(configuration);
}

export const poisonRuns: Filter = {
  kind: 'soft',
  code: 'poison-run',
  text: 'was avoided, because the run may crash nodes',
  create: ({ poison }) => (poison ? { prepare: (demand) => excluding(poison.excludedNodes(demand)) } : null),
};

/**
 * Aligns the Raft configuration with the member table, one change at a time. New members become learners, and are
 * promoted once they have caught up, aiming at an odd number of voters. Removed members leave the configuration, and a
 * voter that stays unresponsive or stalled is replaced.
 */

import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { memberToPlan, planMembership } from '../../cluster/consensus/membership.ts';
import type { Consensus, ConsensusStatus, NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';

const PERIOD_MS = 250;
/** How long a removed node stays in the Raft configuration: a few heartbeats. */
const LEAVE_MS = 1_000;

export interface AutopilotOptions {
  /** The maximum number of voters. */
  readonly voters: number;
  /** A voter that is unresponsive for this many milliseconds is replaced; null means never. */
  readonly replaceVoterAfter: number | null;
}

export interface AutopilotDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'changeConfiguration'>;
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Autopilot {
  readonly #options: AutopilotOptions;
  readonly #deps: AutopilotDependencies;
  /** When each removed node was first seen to be still in the Raft configuration (monotonic time). */
  readonly #leaving = new Map<NodeId, number>();
  /** When each unresponsive voter stopped responding (monotonic time). */
  readonly #unresponsiveSince = new Map<NodeId, number>();
  #stops: Cancel[] = [];
  #busy = false;

  constructor(options: AutopilotOptions, dependencies: AutopilotDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  start(): void {
    this.#stops = [
      this.#deps.clock.every(PERIOD_MS, () => void this.step()),
      this.#deps.stateStore.onApplied((command) => {
        if (command.type.startsWith('member-')) this.#deps.clock.after(0, () => void this.step());
      }),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  async step(): Promise<void> {
    if (this.#busy || this.#stops.length === 0) return;
    this.#busy = true;
    try {
      const change = this.#plan();
      if (!change) return;
      const outcome = await this.#deps.consensus.changeConfiguration(change);
      this.#deps.logger.info(
        { ...change, outcome: outcome.ok ? 'done' : outcome.error.code },
        'membership step',
      );
    } finally {
      this.#busy = false;
    }
  }

  #plan(): ReturnType<typeof planMembership> {
    const status = this.#status();
    const isGone = this.#detectDeadVoters(status);
    return planMembership({
      self: status.id,
      configuration: status.configuration,
      maxVoters: this.#options.voters,
      responsive: [...status.progress].filter(([, { active }]) => active).map(([id]) => id),
      members: [
        ...this.#deps.stateStore.members().map(({ id, mayVote }) => {
          return { ...memberToPlan(status, id, mayVote), isGone: isGone(id) };
        }),
        ...this.#departingNodes(status).map((id) => ({ id, alive: true, caughtUp: false, mayVote: true })),
      ],
    });
  }

  /** A stalled member still responds to heartbeats, but is of no use to a quorum, so it counts as inactive. */
  #status(): ConsensusStatus {
    const { consensus, statusCache } = this.#deps;
    const status = consensus.status();
    const progress = new Map(status.progress);
    for (const [id, peer] of progress)
      if (statusCache.get(id)?.isStalled) progress.set(id, { ...peer, active: false });
    return { ...status, progress };
  }

  /** Returns a predicate for the voters that have been unresponsive for too long. */
  #detectDeadVoters({ configuration, progress }: ConsensusStatus): (id: NodeId) => boolean {
    const now = this.#deps.clock.monotonicMs();
    const unresponsive = configuration.voters.filter((id) => progress.get(id)?.active === false);
    for (const id of this.#unresponsiveSince.keys())
      if (!unresponsive.includes(id)) this.#unresponsiveSince.delete(id);
    for (const id of unresponsive) if (!this.#unresponsiveSince.has(id)) this.#unresponsiveSince.set(id, now);
    const limitMs = this.#options.replaceVoterAfter ?? Number.POSITIVE_INFINITY;
    return (id) => now - (this.#unresponsiveSince.get(id) ?? now) >= limitMs;
  }

  /**
   * Returns the removed nodes that still respond and so stay in the Raft configuration briefly. A node outside the
   * configuration receives no log entries, and would never learn of its removal.
   */
  #departingNodes({ configuration, progress }: ConsensusStatus): NodeId[] {
    const now = this.#deps.clock.monotonicMs();
    const nodes = [...configuration.voters, ...configuration.learners];
    const leaving = nodes.filter((id) => progress.has(id) && !this.#deps.stateStore.member(id));
    for (const id of this.#leaving.keys()) if (!leaving.includes(id)) this.#leaving.delete(id);
    return leaving.filter((id) => {
      const since = this.#leaving.get(id) ?? now;
      this.#leaving.set(id, since);
      return progress.get(id)?.active === true && now - since < LEAVE_MS;
    });
  }
}

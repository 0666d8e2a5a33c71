/**
 * Transfers leadership on request, and when the master is drained. A drained node can still win an election, so that
 * condition is checked periodically.
 */
import type { Member } from '../../../protocols/schema/member.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { chooseSuccessor } from '../../cluster/consensus/transfer.ts';
import type { Consensus, ConsensusStatus, NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';

const PERIOD_MS = 250;
/** Failed transfers back off, because writes are blocked while a transfer is in progress. */
const RETRY: BackOffRange = { firstMs: 1_000, longestMs: 60_000 };

export interface LeaderTransferDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'transfer'>;
  readonly stateStore: StateStore;
  readonly statusCache: NodeStatusCache;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Returns a voter that could take over leadership because it is not drained, stalled or stopping; null if there is none.
 */
const successorTo = (
  status: ConsensusStatus,
  { stateStore, statusCache }: Pick<LeaderTransferDependencies, 'stateStore' | 'statusCache'>,
): NodeId | null =>
  chooseSuccessor(
    status,
    (id) =>
      !stateStore.isDrained(id) &&
      !statusCache.get(id)?.isStalled &&
      statusCache.get(id)?.notice.takesRuns !== false,
  );

/** For a leader that must go, a drained or stopping voter is better than none. A stalled one cannot lead. */
export const anySuccessorTo: typeof successorTo = (status, dependencies) =>
  successorTo(status, dependencies) ??
  chooseSuccessor(status, (id) => !dependencies.statusCache.get(id)?.isStalled);

export class LeaderTransfer extends PeriodicService {
  readonly #deps: LeaderTransferDependencies;
  #isBusy = false;
  #failures = 0;
  #notBeforeMs = 0;

  constructor(dependencies: LeaderTransferDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#deps = dependencies;
  }

  /**
   * Starts a transfer without waiting for it. To learn the outcome, check which node leads afterwards.
   * @param wanted the new leader; null selects the best candidate
   */
  begin(wanted: NodeId | null): Answer<Member> {
    const { consensus, stateStore, statusCache } = this.#deps;
    const status = consensus.status();
    const to = wanted ?? anySuccessorTo(status, this.#deps);
    if (to === null) return conflict('no other voter is responding: start one, or add members');
    const member = stateStore.member(to);
    if (!member) return notFound(`${to} is not a member; see /cluster/workers`);
    if (to === status.id) return conflict(`${member.name} is master already`);
    if (!status.configuration.voters.includes(to))
      return conflict(`${member.name} is not a voter, so it cannot become master`);
    if (status.progress.get(to)?.active !== true)
      return conflict(`${member.name} is not responding: start it`);
    if (statusCache.get(to)?.isStalled)
      return conflict(`${member.name} has stopped storing the log, so it cannot become master`);
    if (this.#isBusy) return conflict('a leadership transfer is already in progress; try again in a moment');
    void this.#transfer(to);
    return succeed(member);
  }

  protected tick(): void {
    const { consensus, stateStore, clock } = this.#deps;
    const status = consensus.status();
    if (this.#isBusy || !stateStore.isDrained(status.id) || clock.monotonicMs() < this.#notBeforeMs) return;
    const to = successorTo(status, this.#deps);
    if (to !== null) void this.#transfer(to);
  }

  async #transfer(to: NodeId): Promise<void> {
    const { consensus, clock, logger } = this.#deps;
    this.#isBusy = true;
    const outcome = await consensus.transfer(to);
    this.#isBusy = false;
    logger.info({ to, outcome: outcome.ok ? 'done' : outcome.error.code }, 'leadership handed over');
    if (!outcome.ok) this.#notBeforeMs = clock.monotonicMs() + backOff(RETRY, this.#failures++);
  }
}

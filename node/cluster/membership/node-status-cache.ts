/**
 * Caches each member's latest notice (the capacity report that the member gossips) and the time it arrived. Notices
 * are only hints: a placement that relies on a notice is fenced later.
 *
 * A notice may be false or replayed, so it is accepted only if it is consistent with the node's earlier notices. The
 * sequence number must increase, the hardware must not change without a restart, and a superseded process start time
 * never becomes current again.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';

const SILENCE_MS = 5_000;
const TIME_VALID_MS = 60_000;
/** Maximum number of superseded process start times remembered per node. */
const MAX_PAST_STARTS = 16;

export interface ReceivedStatus {
  readonly notice: CapacityNotice;
  /** Arrival time, from `Clock.monotonicMs()`. */
  readonly receivedAtMs: number;
  /**
   * How far the sender's clock was ahead of this node's, minus the transit time. Null if the sender's capacity report
   * has no timestamp.
   */
  readonly aheadMs: number | null;
}

interface CacheEntry extends ReceivedStatus {
  /** The start times of the member's earlier processes, newest first. */
  readonly pastStarts: readonly number[];
  /**
   * Whether this node has logged that the member reported different hardware without restarting. Reset when the member
   * restarts.
   */
  hasLoggedConflict: boolean;
}

export class NodeStatusCache {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #entries = new Map<NodeId, CacheEntry>();
  readonly #listeners = new Set<(notice: CapacityNotice) => void>();

  constructor(dependencies: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  /**
   * Stores a member's capacity report. Returns false if the report is stale or contradicts earlier reports, which can
   * happen because gossip can be reordered or false.
   */
  receive(notice: CapacityNotice): boolean {
    const known = this.#entries.get(notice.node);
    if (known !== undefined && !this.#supersedes(known, notice)) return false;
    const receivedAtMs = this.#clock.monotonicMs();
    const isRestart = known !== undefined && known.notice.startedAtMs !== notice.startedAtMs;
    const pastStarts = isRestart
      ? [known.notice.startedAtMs, ...known.pastStarts].slice(0, MAX_PAST_STARTS)
      : (known?.pastStarts ?? []);
    const hasLoggedConflict = known?.hasLoggedConflict === true && !isRestart;
    const aheadMs = notice.atMs === undefined ? null : notice.atMs - this.#clock.nowMs();
    this.#entries.set(notice.node, { notice, receivedAtMs, aheadMs, pastStarts, hasLoggedConflict });
    for (const listener of this.#listeners) listener(notice);
    return true;
  }

  /** Discards the capacity report of a node that is no longer a member. */
  forget(node: NodeId): void {
    this.#entries.delete(node);
  }

  retainOnly(isMember: (node: NodeId) => boolean): void {
    for (const node of this.#entries.keys()) if (!isMember(node)) this.forget(node);
  }

  onReceived(listener: (notice: CapacityNotice) => void): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get(node: NodeId): ReceivedStatus | undefined {
    return this.#entries.get(node);
  }

  /** The member's present wall-clock time, going by its last report. Null if it has sent no time recently. */
  timeOf(node: NodeId): number | null {
    const received = this.#entries.get(node);
    if (received?.notice.atMs === undefined) return null;
    const ageMs = this.#clock.monotonicMs() - received.receivedAtMs;
    return ageMs > TIME_VALID_MS ? null : received.notice.atMs + ageMs;
  }

  /** Returns the capacity reports that were received within the last `withinMs` milliseconds. */
  fresh(withinMs: number): CapacityNotice[] {
    const since = this.#clock.monotonicMs() - withinMs;
    return [...this.#entries.values()]
      .filter((received) => received.receivedAtMs >= since)
      .map((received) => received.notice);
  }

  #supersedes(known: CacheEntry, notice: CapacityNotice): boolean {
    const { startedAtMs, sequence } = known.notice;
    if (notice.startedAtMs === startedAtMs) {
      if (notice.sequence <= sequence) return false;
      if (isDeepStrictEqual(machineOf(notice), machineOf(known.notice))) return true;
      if (!known.hasLoggedConflict) {
        known.hasLoggedConflict = true;
        const { node, name } = notice;
        this.#logger.warn({ node, name }, 'a node reports different hardware without a restart');
      }
      return false;
    }
    if (known.pastStarts.includes(notice.startedAtMs)) return false;
    // After a gap in the member's reports, accept an earlier process start time, because the member's wall clock may
    // have been set back before the member restarted.
    const isSilent = this.#clock.monotonicMs() - known.receivedAtMs > SILENCE_MS;
    return notice.startedAtMs > startedAtMs || isSilent;
  }
}

/** The hardware fields of a capacity report, which cannot change while a daemon runs. */
function machineOf({ cpuModel, domains }: CapacityNotice): unknown {
  return [cpuModel, ...domains.map(({ id, ways, wayBytes, cpus }) => [id, ways, wayBytes, cpus])];
}

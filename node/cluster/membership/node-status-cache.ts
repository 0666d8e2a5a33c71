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
import { type Lag, nextLag, STALL_MS } from './stall.ts';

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
  /** Whether the member no longer follows the log (`stall.ts`). For all work, it then counts as unresponsive. */
  readonly isStalled?: boolean;
}

export interface NodeStatusCacheDependencies {
  /** The cluster's commit index, or null while no master is known. Without it, no member counts as stalled. */
  readonly commitIndex?: () => number | null;
  /** @default STALL_MS */
  readonly stallLimitMs?: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface CacheEntry extends ReceivedStatus {
  readonly lag: Lag | null;
  /** The start times of the member's earlier processes, newest first. */
  readonly pastStarts: readonly number[];
  /**
   * Whether this node has logged that the member reported different hardware without restarting. Reset when the member
   * restarts.
   */
  hasLoggedConflict: boolean;
}

export class NodeStatusCache {
  readonly #deps: NodeStatusCacheDependencies;
  readonly #entries = new Map<NodeId, CacheEntry>();
  readonly #listeners = new Set<(notice: CapacityNotice) => void>();

  constructor(dependencies: NodeStatusCacheDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Stores a member's capacity report. Returns false if the report is stale or contradicts earlier reports, which can
   * happen because gossip can be reordered or false.
   */
  receive(notice: CapacityNotice): boolean {
    const known = this.#entries.get(notice.node);
    if (known !== undefined && !this.#supersedes(known, notice)) return false;
    const receivedAtMs = this.#deps.clock.monotonicMs();
    const isRestart = known !== undefined && known.notice.startedAtMs !== notice.startedAtMs;
    const pastStarts = isRestart
      ? [known.notice.startedAtMs, ...known.pastStarts].slice(0, MAX_PAST_STARTS)
      : (known?.pastStarts ?? []);
    const hasLoggedConflict = known?.hasLoggedConflict === true && !isRestart;
    const aheadMs = notice.atMs === undefined ? null : notice.atMs - this.#deps.clock.nowMs();
    const stall = this.#reviewStall(notice, isRestart ? undefined : known);
    this.#entries.set(notice.node, {
      notice,
      receivedAtMs,
      aheadMs,
      pastStarts,
      hasLoggedConflict,
      ...stall,
    });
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
    const ageMs = this.#deps.clock.monotonicMs() - received.receivedAtMs;
    return ageMs > TIME_VALID_MS ? null : received.notice.atMs + ageMs;
  }

  /** Returns the capacity reports that were received within the last `withinMs` milliseconds. */
  fresh(withinMs: number): CapacityNotice[] {
    const since = this.#deps.clock.monotonicMs() - withinMs;
    return [...this.#entries.values()]
      .filter((received) => received.receivedAtMs >= since)
      .map((received) => received.notice);
  }

  #reviewStall(
    { node, name, logProgress: progress }: CapacityNotice,
    known: CacheEntry | undefined,
  ): Pick<CacheEntry, 'lag' | 'isStalled'> {
    const { commitIndex, stallLimitMs = STALL_MS, clock, logger } = this.#deps;
    const gapMs = known === undefined ? 0 : clock.monotonicMs() - known.receivedAtMs;
    const report = { progress, gapMs, commitIndex: commitIndex?.() ?? null };
    const lag = nextLag(known?.lag ?? null, report, stallLimitMs);
    const isStalled = lag !== null && lag.forMs >= stallLimitMs;
    if (isStalled && !known?.isStalled)
      logger.warn({ peer: node, name }, 'a node has stopped storing the log');
    if (!isStalled && known?.isStalled) logger.info({ peer: node, name }, 'a node stores the log again');
    return { lag, isStalled };
  }

  #supersedes(known: CacheEntry, notice: CapacityNotice): boolean {
    const { startedAtMs, sequence } = known.notice;
    if (notice.startedAtMs === startedAtMs) {
      if (notice.sequence <= sequence) return false;
      if (isDeepStrictEqual(machineOf(notice), machineOf(known.notice))) return true;
      if (!known.hasLoggedConflict) {
        known.hasLoggedConflict = true;
        const { node, name } = notice;
        this.#deps.logger.warn({ node, name }, 'a node reports different hardware without a restart');
      }
      return false;
    }
    if (known.pastStarts.includes(notice.startedAtMs)) return false;
    // After a gap in the member's reports, accept an earlier process start time, because the member's wall clock may
    // have been set back before the member restarted.
    const isSilent = this.#deps.clock.monotonicMs() - known.receivedAtMs > SILENCE_MS;
    return notice.startedAtMs > startedAtMs || isSilent;
  }
}

/** The hardware fields of a capacity report, which cannot change while a daemon runs. */
function machineOf({ cpuModel, domains }: CapacityNotice): unknown {
  return [cpuModel, ...domains.map(({ id, ways, wayBytes, cpus }) => [id, ways, wayBytes, cpus])];
}

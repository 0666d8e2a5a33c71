/**
 * Decides when a block (a function's allowance of processes on one node) stops counting against CPUs and limits,
 * and when the block ends. Pure.
 */
import type { BlockState } from '../../../protocols/schema/budget.ts';

/** Without contention a CPU reservation outlasts short pauses, so that sparse calls do not each cause commits. */
const RELEASE_AFTER_MS = 5_000;
/**
 * A busy block of processes is released after this time if other work waits for the block's CPU, or for the block's
 * share of a limit.
 */
const TIME_SLICE_MS = 3_000;
/** A node's blocks of processes count as lost this long after the node's gossip has become too old for placement. */
const LOST_AFTER_MS = 5_000;

export interface Situation {
  readonly state: BlockState;
  /** Whether the block's node is drained, stopping or removed. */
  readonly mustLeave: boolean;
  /** How long the block's node has been unresponsive. */
  readonly silentMs: number;
  /** How long the function's load has not needed this block of processes. */
  readonly unusedMs: number;
  readonly activeMs: number;
  /**
   * How long the block may stay idle. Infinite for a block that is retained for the function's minimum number of
   * instances.
   */
  readonly idleTimeoutMs: number;
  readonly isAllocated: boolean;
  /** Whether the block must be released now, because it exceeds a limit or the function's rules have changed. */
  readonly isExcess: boolean;
  /** Whether runs or other functions wait for the capacity that the block holds. */
  readonly isContended: boolean;
}

export const isLost = ({ silentMs }: Pick<Situation, 'silentMs'>): boolean => silentMs >= LOST_AFTER_MS;

export function scaleDown(now: Situation): 'release' | 'drain' | 'remove' | null {
  if (isLost(now)) return 'remove';
  if (now.state === 'draining') return null;
  if (now.mustLeave || now.unusedMs > now.idleTimeoutMs) return 'drain';
  if (now.state !== 'active') return null;
  if (now.isExcess || (now.isAllocated && now.unusedMs > RELEASE_AFTER_MS)) return 'release';
  return now.isContended && (now.unusedMs > 0 || now.activeMs >= TIME_SLICE_MS) ? 'release' : null;
}

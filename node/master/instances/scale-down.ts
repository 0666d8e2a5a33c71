/** Decides when a block stops counting against CPUs and limits, and when it ends. Pure. */
import type { InstanceState } from '../../../protocols/schema/instance.ts';

/** Without contention a CPU reservation outlasts short pauses, so that sparse calls do not each cause commits. */
const RELEASE_AFTER_MS = 5_000;
/** While other work waits for its CPU or its slot under a limit, a busy block is released after this time. */
const TIME_SLICE_MS = 3_000;
/** Counted from when the node's gossip has become too old for placement. */
const LOST_AFTER_MS = 5_000;

export interface Situation {
  readonly state: InstanceState;
  /** Its node is drained or stopping. */
  readonly mustLeave: boolean;
  /** How long its node has been unresponsive. */
  readonly silentMs: number;
  /** How long the load has not needed it. */
  readonly unusedMs: number;
  readonly activeMs: number;
  /** Infinite for a block that the minimum retains. */
  readonly idleTimeoutMs: number;
  readonly isAllocated: boolean;
  /** Whether it must give up what it holds now: it exceeds a limit, or the function's rules have changed. */
  readonly isExcess: boolean;
  /** Whether runs or other functions wait for what it holds. */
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

/** Decides when an instance returns its allocation or stops. Pure. */
import type { InstanceState } from '../../../protocols/schema/instance.ts';

/** Without contention an allocation outlasts short pauses, so that sparse calls do not each cause commits. */
const RELEASE_AFTER_MS = 5_000;
/** While other work waits, a busy instance returns its allocation this often, and fair share decides who gets it. */
const TIME_SLICE_MS = 3_000;
/** Counted from when the node's gossip has become too old for placement. */
const LOST_AFTER_MS = 5_000;

export interface Situation {
  readonly state: InstanceState;
  /** Its node is drained or stopping. */
  readonly mustLeave: boolean;
  /** For how long its node has been unresponsive. */
  readonly silentMs: number;
  /** For how long the load has not needed it. */
  readonly unusedMs: number;
  readonly allocatedMs: number;
  /** Infinite for an instance that the minimum retains. */
  readonly idleTimeoutMs: number;
  /** Whether runs or other functions wait for capacity. */
  readonly isContended: boolean;
  /** Whether the prediction has changed since it was placed. */
  readonly isMissized: boolean;
}

export const isLost = ({ silentMs }: Pick<Situation, 'silentMs'>): boolean => silentMs >= LOST_AFTER_MS;

export function scaleDown(now: Situation): 'release' | 'drain' | 'remove' | null {
  if (isLost(now)) return 'remove';
  if (now.state === 'draining') return null;
  if (now.mustLeave || now.unusedMs > now.idleTimeoutMs) return 'drain';
  if (now.state !== 'active') return null;
  if (now.unusedMs > (now.isContended ? 0 : RELEASE_AFTER_MS)) return 'release';
  return (now.isContended || now.isMissized) && now.allocatedMs >= TIME_SLICE_MS ? 'release' : null;
}

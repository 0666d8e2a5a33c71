/**
 * Decides whether a member is stalled: it gossips, but no longer stores and applies the log, as when its disk hangs or
 * only the master cannot reach it. Pure.
 *
 * A member is measured against the commit index, which a quorum has stored. An idle cluster, and one in which all disks
 * are slow, therefore mark no member.
 */
import type { LogProgress } from '../../../protocols/schema/capacity.ts';

export const STALL_MS = 10_000;
/** A stall spans at least this many gaps between reports, so that a pause of either process is not mistaken for one. */
const MIN_GAPS = 3;

export const STALLED =
  'it has stopped storing the log, so its work moves to other nodes: check its disk and its link to the master';

/** A master may take an election timeout for one write, so the other members get longer. */
export const stallLimitMs = (electionTimeoutMs: number): number => Math.max(STALL_MS, 2 * electionTimeoutMs);

/** A member's position while it lacks committed entries, and how long it has been there. */
export interface Lag extends LogProgress {
  readonly forMs: number;
}

export interface LagReport {
  /** Undefined if the member's release does not report it. */
  readonly progress: LogProgress | undefined;
  /** The time since the member's previous report. */
  readonly gapMs: number;
  /** Null while the observer knows no master. No member can catch up then, so that time does not count. */
  readonly commitIndex: number | null;
}

/** Returns the member's lag after a report, or null if it has none. */
export function nextLag(
  previous: Lag | null,
  { progress, gapMs, commitIndex }: LagReport,
  limitMs: number,
): Lag | null {
  if (progress === undefined) return null;
  const isUnchanged = previous?.index === progress.index && previous.chunks === progress.chunks;
  if (commitIndex === null) return isUnchanged ? previous : null;
  if (progress.index >= commitIndex) return null;
  const countedMs = Math.min(gapMs, Math.ceil(limitMs / MIN_GAPS));
  return { ...progress, forMs: isUnchanged ? previous.forMs + countedMs : 0 };
}

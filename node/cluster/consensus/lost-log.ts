/**
 * A node whose log was damaged continues with what remains, and remembers how far the log had reached. The lost
 * entries may have counted toward a commit, so the node must neither lead nor vote for a candidate that lacks them
 * (Raft, section 5.4.1). The node therefore abstains from elections until a leader has sent it those entries again.
 */
import type { CoreState } from './core-state.ts';

/**
 * Ends the abstention once the log is restored. Call whenever the durable index advances. A leader's entries follow
 * everything committed before its term, so one entry from a later term proves that nothing is missing. Within the same
 * term, the log must reach `lost.index`.
 */
export function reviewLostLog(s: CoreState): void {
  if (s.lost === null) return;
  const { index } = s.durability;
  const term = s.log.termAt(index) ?? 0;
  if (term > s.lost.term || (term === s.lost.term && index >= s.lost.index)) s.lost = null;
}

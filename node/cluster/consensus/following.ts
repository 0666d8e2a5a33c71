/** The receiving side of appends and heartbeats (Raft, figure 2, AppendEntries RPC). */
import type { CoreState } from './core-state.ts';
import type { MessageOf } from './messages.ts';
import { onLeaderMessage } from './roles.ts';
import type { NodeId } from './types.ts';

export function onAppend(s: CoreState, from: NodeId, message: MessageOf<'append'>): void {
  const { previousIndex, previousTerm, entries } = message;
  if (contradictsCommit(s, message)) {
    s.recordViolation(from, 'contradicts-commit');
    return;
  }
  onLeaderMessage(s, from);
  if (previousIndex < s.commitIndex) {
    // A stale append: the log already matches the leader's up to the commit index.
    s.send(from, { type: 'append-accepted', matchIndex: s.commitIndex });
    return;
  }
  if (s.log.termAt(previousIndex) !== previousTerm) {
    const hint = s.log.lastNotAbove(previousIndex, previousTerm);
    s.send(from, { type: 'append-rejected', previousIndex, hintIndex: hint.index, hintTerm: hint.term });
    return;
  }
  const missing = s.log.firstMissing(entries);
  if (missing !== null) {
    // Truncate only on a conflict. A shorter, delayed append must not delete entries (figure 2, step 3).
    if (missing.index <= s.log.lastIndex) s.truncate(missing.index);
    s.append(entries.filter((entry) => entry.index >= missing.index));
  }
  const matchIndex = previousIndex + entries.length;
  s.commitTo(Math.min(message.commitIndex, matchIndex));
  s.send(from, { type: 'append-accepted', matchIndex });
}

/**
 * Whether an append conflicts with a committed entry. A leader's log contains every committed entry (Raft, figure 3),
 * so a conflict means that the sender is not a legitimate leader, or that this node was given false entries.
 */
function contradictsCommit(s: CoreState, message: MessageOf<'append'>): boolean {
  const { previousIndex, previousTerm, entries } = message;
  if (previousIndex > s.commitIndex) return false;
  // Compacted entries are committed, and can no longer be compared.
  const isKnown = (index: number): boolean => index >= s.log.baseIndex;
  if (isKnown(previousIndex) && s.log.termAt(previousIndex) !== previousTerm) return true;
  const conflict = s.log.firstMissing(entries.filter(({ index }) => isKnown(index)));
  return conflict !== null && conflict.index <= s.commitIndex;
}

export function onInstall(s: CoreState, from: NodeId, { index }: MessageOf<'install'>): void {
  onLeaderMessage(s, from);
  // No snapshot is needed, because the logs already agree up to the commit index.
  if (index <= s.commitIndex) s.send(from, { type: 'append-accepted', matchIndex: s.commitIndex });
  else s.lacksEntries({ leader: from, index });
}

export function onHeartbeat(s: CoreState, from: NodeId, message: MessageOf<'heartbeat'>): void {
  onLeaderMessage(s, from);
  // The leader caps `commitIndex` at the last index that this node acknowledged. A higher index than the log's last
  // therefore means that this node has since lost entries.
  if (message.commitIndex <= s.log.lastIndex) s.commitTo(message.commitIndex);
  s.send(from, { type: 'heartbeat-response' });
}

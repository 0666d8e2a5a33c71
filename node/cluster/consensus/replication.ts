/** The leader's side of log replication (Raft, section 5.3 and 5.4.2). */
import { isVoter, quorum } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import type { MessageOf } from './messages.ts';
import type { Progress } from './progress.ts';
import { becomeFollower } from './roles.ts';
import type { NodeId } from './types.ts';

/**
 * Sends the entries that `to` lacks, as far as its window allows. With `evenEmpty`, an append is sent even if there
 * are no entries. While a response is imminent, only full appends are sent, because the overhead of a message exceeds
 * the cost of its entries on both sides.
 */
export function sendAppends(s: CoreState, to: NodeId, evenEmpty: boolean): void {
  const progress = s.progress.get(to);
  if (progress === undefined) return;
  let send = evenEmpty;
  while (!progress.paused && (send || progress.next <= s.log.lastIndex)) {
    if (progress.isResponseImminent(s.now) && !s.log.fills(progress.next, s.options.maxAppendBytes)) return;
    sendOneAppend(s, to, progress);
    send = false;
    if (progress.state === 'probe') return;
  }
}

function sendOneAppend(s: CoreState, to: NodeId, progress: Progress): void {
  const previousIndex = progress.next - 1;
  if (previousIndex < s.log.baseIndex) {
    s.send(to, { type: 'install', index: s.log.baseIndex });
    progress.pauseForSnapshot();
    return;
  }
  const entries = s.log.batch(progress.next, s.options.maxAppendBytes);
  s.send(to, {
    type: 'append',
    previousIndex,
    previousTerm: s.log.termAt(previousIndex) ?? 0,
    commitIndex: s.commitIndex,
    entries,
  });
  progress.sent(previousIndex + entries.length, entries.length, s.now);
  progress.sentCommit = s.commitIndex;
}

/**
 * Whether a member's new entries may wait for its next heartbeat response. This holds for an up-to-date learner, so
 * that the cost of a write does not grow with the number of members. A learner that lags further catches up at full
 * speed.
 */
const mayWait = (s: CoreState, id: NodeId, progress: Progress): boolean =>
  !isVoter(s.configuration, id) && progress.state === 'replicate' && progress.next > s.heartbeatCommits.last;

export function broadcastAppends(s: CoreState, evenEmpty: boolean): void {
  for (const [id, progress] of s.progress) if (!mayWait(s, id, progress)) sendAppends(s, id, evenEmpty);
}

export function broadcastHeartbeats(s: CoreState): void {
  s.heartbeatElapsed = 0;
  s.heartbeatCommits = { last: s.commitIndex, before: s.heartbeatCommits.last };
  for (const [id, progress] of s.progress) {
    progress.awaitsHeartbeat = true;
    // Capped at `match`, because the follower's log may diverge beyond it.
    s.send(id, { type: 'heartbeat', commitIndex: Math.min(progress.match, s.commitIndex) });
  }
}

/**
 * Raft, section 5.4.2: only entries of the current term are committed by counting replicas, and earlier entries are
 * committed with them. A leader that is no longer a voter does not count itself.
 */
export function advanceCommit(s: CoreState): void {
  const held = s.configuration.voters.map((id) =>
    id === s.id ? s.durability.index : (s.progress.get(id)?.match ?? 0),
  );
  held.sort((a, b) => b - a);
  const index = held[quorum(s.configuration) - 1] ?? 0;
  if (index <= s.commitIndex || s.log.termAt(index) !== s.term) return;
  s.commitTo(index);
  broadcastAppends(s, true);
  // Thesis, section 4.2.2: a leader that was removed steps down once that is committed.
  if (s.configurations.index <= s.commitIndex && !isVoter(s.configuration, s.id)) {
    becomeFollower(s, s.term, null);
  }
}

export function onAppendAccepted(s: CoreState, from: NodeId, message: MessageOf<'append-accepted'>): void {
  const progress = s.progress.get(from);
  if (s.role !== 'leader' || progress === undefined) return;
  // A follower cannot have acknowledged more entries than the leader's log contains.
  if (message.matchIndex > s.log.lastIndex) {
    s.recordViolation(from, 'acknowledges-too-much');
    return;
  }
  progress.heard(s.now);
  const wasProbing = progress.state === 'probe';
  const hasAdvanced = progress.accepted(message.matchIndex);
  if (hasAdvanced) advanceCommit(s);
  // Send a newer commit index now, instead of waiting for the next heartbeat.
  const lacksCommit = progress.sentCommit < s.commitIndex;
  if (s.role !== 'leader' || mayWait(s, from, progress)) return;
  if (hasAdvanced || wasProbing || lacksCommit) sendAppends(s, from, lacksCommit);
}

export function onAppendRejected(s: CoreState, from: NodeId, message: MessageOf<'append-rejected'>): void {
  const progress = s.progress.get(from);
  if (s.role !== 'leader' || progress === undefined) return;
  progress.heard(s.now);
  // Both sides skip whole terms. The follower sent a hint, and the leader now finds its own last entry whose term is
  // at most the hint's term.
  const agreed = s.log.lastNotAbove(message.hintIndex, message.hintTerm);
  const verdict = progress.rejected(message.previousIndex, agreed.index);
  if (verdict === 'retry') sendAppends(s, from, true);
  else if (verdict === 'broken') s.recordViolation(from, 'lost-entries');
}

export function onHeartbeatResponse(s: CoreState, from: NodeId): void {
  const progress = s.progress.get(from);
  if (s.role !== 'leader' || progress === undefined) return;
  progress.heard(s.now);
  // Accept one response per heartbeat, because each can trigger a much larger append.
  if (!progress.awaitsHeartbeat) return;
  progress.awaitsHeartbeat = false;
  progress.resume();
  // Appends or their responses may have been lost. Another append, even an empty one, detects that.
  if (progress.match < s.log.lastIndex || progress.state === 'probe') sendAppends(s, from, true);
}

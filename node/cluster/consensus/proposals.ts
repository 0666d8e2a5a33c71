/** Decides which commands and configuration changes a leader appends to its log. */
import { applyChange } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { entryBytes } from './log.ts';
import type { Refusal } from './messages.ts';
import { advanceCommit, broadcastAppends } from './replication.ts';
import { trackMembers } from './roles.ts';
import type { ConfigurationChange, Entry } from './types.ts';

function refuse(s: CoreState, refusal: Refusal): void {
  s.recordProposal({ accepted: 0, firstIndex: 0, term: s.term, refusal });
}

const notLeader = (s: CoreState): Refusal => ({ code: 'NOT_LEADER', leader: s.leader });

/**
 * Appends commands in order, up to the limit on uncommitted bytes. If nothing is uncommitted, the first command is
 * accepted whatever its size.
 */
export function propose(s: CoreState, commands: readonly Uint8Array[]): void {
  if (s.role !== 'leader') {
    refuse(s, notLeader(s));
    return;
  }
  if (s.transfer !== null) {
    // The caller retries and reaches the new leader, or this node again if the transfer fails.
    refuse(s, { code: 'NOT_LEADER', leader: s.transfer.to });
    return;
  }
  const firstIndex = s.log.lastIndex + 1;
  const entries: Entry[] = [];
  for (const data of commands) {
    const entry: Entry = { kind: 'command', term: s.term, index: firstIndex + entries.length, data };
    const bytes = s.uncommittedBytes + entryBytes(entry);
    if (s.uncommittedBytes > 0 && bytes > s.options.maxUncommittedBytes) break;
    s.uncommittedBytes = bytes;
    entries.push(entry);
  }
  s.append(entries);
  broadcastAppends(s, false);
  const accepted = entries.length;
  const refusal: Refusal | null = accepted < commands.length ? { code: 'BUSY' } : null;
  s.recordProposal({ accepted, firstIndex, term: s.term, refusal });
}

/**
 * Appends one configuration change. Only one may be uncommitted at a time, or two majorities might not overlap. An
 * entry of this term must be committed first, or changes by two leaders to the same configuration could fork the log
 * (Ongaro, "bug in single-server membership changes", raft-dev, 2015).
 */
export function proposeChange(s: CoreState, change: ConfigurationChange): void {
  if (s.role !== 'leader') {
    refuse(s, notLeader(s));
    return;
  }
  const isHandingOver = s.transfer !== null;
  if (isHandingOver || s.log.termAt(s.commitIndex) !== s.term || s.configurations.index > s.commitIndex) {
    refuse(s, { code: 'BUSY' });
    return;
  }
  const next = applyChange(s.configuration, change);
  if (!next.ok) {
    refuse(s, { code: 'INVALID_CHANGE', reason: next.error });
    return;
  }
  const index = s.log.lastIndex + 1;
  s.append([{ kind: 'configuration', term: s.term, index, configuration: next.value }]);
  trackMembers(s);
  broadcastAppends(s, false);
  s.recordProposal({ accepted: 1, firstIndex: index, term: s.term, refusal: null });
  // With fewer voters, pending entries may already have a majority.
  advanceCommit(s);
}

/** Invalid steps to insert into real traces, each at a point where a buggy core could take it. */
import type { Trace, TraceEvent } from './recorder.ts';

export interface Tampering {
  readonly name: string;
  /** Returns the invalid step to insert after the event at `position`, or null if it does not fit there. */
  after(position: number, events: readonly TraceEvent[]): TraceEvent | null;
}

export const TAMPERINGS: readonly Tampering[] = [
  {
    name: 'a vote that is given twice',
    after(position, events) {
      const { node, state } = events[position] as TraceEvent;
      const answered = events[position - 1];
      if (answered?.action !== 'answer candidate' || state === null || state.vote !== answered.from)
        return null;
      const { term } = state;
      // Find another candidate whose vote for itself is on disk, which means that its vote request has been sent.
      const campaign = events.findIndex(
        (event, at) =>
          event.state?.term === term &&
          event.state.vote === event.node &&
          event.node !== state.vote &&
          events.slice(at, position).some((later) => later.action === 'written' && later.node === event.node),
      );
      const otherCandidate = events[campaign];
      if (!otherCandidate?.state) return null;
      const { lastIndex, lastTerm } = otherCandidate.state;
      const request = { type: 'vote', from: otherCandidate.node, term, lastIndex, lastTerm };
      return { action: 'answer candidate', node, ...request, state: { ...state, vote: otherCandidate.node } };
    },
  },
  {
    name: 'a leader without a majority',
    after(position, events) {
      const { node, state } = events[position] as TraceEvent;
      // At this point, not even the candidate's own vote is on disk.
      if (events[position - 1]?.action !== 'campaign' || state === null) return null;
      const { term, lastIndex } = state;
      const led = {
        ...state,
        role: 'leader',
        leader: node,
        lastIndex: lastIndex + 1,
        lastTerm: term,
      } as const;
      return { action: 'lead', node, state: led };
    },
  },
  {
    name: 'a commit beyond a majority',
    after(position, events) {
      const { action, node, state } = events[position] as TraceEvent;
      // No node has written the newly proposed entry to disk yet.
      if (events[position - 1]?.action !== 'propose' || action !== 'write' || state === null) return null;
      const commit = state.lastIndex;
      return { action: 'commit', node, commit, state: { ...state, commit } };
    },
  },
  {
    name: 'a committed entry that is cut off',
    after(position, events) {
      const { action, node, term, state } = events[position] as TraceEvent;
      if (action !== 'take append' || state === null || state.commit < 2) return null;
      const match = state.commit - 1;
      return { action, node, term, match, commit: match, state: { ...state, lastIndex: match } };
    },
  },
];

/**
 * Returns the trace up to the first place where the invalid step fits, followed by that step. Returns null if the step
 * fits nowhere.
 */
export function tamper({ founders, events }: Trace, { after }: Tampering): Trace | null {
  for (let position = 1; position < events.length; position++) {
    const wrong = after(position, events);
    if (wrong !== null) return { founders, events: [...events.slice(0, position + 1), wrong] };
  }
  return null;
}

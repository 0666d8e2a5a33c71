/** Hostile consensus frames, of every type that could change a node's state if the node trusted the sender. */
import type { Message } from '../../node/cluster/consensus/messages.ts';
import type { Entry } from '../../node/cluster/consensus/types.ts';

const forged = (term: number, index: number): Entry => ({
  kind: 'command',
  term,
  index,
  data: new TextEncoder().encode('forged'),
});

/**
 * Builds frames in `term` for a node whose last entry has `index` and `lastTerm`. The first seven claim or request
 * leadership.
 */
export const hostileFrames = (term: number, index: number, lastTerm: number): Message[] => [
  {
    type: 'append',
    term,
    previousIndex: index,
    previousTerm: lastTerm,
    commitIndex: index + 99,
    entries: [forged(term, index + 1)],
  },
  { type: 'append', term, previousIndex: 0, previousTerm: 0, commitIndex: 1, entries: [forged(1, 1)] },
  { type: 'heartbeat', term, commitIndex: index + 99 },
  { type: 'vote-request', pre: true, term: term + 1, lastIndex: index + 99, lastTerm: term },
  { type: 'vote-request', pre: false, term: term + 1, lastIndex: index + 99, lastTerm: term },
  { type: 'timeout-now', term },
  { type: 'transfer-vote-request', term: term + 1, lastIndex: index + 99, lastTerm: term },
  { type: 'vote-response', pre: false, granted: false, term },
  { type: 'vote-response', pre: false, granted: true, term },
  { type: 'append-rejected', term, previousIndex: 1, hintIndex: 0, hintTerm: 0 },
  { type: 'append-accepted', term, matchIndex: index + 99 },
  { type: 'heartbeat-response', term },
  {
    type: 'voters-response',
    term,
    configurationIndex: index + 99,
    configurationTerm: term,
    voters: ['somebody'],
  },
];

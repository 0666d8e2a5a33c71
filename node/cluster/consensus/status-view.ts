/** The status fields whose changes notify listeners, and the status of a node that is not running. */
import { EMPTY_CONFIGURATION } from './configuration.ts';
import type { ConsensusStatus, NodeId } from './types.ts';

export type StatusHead = Pick<
  ConsensusStatus,
  'role' | 'term' | 'leader' | 'ready' | 'configuration' | 'vouched'
>;

/** Compares two statuses. Configurations are immutable, so they are compared by identity. */
export const sameHead = (a: StatusHead, b: StatusHead): boolean =>
  a.role === b.role &&
  a.term === b.term &&
  a.leader === b.leader &&
  a.ready === b.ready &&
  a.configuration === b.configuration &&
  a.vouched === b.vouched;

/** The status of a stopped or failed node: a follower without a leader, whatever its role was. */
export const inactiveStatus = (status: ConsensusStatus): ConsensusStatus => ({
  ...status,
  role: 'follower',
  leader: null,
  ready: false,
  progress: new Map(),
});

export const emptyStatus = (id: NodeId): ConsensusStatus => ({
  id,
  role: 'follower',
  term: 0,
  leader: null,
  ready: false,
  commitIndex: 0,
  appliedIndex: 0,
  lastIndex: 0,
  configuration: EMPTY_CONFIGURATION,
  vouched: [],
  progress: new Map(),
});

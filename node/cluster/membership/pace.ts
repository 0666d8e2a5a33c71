/**
 * How often members gossip their capacity. Each message costs every member up to a millisecond, so a cluster of up to
 * 2,000 members publishes at most 100 messages per second in total. The master does not depend on gossip to know what
 * the master itself has allocated.
 */
import { HEARTBEAT_MS } from '../../../protocols/link/index.ts';

const SHORTEST_MS = 250;
const MESSAGES_PER_SECOND = 100;
/**
 * The longest interval between a node's gossiped reports. It must stay well below a minute, because
 * `mesh/connection-watch.ts` aborts a connection after a minute without gossip.
 */
export const LONGEST_GOSSIP_MS = 20_000;
/**
 * Members gossip each change of their status. Up to this many send the heartbeats in between directly to each other,
 * which needs no signatures, and gossip them only while a link fails. A larger cluster gossips its heartbeats, so that
 * a node need not write to every member each second.
 */
export const MAX_DIRECT_MEMBERS = 32;
/** Number of consecutive capacity reports that may be lost or late. */
const MAX_MISSED_NOTICES = 3;
const DELIVERY_ALLOWANCE_MS = 2_000;

/**
 * Minimum interval between a node's capacity reports. The interval applies even though every run changes the node's
 * capacity.
 */
export const spacingMs = (members: number): number =>
  Math.min(LONGEST_GOSSIP_MS, Math.max(SHORTEST_MS, (1000 * members) / MESSAGES_PER_SECOND));

/** Time without a capacity report after which a node counts as unresponsive. */
export const silenceMs = (members: number): number =>
  DELIVERY_ALLOWANCE_MS + MAX_MISSED_NOTICES * Math.max(HEARTBEAT_MS, spacingMs(members));

/**
 * Protocol violations by other members. The offending frame is dropped and reported to the operator, with no other
 * effect. A misbehaving peer must never terminate this process.
 */
import type { NodeId } from '../../../protocols/schema/fields.ts';

/**
 * The kinds of violation. `says` is the message text that follows the peer's name. A correct member can briefly cause
 * a `warn` violation while news of a new leader or a membership change spreads.
 */
export const VIOLATIONS = {
  'not-a-voter': { severity: 'warn', says: 'acts as a voter, but this node does not know it as one' },
  malformed: {
    severity: 'warn',
    says: 'sends malformed consensus frames, perhaps from another version',
  },
  'term-of-a-learner': {
    severity: 'warn',
    says: 'is not a voter, and ignores the voters because its term is higher',
  },
  'second-leader': { severity: 'error', says: 'claims to lead a term that another node leads' },
  'unsound-append': { severity: 'error', says: 'sends log entries out of order' },
  'contradicts-commit': {
    severity: 'error',
    says: 'contradicts what is committed here: one of the two received false entries or lost data from its disk',
  },
  'acknowledges-too-much': { severity: 'error', says: 'acknowledges log entries that it was never sent' },
  /** This is only a warning, because a long-delayed append rejection looks the same as lost entries. */
  'lost-entries': {
    severity: 'warn',
    says: 'has lost log entries that it had acknowledged, which are being resent: check its disk',
  },
  'absurd-term': { severity: 'error', says: 'claims an implausibly high term' },
} as const;
export type ViolationKind = keyof typeof VIOLATIONS;

/** A dropped message. */
export interface DroppedMessage {
  readonly peer: NodeId;
  readonly violation: ViolationKind;
}

export interface PeerViolation extends DroppedMessage {
  /** Frames dropped for this reason since startup. */
  readonly count: number;
  /** When the violation last occurred, in monotonic time. */
  readonly lastAtMs: number;
}

/** Minimum interval between reports of the same violation, because a peer can send many per second. */
const REPORT_INTERVAL_MS = 60_000;
/** Limit on the tracked (peer, violation) pairs. The number of members is bounded, so the number of pairs is too. */
const MAX_RECORDS = 1024;

interface ViolationRecord extends PeerViolation {
  readonly reportedAtMs: number;
}

export class ProtocolViolations {
  readonly #records = new Map<string, ViolationRecord>();

  /** Counts a violation. Returns the total for this peer and kind if it is due to be reported; otherwise null. */
  record(peer: NodeId, violation: ViolationKind, nowMs: number): number | null {
    const key = `${violation} ${peer}`;
    const before = this.#records.get(key);
    if (before === undefined && this.#records.size >= MAX_RECORDS) return null;
    const count = (before?.count ?? 0) + 1;
    const shouldReport = before === undefined || nowMs - before.reportedAtMs >= REPORT_INTERVAL_MS;
    const reportedAtMs = shouldReport ? nowMs : before.reportedAtMs;
    this.#records.set(key, { peer, violation, count, lastAtMs: nowMs, reportedAtMs });
    return shouldReport ? count : null;
  }

  list(): readonly PeerViolation[] {
    return [...this.#records.values()];
  }
}

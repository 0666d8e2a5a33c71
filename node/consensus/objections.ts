/**
 * What was wrong with frames of other members. Such a frame is dropped, and nothing else happens: it is told to people,
 * and a lie of a peer never ends this process.
 */
import type { NodeId } from './types.ts';

/**
 * `says` completes "NAME …". Where `severity` is warn, honest members do it too for a moment, while the news of a new
 * leader or of a change of members is on its way.
 */
export const OBJECTIONS = {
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
  /** A refusal of long ago may look like it. */
  'lost-entries': {
    severity: 'warn',
    says: 'has lost log entries that it had acknowledged, which are being resent: check its disk',
  },
  'absurd-term': { severity: 'error', says: 'claims an implausibly high term' },
} as const;
export type Objection = keyof typeof OBJECTIONS;

/** A message that counted for nothing. */
export interface Refused {
  readonly peer: NodeId;
  readonly objection: Objection;
}

export interface PeerObjection extends Refused {
  /** Frames dropped for it since the start. */
  readonly count: number;
  /** Monotonic. */
  readonly lastAtMs: number;
}

/** A peer can send many of them in a second: so often is one told. */
const TELL_MS = 60_000;
/** Of pairs of peer and objection. Members are bounded, and so are these. */
const MOST_KEPT = 1024;

interface Kept extends PeerObjection {
  readonly toldAtMs: number;
}

export class ObjectionBook {
  readonly #kept = new Map<string, Kept>();

  /** @returns how many there were of this kind, when it is time to tell people of it */
  note(peer: NodeId, objection: Objection, nowMs: number): number | null {
    const key = `${objection} ${peer}`;
    const before = this.#kept.get(key);
    if (before === undefined && this.#kept.size >= MOST_KEPT) return null;
    const count = (before?.count ?? 0) + 1;
    const isTold = before === undefined || nowMs - before.toldAtMs >= TELL_MS;
    const toldAtMs = isTold ? nowMs : before.toldAtMs;
    this.#kept.set(key, { peer, objection, count, lastAtMs: nowMs, toldAtMs });
    return isTold ? count : null;
  }

  list(): readonly PeerObjection[] {
    return [...this.#kept.values()];
  }
}

/**
 * The start record (start time and nonce) that a daemon reports to its peers.
 *
 * A copied data directory or a cloned machine results in two processes with one peer id, which could vote twice. The
 * start records tell the two processes apart. The processes count as duplicates only after both are shown to be alive
 * at the same time.
 */
import type { Clock, Random } from '../../base/lib/ports.ts';

export interface ProcessStart {
  readonly atMs: number;
  readonly nonce: string;
}

export const newStart = ({
  clock,
  random,
}: {
  readonly clock: Clock;
  readonly random: Random;
}): ProcessStart => ({
  atMs: clock.nowMs(),
  nonce: random.id(),
});

/** Encodes the record as the identify user agent, which members and unauthenticated peers can both read. */
export const writeStart = ({ atMs, nonce }: ProcessStart): string => `fsched ${atMs}-${nonce}`;

/** Parses the start record in a user agent. Returns null if the user agent has none, as with older releases. */
export function readStart(userAgent: string | undefined): ProcessStart | null {
  const [, atMs, nonce] = /^fsched ([0-9]{1,15})-([0-9a-f]{32})$/.exec(userAgent ?? '') ?? [];
  return atMs === undefined || nonce === undefined ? null : { atMs: Number(atMs), nonce };
}

/**
 * Whether process `a` started before `b`. All nodes must agree on this order: if members rejected different
 * duplicates, both processes would continue to vote.
 */
export const isOlder = (a: ProcessStart, b: ProcessStart): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.nonce < b.nonce);

/**
 * Compares the responses from two connections with one peer id, queried in this order: first, second, first again.
 *
 * If the first process still responds after the second one did, both are alive. A restart cannot produce this pattern,
 * however fast it is and even on another host: the old process exits before the new one can respond, and the old
 * connection stays silent even if it appears open for a long time.
 */
export function compareStarts(
  first: ProcessStart,
  second: ProcessStart,
  again: ProcessStart | null,
): 'same' | 'restarted' | 'twins' {
  if (first.nonce === second.nonce) return 'same';
  return again?.nonce === first.nonce ? 'twins' : 'restarted';
}

/**
 * Starts of daemons, as they tell them to whom they are connected to. A copied data directory, or a cloned machine,
 * makes two processes with one peer id, and so one vote that is given twice. What each tells of its start tells them
 * apart; that both live is only believed when it is shown.
 */
import type { Clock, Random } from '../lib/ports.ts';

export interface Start {
  readonly atMs: number;
  readonly nonce: string;
}

export const newStart = ({ clock, random }: { readonly clock: Clock; readonly random: Random }): Start => ({
  atMs: clock.nowMs(),
  nonce: random.id(),
});

/** As libp2p's identify carries it to members and strangers alike. */
export const writeStart = ({ atMs, nonce }: Start): string => `fsched ${atMs}-${nonce}`;

/** Null for what isn't one: daemons of the version before tell none. */
export function readStart(userAgent: string | undefined): Start | null {
  const [, atMs, nonce] = /^fsched ([0-9]{1,15})-([0-9a-f]{32})$/.exec(userAgent ?? '') ?? [];
  return atMs === undefined || nonce === undefined ? null : { atMs: Number(atMs), nonce };
}

/** The same on every node: if members refused one of two each, both would go on voting. */
export const isOlder = (a: Start, b: Start): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.nonce < b.nonce);

/**
 * Two connections of one peer id were asked in turn: the first, the second, and then the first once more. A start that
 * answers after another one did wasn't replaced by it, so both live at once. A restart can't look like that, however
 * fast it is and wherever it leads: the old process is over before the new one can say a word, and its connection,
 * though it may look open for long, answers nothing.
 */
export function judge(first: Start, second: Start, again: Start | null): 'same' | 'restarted' | 'twins' {
  if (first.nonce === second.nonce) return 'same';
  return again?.nonce === first.nonce ? 'twins' : 'restarted';
}

/** Linearizable reads that wait for confirmation that this node was still the leader after they arrived. */
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { ProposalFailure } from './types.ts';

export type SettleRead = (outcome: Outcome<void, ProposalFailure>) => void;

export class ReadIndexQueue {
  /** Reads covered by the round in progress. */
  #inRound: readonly SettleRead[] = [];
  /** Reads that arrived after that round began. They share the next one. */
  #waiting: SettleRead[] = [];

  /** @returns whether the caller must schedule a round, which all reads from the same event loop turn share */
  enqueue(settle: SettleRead): boolean {
    this.#waiting.push(settle);
    return this.#inRound.length === 0 && this.#waiting.length === 1;
  }

  /** @returns whether to start the round: some read is waiting, and no other round is in progress */
  begin(): boolean {
    if (this.#inRound.length > 0) return false;
    this.#inRound = this.#waiting;
    this.#waiting = [];
    return this.#inRound.length > 0;
  }

  /** Completes the round in progress, if any. @returns whether the caller must schedule another */
  confirmed(): boolean {
    if (this.#inRound.length === 0) return false;
    const asked = this.#inRound;
    this.#inRound = [];
    for (const settle of asked) settle(succeed(undefined));
    return this.#waiting.length > 0;
  }

  failAll(failure: ProposalFailure): void {
    const settles = [...this.#inRound, ...this.#waiting];
    this.#inRound = [];
    this.#waiting = [];
    for (const settle of settles) settle(fail(failure));
  }
}

/** Linearizable reads that wait for confirmation that this node was still the leader after they arrived. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { ProposalFailure } from './types.ts';

export type SettleRead = (outcome: Outcome<void, ProposalFailure>) => void;

export class ReadIndexQueue {
  /** Reads covered by the round in progress. */
  #inRound: readonly SettleRead[] = [];
  /** Reads that arrived after the current round began. They share the next round. */
  #waiting: SettleRead[] = [];

  /** Queues a read. Returns whether the caller must schedule a round. Reads from one event loop turn share a round. */
  enqueue(settle: SettleRead): boolean {
    this.#waiting.push(settle);
    return this.#inRound.length === 0 && this.#waiting.length === 1;
  }

  /** Returns whether to start a round, which is the case if a read is waiting and no round is in progress. */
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

/** Keeps the promise of a leadership transfer pending until the outcome is known. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { StatusHead } from './status-view.ts';
import type { Handover, NodeId, TransferFailure } from './types.ts';

export type SettleTransfer = (outcome: Outcome<Handover, TransferFailure>) => void;

export class PendingTransfers {
  #waiting: { readonly to: NodeId; readonly term: number; readonly settle: SettleTransfer } | null = null;

  expect(to: NodeId, term: number, settle: SettleTransfer): void {
    this.#waiting = { to, term, settle };
  }

  /**
   * Fails the transfer if `peer`, whose connection broke, is the transfer's target. A normal election has to follow.
   */
  lost(peer: NodeId): void {
    if (this.#waiting?.to === peer) this.fail({ code: 'UNKNOWN' });
  }

  /**
   * Settles the transfer if its outcome is now known. Call after each step, with the core's current transfer target.
   */
  follow({ role, term, leader }: StatusHead, successor: NodeId | null): void {
    if (this.#waiting === null) return;
    if (role === 'leader') {
      // Still the leader: the transfer was abandoned, or the target lost and this node was re-elected.
      if (successor === null || term !== this.#waiting.term) this.fail({ code: 'TIMED_OUT' });
    } else if (leader !== null) {
      this.#settle(succeed({ leader, term }));
    }
  }

  fail(failure: TransferFailure): void {
    this.#settle(fail(failure));
  }

  #settle(outcome: Outcome<Handover, TransferFailure>): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting?.settle(outcome);
  }
}

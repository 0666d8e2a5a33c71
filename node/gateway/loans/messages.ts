/** The messages between a gateway's `Borrower` and its `Lender` in the daemon. They must arrive in order. */
import type { LoanEnd, LoanTerms, LoanUse } from '../../worker/functions/types.ts';
import type { Fault } from '../../worker/handlers/faults.ts';

/** Calls with the same outcome and nearly the same latency. The times are averages over the group. */
export interface CallGroup {
  readonly isError: boolean;
  readonly count: number;
  readonly latencyMs: number;
  readonly durationMs: number;
}

/** What a borrowed process has done since its last report. */
export interface LoanReport {
  readonly groups: readonly CallGroup[];
  readonly use: LoanUse;
}

/** The borrower numbers its loans. */
export type ToLender = { readonly loan: number } & (
  | { readonly type: 'borrow'; readonly taskId: string }
  | { readonly type: 'report'; readonly report: LoanReport }
  | { readonly type: 'fault'; readonly fault: Fault }
  /**
   * Gives a borrowed process back. The state `unusable` means that the process must get no further call, and
   * `unopened` means that the gateway could not open the pipes of the process.
   */
  | { readonly type: 'returned'; readonly state: 'usable' | 'unusable' | 'unopened' }
);

/** `lent` is the reply to `borrow`, and the first message of a loan. Null terms are a refusal. */
export type ToBorrower = { readonly loan: number } & (
  | { readonly type: 'lent'; readonly terms: LoanTerms | null }
  | { readonly type: 'recalled' }
  | { readonly type: 'ended'; readonly end: LoanEnd }
);

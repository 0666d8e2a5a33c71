/** The messages between a gateway's `Borrower` and its `Lender` in the daemon. They must arrive in order. */
import type { FinishedCache } from '../../../../protocols/schema/invocation.ts';
import type { Frame } from '../../../code/runtimes/protocol.ts';
import type { Fault } from '../../../worker/handlers/faults.ts';
import type { LoanEnd, LoanKind, LoanTerms, LoanUse } from '../../host/types.ts';
import type { CallGroup } from '../../routing/types.ts';

/** What a borrowed process has done since its last report. */
export interface LoanReport {
  readonly groups: readonly CallGroup[];
  readonly use: LoanUse;
}

/** A process that is `unusable` must get no further call. */
type State = 'usable' | 'unusable';

/** The borrower numbers its loans. */
export type ToLender = { readonly loan: number } & (
  | { readonly type: 'borrow'; readonly taskId: string; readonly kind: LoanKind }
  | { readonly type: 'report'; readonly report: LoanReport }
  | { readonly type: 'fault'; readonly fault: Fault }
  /** Asks whether the process has been stopped. The reply is `checked`. */
  | { readonly type: 'check' }
  /** Gives the pipes back while these calls go on. Their frames then travel as `frame` and `write` messages. */
  | { readonly type: 'handover'; readonly callIds: readonly string[] }
  | { readonly type: 'write'; readonly bytes: Buffer }
  /** After a handover, gives all but this many slots back. */
  | { readonly type: 'shrunk'; readonly slots: number; readonly state: State }
  /** Ends a loan. `unopened` means that the gateway could not open the pipes of the process. */
  | { readonly type: 'returned'; readonly state: State | 'unopened'; readonly unusedMs?: number }
);

/** The messages about a process that the gateway has borrowed. */
export type LoanEvent = { readonly loan: number } & (
  | { readonly type: 'recalled' }
  | { readonly type: 'paused'; readonly isPaused: boolean }
  | { readonly type: 'ended'; readonly end: LoanEnd }
  | { readonly type: 'cache'; readonly cache: FinishedCache }
  | { readonly type: 'use'; readonly uses: number }
  | { readonly type: 'frame'; readonly frame: Frame }
);

/** `lent` is the reply to `borrow`, and the first message of a loan. Null terms are a refusal. */
export type ToBorrower =
  | { readonly type: 'lent'; readonly loan: number; readonly terms: LoanTerms | null }
  | { readonly type: 'checked'; readonly isStopped: boolean }
  | LoanEvent;

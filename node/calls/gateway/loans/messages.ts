/**
 * The messages about loans, and about the calls that wait in the daemon's queues. They must arrive in order. The gateway
 * numbers both. A call's loan has the number of the call.
 */

import type { Call, CallResult, FinishedCache } from '../../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import type { Fault } from '../../../worker/process/faults.ts';
import type { Frozen } from '../../../worker/process/process-port.ts';
import type {
  CallHolder,
  Grant,
  HeldResult,
  LoanEnd,
  LoanKind,
  LoanTerms,
  LoanUse,
} from '../../host/types.ts';
import type { Destination } from '../../routing/node-links.ts';

/** What the daemon needs to know of a call whose payload stays in the gateway. */
export interface Ticket extends Pick<CallHolder, 'kind' | 'eventBytes' | 'inputSize'> {
  readonly taskId: string;
  /** Null for a call that another node or gateway has routed to this node. */
  readonly tenant: string | null;
  readonly requestId: string;
  readonly traceparent: string | undefined;
  readonly callers?: Call['callers'];
  /** The daemon has the output of a process that has failed to load. */
  readonly wantsLogTail: boolean;
}

export type ToLender = { readonly loan: number } & (
  | {
      readonly type: 'borrow';
      readonly taskId: string;
      readonly kind: LoanKind;
      readonly isForPeers: boolean;
      readonly isSpare?: boolean;
    }
  /** The daemon recalls a loan that may not be parked. `woken` says that a call has begun on it. */
  | { readonly type: 'parked'; readonly unusedMs: number }
  | { readonly type: 'woken' }
  /** The process has said that it has work outside any call. */
  | { readonly type: 'busy'; readonly isBusy: boolean }
  | { readonly type: 'report'; readonly use: LoanUse }
  | { readonly type: 'fault'; readonly fault: Fault }
  /** Asks whether the process has been stopped. The reply is `checked`. */
  | { readonly type: 'check' }
  /** Ends a loan. A process that is `unusable` must get no further call. `unopened`: its pipes could not be opened. */
  | {
      readonly type: 'returned';
      readonly state: 'usable' | 'unusable' | 'unopened';
      readonly unusedMs?: number;
    }
);

/** The messages about a slot that the gateway has borrowed. */
export type LoanEvent = { readonly loan: number } & (
  | { readonly type: 'recalled' }
  | { readonly type: 'frozen'; readonly frozen: Frozen }
  | { readonly type: 'paused'; readonly isPaused: boolean }
  | { readonly type: 'ended'; readonly end: LoanEnd }
  | { readonly type: 'cache'; readonly cache: FinishedCache }
  | { readonly type: 'use'; readonly uses: number }
);

/** `lent` is the reply to `borrow`, and the first message of a loan. Null terms are a refusal. */
export type ToBorrower =
  | {
      readonly type: 'lent';
      readonly loan: number;
      readonly terms: LoanTerms | null;
      readonly isOnlyForPeers?: true;
    }
  | { readonly type: 'checked'; readonly isStopped: boolean }
  | LoanEvent;

export type FromHolder = { readonly call: number } & (
  | { readonly type: 'queue'; readonly ticket: Ticket }
  /** The client has gone. */
  | { readonly type: 'abandon' }
  | { readonly type: 'head' }
  /** The reply to each order. */
  | { readonly type: 'done'; readonly held: HeldResult; readonly hasBegun: boolean }
  /** The last message of a call from a client. */
  | { readonly type: 'latency'; readonly latencyMs: number; readonly waitedMs: number }
);

/** A call may get several orders, one after the other, as long as it has not started. */
export type Order =
  | { readonly type: 'run'; readonly terms: LoanTerms; readonly grant: Grant }
  | { readonly type: 'send'; readonly to: Destination }
  /** A null address is the daemon's. */
  | { readonly type: 'pass'; readonly address: string | null; readonly relay: Call['relay'] };

/** The daemon leaves out an `answer` that would add nothing to the result that the gateway has. */
export type ToHolder = { readonly call: number } & (
  | Order
  | { readonly type: 'answer'; readonly answer: Answer<CallResult> }
);

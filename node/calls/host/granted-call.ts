/** One call that a gateway executes on a slot that it has for only this call. */

import { isServer } from '../../../protocols/schema/function.ts';
import { type CallResult, notStarted } from '../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { ClassMember } from '../../llc/classes/types.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { PipeUser } from '../../worker/handlers/process-loans.ts';
import type { Workload } from '../../worker/workload.ts';
import { type CallContext, isColdStart } from './direct-call.ts';
import type { CallHolder, Grant, Loan, LoanAccess, LoanKind, LoanListener, RoutedCall } from './types.ts';

export interface GrantedContext extends CallContext {
  readonly access: LoanAccess;
  readonly member: Pick<ClassMember, 'current' | 'watch'>;
}

export class GrantedCall {
  /** See `HeldResult`. Null until the call has ended. */
  handlerMs: number | null = null;
  readonly #holder: CallHolder;
  readonly #process: HandlerProcess;
  readonly #context: GrantedContext;
  readonly #coldStartMs: number | null;

  /** Reserves the process. The caller must call `start`. */
  constructor(holder: CallHolder, process: HandlerProcess, context: GrantedContext) {
    this.#holder = holder;
    this.#process = process;
    this.#context = context;
    this.#coldStartMs = isColdStart(process, context) ? process.startupMs : null;
    process.acquire('call');
  }

  async start(given: Omit<Grant, 'initOutput' | 'coldStartMs'>): Promise<CallResult> {
    const process = this.#process;
    const { initOutput, onHead } = this.#context;
    using cleanups = new DisposableStack();
    cleanups.defer(() => process.release('call'));
    if (process.isStopped()) return notStarted("the function's process ended before it got the call");
    const grant = { ...given, initOutput, coldStartMs: this.#coldStartMs };
    const { result, handlerMs } = await this.#holder.run(
      grant,
      (borrower) => this.#lend(borrower, cleanups),
      () => onHead?.(),
    );
    this.handlerMs = handlerMs;
    return result;
  }

  #lend(borrower: LoanListener, cleanups: DisposableStack): Loan {
    const process = this.#process;
    const { access, member, timeLimitMs, limitsInactivity, onLog } = this.#context;
    cleanups.defer(process.beginRequest());
    cleanups.defer(process.addBorrower({ onRecall: () => undefined, onEnd: borrower.onEnd }));
    cleanups.defer(member.watch(() => borrower.onCache(member.current)));
    const unwatch = process.resident?.priority?.watchPauses(borrower.onPause);
    if (unwatch) cleanups.defer(unwatch);
    if (process.uses.call > 1) borrower.onUse(process.uses.call);
    return {
      terms: {
        ...access,
        process: process.id,
        timeLimitMs,
        limitsInactivity,
        idleMs: 0,
        mayPark: mayPark(process.workload, borrower.kind),
        cache: member.current,
      },
      get isStopped(): boolean {
        return process.isStopped();
      },
      report: ({ logs }) => logs.forEach(onLog),
      kill: (fault) => process.kill(fault),
      close: (state) => void (state === 'unusable' && process.retire()),
    };
  }
}

/**
 * A call with a target must wait for its ways and its neighbours' pauses. The pipes of a process that works between
 * calls stay with the daemon, which limits that output.
 */
export const mayPark = ({ process, policy }: Workload, kind: LoanKind): boolean =>
  (policy.maxSlowdown ?? policy.guaranteedWays) === undefined &&
  (kind === 'server' || !(isServer(process) || policy.alwaysOn));

/** Returns how a gateway reaches a process, with a function that gives that up. Null if it cannot now. */
export function accessTo(
  process: HandlerProcess,
  { kind, gateway }: Pick<LoanListener, 'kind' | 'gateway'>,
): { readonly access: LoanAccess; readonly release: Cancel } | null {
  const { server } = process;
  if (kind === 'server') {
    server?.keepIdle(0);
    return server && { access: { server: server.address }, release: () => undefined };
  }
  const pipes = process.claimPipes(gateway);
  return pipes && { access: { pipes: pipes.references }, release: pipes.release };
}

/** Whether a call need not be passed to another user of the process's pipes. @param user null for the daemon */
export const isReachable = ({ pipeUser }: HandlerProcess, kind: LoanKind, user: PipeUser | null): boolean =>
  kind === 'server' || pipeUser === undefined || pipeUser === user;

export const kindOf = ({ holder, stream }: RoutedCall): LoanKind =>
  holder?.kind ?? (stream?.request ? 'server' : 'pipes');

/** The daemon's side of the loans of one gateway: lends slots, and records what the gateway does with them. */

import type { Logger } from '../../../base/lib/ports.ts';
import type { PipeUser } from '../../../worker/handlers/process-loans.ts';
import type { Loan, LoanListener } from '../../host/types.ts';
import type { GatewayCalls } from '../../routing/gateway-calls.ts';
import type { LoanEvent, Ticket, ToBorrower, ToLender } from './messages.ts';

export interface LenderDependencies {
  readonly gateway: PipeUser;
  readonly send: (message: ToBorrower) => void;
  readonly gatewayCalls: Pick<GatewayCalls, 'lend' | 'isBetterElsewhere' | 'addLentWork'>;
  readonly logger: Logger;
}

export class Lender {
  readonly #deps: LenderDependencies;
  readonly #loans = new Map<number, { readonly taskId: string; readonly loan: Loan }>();
  #isClosed = false;
  #hasWarned = false;

  constructor(dependencies: LenderDependencies) {
    this.#deps = dependencies;
  }

  receive(message: ToLender): void {
    const { send, gatewayCalls } = this.#deps;
    const open = this.#loans.get(message.loan);
    if (message.type === 'borrow') void this.#lend(message);
    else if (message.type === 'check') send({ type: 'checked', isStopped: open?.loan.isStopped ?? true });
    else if (open === undefined) return;
    else if (message.type === 'fault') open.loan.kill(message.fault);
    else if (message.type === 'parked') open.loan.park(message.unusedMs);
    else if (message.type === 'busy') open.loan.noteBusy(message.isBusy);
    else if (message.type === 'woken') open.loan.wake();
    else if (message.type === 'report') {
      open.loan.report(message.use);
      if (message.use.callMs > 0) gatewayCalls.addLentWork(open.taskId, message.use.callMs);
    } else {
      if (message.state === 'unopened') this.#warnOnce();
      this.#loans.delete(message.loan);
      open.loan.close(message.state === 'unusable' ? 'unusable' : 'usable', message.unusedMs);
    }
  }

  /** Returns the listener of a new loan. Its events wait for `open`, because the gateway must know the loan first. */
  prepare(
    loan: number,
    { taskId, kind }: Pick<Ticket, 'taskId' | 'kind'>,
  ): { readonly borrower: LoanListener; open(opened: Loan): void } {
    const { gateway, send } = this.#deps;
    let early: LoanEvent[] | null = [];
    const post = (event: LoanEvent): void => void (early === null ? send(event) : early.push(event));
    return {
      borrower: {
        kind,
        gateway,
        onFrozen: (frozen) => post({ type: 'frozen', loan, frozen }),
        onPause: (isPaused) => post({ type: 'paused', loan, isPaused }),
        onCache: (cache) => post({ type: 'cache', loan, cache }),
        onUse: (uses) => post({ type: 'use', loan, uses }),
        onRecall: () => post({ type: 'recalled', loan }),
        onEnd: (end) => post({ type: 'ended', loan, end }),
      },
      open: (opened) => {
        this.#loans.set(loan, { taskId, loan: opened });
        early?.forEach(send);
        early = null;
      },
    };
  }

  /** Ends all loans. Call this once the gateway's process has ended. */
  close(): void {
    this.#isClosed = true;
    // The processes cannot be reused, because the state of their pipes and of their requests is unknown. A parked
    // server has at most lost a connection.
    for (const { loan } of this.#loans.values()) {
      const isUsable = loan.isParked && 'server' in loan.terms;
      // The gateway may have thawed the process without saying so.
      loan.wake();
      loan.close(isUsable ? 'usable' : 'unusable');
    }
    this.#loans.clear();
  }

  async #lend({
    loan: id,
    taskId,
    kind,
    isForPeers,
    isSpare = false,
  }: Extract<ToLender, { type: 'borrow' }>): Promise<void> {
    const { gatewayCalls, send, logger } = this.#deps;
    const { borrower, open } = this.prepare(id, { taskId, kind });
    const loan = await gatewayCalls
      .lend(taskId, { ...borrower, isSpare }, isForPeers)
      .catch((error: unknown) => {
        logger.error({ err: error, taskId }, 'a process could not be lent to a gateway');
        return null;
      });
    if (this.#isClosed) return loan?.close('usable');
    send({
      type: 'lent',
      loan: id,
      terms: loan?.terms ?? null,
      ...(isForPeers && gatewayCalls.isBetterElsewhere(taskId) && { isOnlyForPeers: true }),
    });
    if (loan !== null) open(loan);
  }

  #warnOnce(): void {
    if (!this.#hasWarned)
      this.#deps.logger.warn({}, "a gateway could not open a handler's pipes; check its limit on open files");
    this.#hasWarned = true;
  }
}

/** The daemon's side of the loans of one gateway: lends processes, and records what the gateway does with them. */
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Cancel, Logger } from '../../../base/lib/ports.ts';
import type { Loan, LoanKind } from '../../host/types.ts';
import { type ConnectionShares, holderOf } from '../../http/connection-shares.ts';
import type { GatewayCalls } from '../../routing/gateway-calls.ts';
import type { LoanReport, ToBorrower, ToLender } from './messages.ts';

export interface LenderDependencies {
  readonly send: (message: ToBorrower) => void;
  readonly gatewayCalls: Pick<GatewayCalls, 'lend' | 'recordLent'>;
  readonly shares: Pick<ConnectionShares, 'takeSpare'>;
  /** Called with the number of calls that the gateway has served on borrowed processes. */
  readonly onCalls: (count: number) => void;
  readonly logger: Logger;
}

interface OpenLoan {
  readonly task: Task;
  readonly loan: Loan;
  readonly shares: (Cancel | null)[];
}

export class Lender {
  readonly #deps: LenderDependencies;
  readonly #loans = new Map<number, OpenLoan>();
  #isClosed = false;
  #hasWarned = false;

  constructor(dependencies: LenderDependencies) {
    this.#deps = dependencies;
  }

  /** The number of open loans. It falls only during `receive` and `close`. */
  get count(): number {
    return this.#loans.size;
  }

  receive(message: ToLender): void {
    const [{ send }, { loan }] = [this.#deps, message];
    const open = this.#loans.get(loan);
    if (message.type === 'borrow') return void this.#lend(loan, message.taskId, message.kind);
    if (message.type === 'check')
      return void send({ type: 'checked', isStopped: open?.loan.isStopped ?? true });
    if (open === undefined) return;
    switch (message.type) {
      case 'report':
        this.#record(open, message.report);
        break;
      case 'fault':
        open.loan.kill(message.fault);
        break;
      case 'handover':
        open.loan.handOver(message.callIds, (frame) => {
          if (this.#loans.has(loan))
            send({ type: 'frame', loan, frame: { ...frame, body: Buffer.from(frame.body) } });
        });
        break;
      case 'write':
        open.loan.send(message.bytes);
        break;
      case 'shrunk':
        for (const release of open.shares.splice(message.slots)) release?.();
        open.loan.shrink(message.slots, message.state);
        break;
      case 'returned':
        if (message.state === 'unopened') this.#warnOnce();
        this.#loans.delete(loan);
        end(open, message.state === 'unusable' ? 'unusable' : 'usable', message.unusedMs);
    }
  }

  /** Ends all loans. Call this once the gateway's process has ended. */
  close(): void {
    this.#isClosed = true;
    // The processes cannot be reused, because the state of their pipes and of their requests is unknown.
    for (const open of this.#loans.values()) end(open, 'unusable');
    this.#loans.clear();
  }

  async #lend(loan: number, taskId: string, kind: LoanKind): Promise<void> {
    const { gatewayCalls, shares, send, logger } = this.#deps;
    let early: ToBorrower[] | null = [];
    const post = (message: ToBorrower): void => void (early === null ? send(message) : early.push(message));
    const lent = await gatewayCalls
      .lend(taskId, {
        kind,
        onPause: (isPaused) => post({ type: 'paused', loan, isPaused }),
        onCache: (cache) => post({ type: 'cache', loan, cache }),
        onUse: (uses) => post({ type: 'use', loan, uses }),
        onRecall: () => post({ type: 'recalled', loan }),
        onEnd: (end) => post({ type: 'ended', loan, end }),
      })
      .catch((error: unknown) => {
        logger.error({ err: error, taskId }, 'a process could not be lent to a gateway');
        return null;
      });
    // Each slot counts against the function's share of the node's connections, because a call may occupy the slot
    // for a long time.
    const open = lent && {
      ...lent,
      shares: Array.from({ length: lent.loan.terms.slots }, () => shares.takeSpare(holderOf(lent.task))),
    };
    if (open === null || this.#isClosed || open.shares.includes(null)) {
      if (open !== null) end(open, 'usable');
      return send({ type: 'lent', loan, terms: null });
    }
    this.#loans.set(loan, open);
    send({ type: 'lent', loan, terms: open.loan.terms });
    early.forEach(send);
    early = null;
  }

  #record({ task, loan }: OpenLoan, { groups, use }: LoanReport): void {
    const { gatewayCalls, onCalls } = this.#deps;
    loan.report(use);
    onCalls(use.calls);
    gatewayCalls.recordLent(task, groups, use.callMs);
  }

  #warnOnce(): void {
    if (!this.#hasWarned)
      this.#deps.logger.warn(
        {},
        "a gateway could not open a handler's pipes, so the daemon relays its calls",
      );
    this.#hasWarned = true;
  }
}

function end({ loan, shares }: OpenLoan, state: 'usable' | 'unusable', unusedMs?: number): void {
  for (const release of shares) release?.();
  loan.close(state, unusedMs);
}

/**
 * Gives standing loans on the call slots of one site (a function version on one node) to gateways, which then call the processes
 * without the daemon.
 *
 * Calls that queue at the site take precedence: the site recalls loans for them, and lends fewer slots for a while.
 */

import type { Clock } from '../../base/lib/ports.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { CallRunner } from './call-runner.ts';
import { accessTo, isReachable } from './loan-access.ts';
import { type LoanDependencies, type LoanOptions, ProcessLoan, type StandingEvents } from './process-loan.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { Budget, Loan, LoanListener } from './types.ts';

/**
 * A gateway's request to borrow a process waits this long for an idle process, which is long enough for the scaler to
 * start one.
 */
export const LOAN_WAIT_MS = 100;
/** After the site recalls a loan, the number of lent slots may not grow for this long. */
export const CEILING_MS = 250;
/**
 * The minimum time between recalls. A loan that is not returned within this time is busy with a long call, so others
 * are recalled.
 */
const RECALL_GAP_MS = 10;
/**
 * A loan holds guaranteed ways between calls too, when another function could use them. Such a function gets its first
 * loan only once requests have come for `forMs`, without a longer gap. A refused gateway pauses for most of that gap.
 */
export const STEADY_DEMAND = { forMs: 500, gapMs: 350 };

export interface SiteLoansDependencies extends LoanDependencies, Pick<StandingEvents, 'health' | 'onReturn'> {
  readonly processes: LoanDependencies['processes'] & Pick<SiteProcesses, 'choose'>;
  readonly runner: LoanDependencies['runner'] & Pick<CallRunner, 'executing'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Request {
  readonly borrower: LoanListener;
  readonly sinceMs: number;
  readonly resolve: (loan: Promise<Loan> | null) => void;
}

export class SiteLoans {
  readonly #deps: SiteLoansDependencies;
  readonly #requests: Request[] = [];
  /** Loans that have not been recalled, oldest first. */
  readonly #open = new Set<ProcessLoan>();
  #demand = { sinceMs: 0, atMs: Number.NEGATIVE_INFINITY };
  #ceiling = { slots: 0, setAtMs: Number.NEGATIVE_INFINITY };

  constructor(dependencies: SiteLoansDependencies) {
    this.#deps = dependencies;
  }

  /** The number of lent slots that have not been recalled. */
  get slots(): number {
    return this.#open.size;
  }

  /** The lent slots of the process that have no call. A recalled slot is returned as soon as it has none. */
  idleSlotsOf(process: HandlerProcess): number {
    return [...this.#open].filter((each) => each.process === process && each.isIdle).length;
  }

  /** When the oldest waiting request for a process arrived. */
  get waitingSinceMs(): number | undefined {
    return this.#requests[0]?.sinceMs;
  }

  /** Queues a request for a loan. The caller must then call `grant`, which settles the request. */
  request(borrower: LoanListener): Promise<Loan | null> {
    const sinceMs = this.#deps.clock.monotonicMs();
    if (!borrower.isSpare) this.recallParked();
    const isSteady = sinceMs - this.#demand.atMs <= STEADY_DEMAND.gapMs;
    this.#demand = { sinceMs: isSteady ? this.#demand.sinceMs : sinceMs, atMs: sinceMs };
    return new Promise((resolve) => this.#requests.push({ borrower, sinceMs, resolve }));
  }

  /**
   * Lends processes for the requests that arrived before `beforeMs`, and refuses the requests that cannot be served.
   */
  grant(budget: Budget, beforeMs: number): void {
    const { processes, runner, clock } = this.#deps;
    for (let first = this.#requests[0]; first !== undefined; first = this.#requests[0]) {
      const nowMs = clock.monotonicMs();
      const { borrower, sinceMs } = first;
      const { busy, concurrency } = budget;
      const isOccasional = this.slots === 0 && nowMs - this.#demand.sinceMs < STEADY_DEMAND.forMs;
      const ceiling =
        nowMs < this.#ceiling.setAtMs + CEILING_MS ? this.#ceiling.slots : Number.POSITIVE_INFINITY;
      const isRefused =
        this.#deps.domains.sleepsOnWays ||
        (borrower.isSpare && runner.executing > 0) ||
        (isOccasional && this.#deps.domains.hasGuaranteedWays) ||
        this.slots >= Math.min(ceiling, busy * concurrency) ||
        nowMs - sinceMs >= LOAN_WAIT_MS;
      const mustWait = runner.executing >= busy * concurrency || sinceMs >= beforeMs;
      const isUsable = (each: HandlerProcess): boolean => isReachable(each, borrower.kind, borrower.gateway);
      const process = isRefused || mustWait ? null : processes.choose(concurrency, isUsable);
      if (process === null && !isRefused && !borrower.isSpare) return;
      this.#requests.shift();
      const lent =
        process &&
        !process.resident?.priority?.pausesNeighbours &&
        accessTo(process, borrower.kind, borrower.gateway);
      const loan = process && lent && this.#lend({ process, ...lent, borrower, concurrency });
      first.resolve(loan ? loan.ready.then(() => loan) : null);
    }
  }

  /**
   * Recalls the oldest loans for the calls that are queued at the site. The recalled slots may all be taken
   * by long calls, so the number doubles while the first call waits.
   */
  recallFor(queued: number, waitedMs: number): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#open.size === 0 || nowMs < this.#ceiling.setAtMs + RECALL_GAP_MS) return;
    let missing = queued * 2 ** Math.floor(waitedMs / RECALL_GAP_MS);
    for (const loan of this.#open) {
      loan.onRecall();
      if (--missing === 0) break;
    }
    this.#ceiling = { slots: this.slots, setAtMs: nowMs };
  }

  recallParked(): void {
    for (const loan of this.#open) if (loan.isParked) loan.onRecall();
  }

  recallAll(): void {
    for (const loan of this.#open) loan.onRecall();
    for (const { resolve } of this.#requests.splice(0)) resolve(null);
  }

  #lend(options: LoanOptions): ProcessLoan {
    const standing: StandingEvents = {
      ...this.#deps,
      onClosing: (closing) => this.#open.delete(closing),
      isOnly: () => this.#open.size + this.#requests.length === 1,
      onReport: ({ process, gateway }, calls, idleSlots) => {
        if (this.#deps.domains.sleepsOnWays) this.recallAll();
        const own = [...this.#open].filter((each) => each.process === process);
        for (const each of own) each.weigh(Math.min(1, calls / own.length));
        // The slots of one gateway on one process are interchangeable.
        for (const [index, each] of own.filter((each) => each.gateway === gateway).entries())
          each.isIdle = index < idleSlots;
        // A cache class notifies only when it loses ways, so poll here for gains.
        for (const each of this.#open) each.reviewCache();
      },
    };
    const loan = new ProcessLoan({ ...options, standing }, this.#deps);
    this.#open.add(loan);
    return loan;
  }
}

/** The daemon's side of the calls that wait in one gateway. It routes each as its own, but never sees the payload. */

import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import { NODE_LOST, notStarted } from '../../../../protocols/schema/invocation.ts';
import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import type { PipeUser } from '../../../worker/handlers/process-loans.ts';
import type {
  CallHolder,
  Grant,
  HeldResult,
  Loan,
  LoanKind,
  LoanListener,
  RoutedCall,
} from '../../host/types.ts';
import type { Invocations } from '../../routing/invocations.ts';
import type { Destination } from '../../routing/node-links.ts';
import type { Lender } from './lender.ts';
import type { FromHolder, Order, Ticket, ToHolder } from './messages.ts';

const NO_EVENT = new Uint8Array();
const GATEWAY_LOST: HeldResult = {
  result: {
    ...NODE_LOST,
    error: {
      ...NODE_LOST.error,
      message: 'the gateway that had the call has failed; the call may have executed',
    },
  },
  handlerMs: 0,
};

export interface HeldCallsDependencies {
  readonly gateway: PipeUser;
  readonly send: (message: ToHolder) => void;
  readonly lender: Pick<Lender, 'prepare'>;
  readonly invocations: Pick<Invocations, 'invoke' | 'serve' | 'resolveId'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'error'>;
}

class HeldCall implements CallHolder {
  readonly gateway: PipeUser;
  readonly kind: LoanKind;
  readonly eventBytes: number;
  readonly inputSize: number | null;
  readonly queuedAtMs: number;
  readonly latency = Promise.withResolvers<number>();
  waitedMs = 0;
  hasBegun = false;
  isAbandoned = false;
  isLost = false;
  /** Whether the gateway has the call's final result. */
  hasResult = false;
  order: { readonly resolve: (held: HeldResult) => void; readonly onHead: (() => void) | undefined } | null =
    null;
  #prepared: ReturnType<Lender['prepare']> | undefined;
  readonly #id: number;
  readonly #ticket: Ticket;
  readonly #deps: HeldCallsDependencies;

  constructor(id: number, ticket: Ticket, dependencies: HeldCallsDependencies) {
    this.gateway = dependencies.gateway;
    this.kind = ticket.kind;
    this.eventBytes = ticket.eventBytes;
    this.inputSize = ticket.inputSize;
    this.queuedAtMs = dependencies.clock.monotonicMs();
    this.#id = id;
    this.#ticket = ticket;
    this.#deps = dependencies;
  }

  get latencyMs(): Promise<number> {
    return this.latency.promise;
  }

  borrow(): LoanListener {
    this.#prepared = this.#deps.lender.prepare(this.#id, this.#ticket);
    return this.#prepared.borrower;
  }

  run(loan: Loan, grant: Grant, onHead: () => void): Promise<HeldResult> {
    const give = (): void => {
      this.#send({ type: 'run', terms: loan.terms, grant });
      this.#prepared?.open(loan);
    };
    return this.#carryOut(give, grant.needsAnswer, onHead);
  }

  async sendTo(to: Destination): Promise<CallResult> {
    return (await this.#carryOut(() => this.#send({ type: 'send', to }))).result;
  }

  async passTo(user: PipeUser | null, relay?: Call['relay']): Promise<CallResult> {
    return (await this.#carryOut(() => this.#send({ type: 'pass', address: user?.address ?? null, relay })))
      .result;
  }

  #send(order: Order): void {
    this.#deps.send({ ...order, call: this.#id });
  }

  async #carryOut(give: () => void, needsAnswer = false, onHead?: () => void): Promise<HeldResult> {
    if (this.isLost) return { result: notStarted('the gateway that had the call has failed'), handlerMs: 0 };
    const { promise, resolve } = Promise.withResolvers<HeldResult>();
    this.order = { resolve, onHead };
    give();
    const held = await promise;
    this.order = null;
    this.hasResult = held.result.type !== 'not-started' && !needsAnswer;
    return held;
  }
}

export class HeldCalls {
  readonly #deps: HeldCallsDependencies;
  readonly #calls = new Map<number, HeldCall>();

  constructor(dependencies: HeldCallsDependencies) {
    this.#deps = dependencies;
  }

  receive(message: FromHolder): void {
    const call = this.#calls.get(message.call);
    if (message.type === 'queue') void this.#queue(message.call, message.ticket);
    else if (call === undefined) return;
    else if (message.type === 'abandon') call.isAbandoned = true;
    else if (message.type === 'head') call.order?.onHead?.();
    else if (message.type === 'done') {
      call.hasBegun = message.hasBegun;
      call.order?.resolve(message.held);
    } else {
      this.#calls.delete(message.call);
      call.waitedMs = message.waitedMs;
      call.latency.resolve(message.latencyMs);
    }
  }

  /** Call this once the gateway's process has ended. Its calls in progress may have started. */
  close(): void {
    for (const call of this.#calls.values()) {
      call.isLost = true;
      call.isAbandoned = true;
      call.order?.resolve(GATEWAY_LOST);
      call.latency.resolve(this.#deps.clock.monotonicMs() - call.queuedAtMs);
    }
    this.#calls.clear();
  }

  async #queue(id: number, ticket: Ticket): Promise<void> {
    const { send, logger } = this.#deps;
    const holder = new HeldCall(id, ticket, this.#deps);
    this.#calls.set(id, holder);
    const answer = await this.#route(holder, ticket).catch((error: unknown) => {
      logger.error({ err: error, requestId: ticket.requestId }, 'a call could not be routed');
      return succeed(GATEWAY_LOST.result);
    });
    if (!answer.ok || ticket.tenant === null) this.#calls.delete(id);
    // The result of a call from another node must carry this node's load.
    if (!holder.hasResult || !answer.ok || ticket.tenant === null) send({ type: 'answer', call: id, answer });
  }

  /** Uses the version that the gateway drew. A second draw would favour the version that has no lent slot. */
  async #route(
    holder: HeldCall,
    { taskId, tenant, requestId, traceparent, callers, wantsLogTail }: Ticket,
  ): Promise<Answer<CallResult>> {
    const { invocations } = this.#deps;
    const call: RoutedCall = {
      requestId,
      event: NO_EVENT,
      wantsLogTail,
      holder,
      ...(traceparent && { traceparent }),
      ...(callers && { callers }),
    };
    if (tenant === null) return succeed(await invocations.serve(taskId, call));
    const task = invocations.resolveId(taskId, tenant);
    return task.ok ? invocations.invoke(task.value, call, () => holder.isAbandoned) : task;
  }
}

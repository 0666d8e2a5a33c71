/**
 * A gateway's side of the calls for which it has no free slot. The daemon queues and routes such a call by its ticket,
 * and orders the gateway to execute it. The payload stays here until then.
 */

import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { kindOf } from '../../host/loan-access.ts';
import type { HeldResult } from '../../host/types.ts';
import type { Destination } from '../../routing/node-links.ts';
import type { CallPath } from '../messages.ts';
import type { Borrower } from './borrower.ts';
import type { FromHolder, Order, Ticket, ToHolder } from './messages.ts';

const NO_VALUE = new Uint8Array();

export interface WaitingCallsDependencies {
  readonly send: (message: FromHolder) => void;
  readonly borrower: Pick<Borrower, 'nextId' | 'runGranted'>;
  /** Resolves with NODE_UNREACHABLE if no link to the node works. */
  readonly sendTo: (to: Destination, task: Task, call: Call) => Promise<CallResult>;
  /** @param address null for the daemon */
  readonly passTo: (address: string | null, task: Task, call: Call) => Promise<CallResult>;
  readonly onPath: (path: CallPath) => void;
}

interface Waiting {
  readonly task: Task;
  readonly call: Call;
  readonly isFromClient: boolean;
  readonly resolve: (answer: Answer<CallResult>) => void;
  /** The gateway's own result, while the daemon completes it. */
  result: CallResult | null;
}

export interface Queued {
  /** Only a call that is not from a client can end as `not-started`. */
  readonly answer: Promise<Answer<CallResult>>;
  /** Tells the daemon that the client has gone. */
  readonly abandon: () => void;
  /** Must be called once for a client's call that has a result. @param waitedMs its waits in this gateway */
  readonly record: (latencyMs: number, waitedMs: number) => void;
}

export class WaitingCalls {
  readonly #deps: WaitingCallsDependencies;
  readonly #calls = new Map<number, Waiting>();

  constructor(dependencies: WaitingCallsDependencies) {
    this.#deps = dependencies;
  }

  /** @param isFromClient false if another node or gateway has already routed the call to this node */
  queue(
    task: Task,
    call: Call,
    { isFromClient, inputSize }: { isFromClient: boolean; inputSize: number | null },
  ): Queued {
    const { send, borrower } = this.#deps;
    const { requestId, traceparent, event } = call;
    const id = borrower.nextId();
    const { promise, resolve } = Promise.withResolvers<Answer<CallResult>>();
    const ticket: Ticket = {
      taskId: task.id,
      tenant: isFromClient ? tenantOf(task) : null,
      requestId,
      traceparent,
      ...(call.callers && { callers: call.callers }),
      wantsLogTail: call.wantsLogTail === true,
      kind: kindOf(call),
      eventBytes: event.length,
      inputSize,
    };
    this.#calls.set(id, { task, call, isFromClient, resolve, result: null });
    send({ type: 'queue', call: id, ticket });
    return {
      answer: promise,
      abandon: () => void (this.#calls.has(id) && send({ type: 'abandon', call: id })),
      record: (latencyMs, waitedMs) => send({ type: 'latency', call: id, latencyMs, waitedMs }),
    };
  }

  receive(message: ToHolder): void {
    const waiting = this.#calls.get(message.call);
    if (waiting === undefined) return;
    if (message.type !== 'answer') return void this.#carryOut(message.call, waiting, message);
    const { answer } = message;
    const { result } = waiting;
    this.#calls.delete(message.call);
    waiting.resolve(answer.ok && result !== null ? succeed(withPayload(answer.value, result)) : answer);
  }

  async #carryOut(id: number, waiting: Waiting, order: Order): Promise<void> {
    const { send, onPath } = this.#deps;
    const { result, handlerMs } = await this.#execute(id, waiting, order);
    const hasBegun = waiting.call.stream?.beganAtMs !== undefined;
    send({ type: 'done', call: id, held: { result: withoutPayload(result), handlerMs }, hasBegun });
    if (result.type === 'not-started') return;
    if (waiting.isFromClient) onPath(order.type === 'send' ? 'sent' : 'forwarded');
    waiting.result = result;
    if (!waiting.isFromClient || (order.type === 'run' && order.grant.needsAnswer)) return;
    this.#calls.delete(id);
    waiting.resolve(succeed(result));
  }

  async #execute(id: number, waiting: Waiting, order: Order): Promise<HeldResult> {
    const { borrower, sendTo, passTo, send } = this.#deps;
    const { task, call } = waiting;
    if (order.type === 'run')
      return borrower.runGranted(id, task, call, order, () => send({ type: 'head', call: id }));
    if (order.type === 'pass')
      return {
        result: await passTo(order.address, task, order.relay ? { ...call, relay: order.relay } : call),
        handlerMs: 0,
      };
    return { result: await sendTo(order.to, task, call), handlerMs: 0 };
  }
}

function withoutPayload(result: CallResult): CallResult {
  if (result.type === 'not-started') return result;
  const { logTail: _, ...rest } = result;
  return rest.type === 'value' ? { ...rest, value: NO_VALUE } : rest;
}

function withPayload(completed: CallResult, own: CallResult): CallResult {
  if (completed.type === 'value' && own.type === 'value') return { ...own, ...completed, value: own.value };
  return completed.type === 'error' && own.type === 'error' ? { ...own, ...completed } : completed;
}

/**
 * Executes the calls that a gateway has admitted. A call runs on a standing loan or on another node if that is possible
 * at once, and otherwise waits in the daemon's queues. Its latency includes its waits for this gateway's event loop.
 */

import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Tracing } from '../../../base/tracing/tracing.ts';
import { tracedCall } from '../../../base/tracing/tracing.ts';
import { mayHaveSize } from '../../../code/runtimes/event-size.ts';
import { withWait } from '../../queue/call-queue.ts';
import { callFor } from '../../routing/policy.ts';
import { type OnFollow, successorOf } from '../../routing/successor.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import type { SocketExchange } from '../clients/socket-exchange.ts';
import type { Borrower } from '../loans/borrower.ts';
import type { WaitingCalls } from '../loans/waiting-calls.ts';
import type { PeerRouter } from '../peers/peer-router.ts';
import { sampleSizeAside } from '../sample-size.ts';
import { WAIT_MS } from '../short-queue.ts';
import type { Reports } from './reports.ts';
import type { TrafficPauses } from './traffic-pauses.ts';

export interface DispatcherDependencies {
  readonly borrower: Pick<Borrower, 'invoke'>;
  readonly peers: Pick<PeerRouter, 'invoke' | 'isPlaced'>;
  readonly waiting: Pick<WaitingCalls, 'queue'>;
  readonly reports: Pick<Reports, 'of' | 'addPath'>;
  readonly pauses: Pick<TrafficPauses, 'begin'>;
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
}

/** The client of a call. `task` is the version whose response it waits for, which is not that of an authorizer. */
export type Caller = Pick<SocketExchange, 'task' | 'pace' | 'isClosed' | 'onClose'>;

export class Dispatcher {
  readonly #deps: DispatcherDependencies;

  constructor(dependencies: DispatcherDependencies) {
    this.#deps = dependencies;
  }

  /** Counts a call that a limit of this gateway has kept from starting. */
  reject({ id }: Task): void {
    this.#deps.reports.of(id).rejected += 1;
  }

  /** See `Invoker.invoke`. A queued call is dropped once its caller has closed. */
  invoke(task: ResolvedTask, call: Call, caller: Caller, onFollow?: OnFollow): Promise<Answer<ExecutedCall>> {
    const endPause = caller.pace.account.isUrgent ? this.#deps.pauses.begin() : null;
    const answer = this.#execute(task, call, caller, onFollow);
    if (endPause !== null) void answer.then(endPause, endPause);
    return answer;
  }

  async #execute(
    task: ResolvedTask,
    given: Call,
    caller: Caller,
    onFollow?: OnFollow,
  ): Promise<Answer<ExecutedCall>> {
    const { borrower, peers, reports, clock } = this.#deps;
    const call = callFor(task, given);
    const startedAtMs = clock.monotonicMs();
    const sinceMs = startedAtMs - caller.pace.waitedMs;
    const tally = reports.of(task.id);
    tally.count(1, startedAtMs);
    const isAbandoned = (): boolean => caller.isClosed;
    const local = peers.isPlaced(task.id)
      ? null
      : await tracedCall(this.#deps, task.name, call, (child) =>
          borrower.invoke(task, child, false, isAbandoned),
        );
    const result = local ?? (caller.isClosed ? null : await peers.invoke(task, call, isAbandoned));
    tally.count(-1, clock.monotonicMs());
    if (result === null) return this.#queue(task, call, caller, sinceMs, onFollow);
    if (mayHaveSize(task, call.event)) {
      const inputSize = await sampleSizeAside(task, call.event, caller.pace);
      reports.of(task.id).addSize(inputSize);
    }
    reports.addPath(local === null ? 'sent' : 'borrowed');
    this.#measure(task, call, caller, sinceMs, (latencyMs, waitedMs) =>
      reports.of(task.id).groups.add(withWait(result, waitedMs), latencyMs),
    );
    return succeed(result);
  }

  async #queue(
    task: ResolvedTask,
    call: Call,
    caller: Caller,
    sinceMs: number,
    onFollow?: OnFollow,
  ): Promise<Answer<ExecutedCall>> {
    const inputSize = await sampleSizeAside(task, call.event, caller.pace);
    // The daemon could start the call before it learns that the client has gone.
    if (caller.isClosed) return fail({ code: 'UNAVAILABLE', message: 'the client has disconnected' });
    // A shorter time is no wait for a slot, but the gateway's own work.
    const forwardedMs = this.#deps.clock.monotonicMs() - sinceMs - caller.pace.waitedMs;
    const queued = this.#deps.waiting.queue(task, call, { isFromClient: true, inputSize });
    caller.onClose(queued.abandon);
    const answer = (await queued.answer) as Answer<ExecutedCall>;
    if (answer.ok)
      this.#measure(task, call, caller, sinceMs, (latencyMs, waitedMs) =>
        queued.record(latencyMs, waitedMs + (forwardedMs >= WAIT_MS ? forwardedMs : 0)),
      );
    const successor = answer.ok ? null : successorOf(task, answer.error);
    if (successor === null) return answer;
    onFollow?.(successor);
    return this.#queue(successor, callFor(successor, call), caller, sinceMs, onFollow);
  }

  /** A streamed response counts until its head. Any other also counts the turns that it waits for until it is sent. */
  #measure(
    task: Task,
    { stream }: Call,
    caller: Caller,
    sinceMs: number,
    record: (latencyMs: number, waitedMs: number) => void,
  ): void {
    const latencyMs = (stream?.beganAtMs ?? this.#deps.clock.monotonicMs()) - sinceMs;
    const { pace } = caller;
    const beforeMs = pace.waitedMs;
    if (stream?.beganAtMs !== undefined || caller.isClosed || caller.task !== task)
      return void record(latencyMs, beforeMs);
    caller.onClose(() => record(latencyMs + pace.waitedMs - beforeMs, pace.waitedMs));
  }
}

/**
 * A bounded queue for the calls that clients send to this node for one function version. The route passes each call on
 * to an instance.
 */

import type { CallUsage, FunctionLoad, Shortage } from '../../../protocols/schema/budget.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Call, CallResult, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { CallQueue, type QueuedCall } from '../../base/lib/call-queue.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { Balancer, type BalancerDependencies, type Target, usefulSlots } from './balancer.ts';
import type { HostedWork } from './hosted-work.ts';
import { type Policy, policyOf, TICK_MS } from './policy.ts';
import { ReplyBatch } from './reply-batch.ts';

export const QUEUE_TIMEOUT_MS = 30_000;
/** Calls wait this long when no node can run the function. A restarting node is back within this time. */
const NO_NODE_TIMEOUT_MS = 3_000;

export interface RouteDependencies extends BalancerDependencies {
  readonly hostedWork: Pick<HostedWork, 'warmSlots'>;
  readonly stateStore: StateStore;
  readonly send: (node: NodeId, taskId: string, call: Call) => Promise<CallResult>;
  /** Returns the input size of an event, or null if the size is unknown. */
  readonly sizeOf: (task: Task, event: Uint8Array) => number | null;
  /** Called when the function's load rises above the value that was last reported to the master. */
  readonly onRise: () => void;
  readonly onUsage: (usage: CallUsage) => void;
  readonly clock: Clock;
}

/** The work that a gateway has done without this route: on a borrowed process, or on another node. */
export interface LentWork {
  readonly calls: number;
  readonly callMs: number;
  /** The total time of the calls, including the time that they waited in the gateway. */
  readonly demandMs: number;
  /** The charge for calls on other nodes. By default the calls are charged as on this node. */
  readonly wayMs?: number;
}

interface Period {
  peak: number;
  /**
   * The sum of `LentWork.demandMs`. This sum divided by the length of the period is the mean number of calls in
   * gateways.
   */
  lentMs: number;
  /** The input size of the function's events. Absent until an event has been sampled. */
  inputSize?: number | null;
}

interface Queued extends QueuedCall {
  readonly isAbandoned: (() => boolean) | undefined;
  readonly resolve: (answer: Answer<ExecutedCall>) => void;
  readonly reject: (error: unknown) => void;
}

export class Route {
  readonly #task: Task;
  readonly #deps: RouteDependencies;
  readonly #balancer: Balancer;
  readonly #replies: ReplyBatch;
  #policy: Policy;
  readonly #queue = new CallQueue<Queued>();
  /** When a node last reported that its first process was still starting. The queue timeout runs from that time. */
  #startingAtMs = Number.NEGATIVE_INFINITY;
  #sent = 0;
  #period: Period = { peak: 0, lentMs: 0 };
  #previous: Period = { peak: 0, lentMs: 0 };
  #shortage: Shortage | undefined;
  #lastRefusal: string | undefined;

  constructor(task: Task, dependencies: RouteDependencies) {
    this.#task = task;
    this.#deps = dependencies;
    this.#replies = new ReplyBatch(dependencies.clock);
    this.#balancer = new Balancer(dependencies);
    this.#policy = policyOf(dependencies.stateStore, task);
    this.follow();
  }

  get calls(): number {
    return this.#sent + this.#queue.length;
  }

  /** The load to report to the master, covering the current and the previous reporting period. */
  get load(): FunctionLoad {
    const lent = Math.ceil(Math.max(this.#period.lentMs, this.#previous.lentMs) / TICK_MS);
    const peak = Math.max(this.#period.peak, this.#previous.peak) + lent;
    const inputSize = this.#period.inputSize ?? this.#previous.inputSize ?? null;
    return { taskId: this.#task.id, concurrency: peak && peak + this.#balancer.unusableSlots, inputSize };
  }

  /** Whether gateways should leave the function's calls to this route, which would send them to another node. */
  get isBetterElsewhere(): boolean {
    return this.#balancer.isBetterElsewhere(this.#deps.clock.monotonicMs());
  }

  invoke(call: Call, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>> {
    const { clock, sizeOf, onRise } = this.#deps;
    return new Promise((resolve, reject) => {
      const queued = { call, sinceMs: clock.monotonicMs(), isAbandoned, resolve, reject };
      if (!this.#queue.offer(queued, this.#policy.maxQueued))
        return resolve(fail(this.#refusal('QUEUE_FULL', `has a full queue (${this.#queue.length} calls)`)));
      this.#pump();
      if (this.#period.inputSize === undefined) this.#period.inputSize = sizeOf(this.#task, call.event);
      if (this.calls <= this.#period.peak) return;
      this.#period.peak = this.calls;
      // The single call of a quiet function with a budget needs nothing from the master, so the next tick reports it.
      const isCovered = this.calls === 1 && this.#balancer.slots > this.#policy.concurrency;
      if (this.calls > this.#previous.peak && !isCovered) onRise();
    });
  }

  countLent({ calls, callMs, demandMs, wayMs = callMs * this.#balancer.localChargedWays }: LentWork): void {
    this.#period.lentMs += demandMs;
    if (calls > 0) this.#deps.recent.addDuration(callMs / calls);
    this.#deps.onUsage({ tenant: tenantOf(this.#task), calls, callMs, wayMs });
  }

  /** Updates the route from the cluster state. Call this after every change to the function's instances. */
  follow(): void {
    const { stateStore, hostedWork } = this.#deps;
    const { id, name } = this.#task;
    if (stateStore.task(id) === undefined)
      this.refuse({ code: 'NOT_FOUND', message: `this version of ${name} was deleted` });
    this.#policy = policyOf(stateStore, this.#task);
    this.#balancer.update(stateStore.blocks.ofTask(id), this.#policy, hostedWork.warmSlots(id));
    this.#pump();
  }

  /** Starts the next reporting period, and fails the calls that have waited too long. */
  tick(): void {
    this.follow();
    const hasNoNode = this.#shortage?.kind === 'no-node';
    const limitMs = hasNoNode ? NO_NODE_TIMEOUT_MS : QUEUE_TIMEOUT_MS;
    const code =
      hasNoNode || (this.#sent === 0 && this.#shortage === undefined) ? 'UNAVAILABLE' : 'QUEUE_FULL';
    this.refuse(
      this.#refusal(code, `had no free instance for ${limitMs / 1000} s`),
      (queued) => this.#waitedMs(queued) > limitMs || queued.isAbandoned?.() === true,
    );
    this.#previous = { ...this.#period, inputSize: this.load.inputSize };
    this.#period = { peak: this.calls, lentMs: 0 };
  }

  /** Records why the function lacks capacity, according to the master's response to a load report. */
  explain(shortage: Shortage | undefined): void {
    this.#shortage = shortage;
    if (shortage?.kind === 'quota')
      this.refuse({ ...this.#refusal('QUEUE_FULL', 'is over its quota'), retryAfterSeconds: 60 });
  }

  /** Fails the queued calls that match `applies`. None of these calls has started. */
  refuse(failure: ApiFailure, applies: (queued: Queued) => boolean = () => true): void {
    for (const { resolve } of this.#queue.takeAll(applies)) resolve(fail(failure));
  }

  #waitedMs({ sinceMs }: Queued): number {
    return this.#deps.clock.monotonicMs() - Math.max(sinceMs, this.#startingAtMs);
  }

  #refusal(code: ApiFailure['code'], problem: string): ApiFailure {
    const reason =
      this.#shortage?.reason ??
      this.#lastRefusal ??
      (this.#sent > 0 ? 'its instances are busy' : 'the master has not started an instance');
    return {
      code,
      message: `function ${this.#task.name} ${problem}: ${reason}; the call did not start, so it is safe to retry`,
    };
  }

  #pump(): void {
    for (let next = this.#queue.first; next !== undefined; next = this.#queue.first) {
      const target = next.isAbandoned?.()
        ? undefined
        : this.#balancer.acquire(this.#deps.clock.monotonicMs());
      if (target === null) return;
      this.#queue.take();
      if (target === undefined)
        next.resolve(fail({ code: 'UNAVAILABLE', message: 'the client has disconnected' }));
      else this.#send(next, target).catch(next.reject);
    }
  }

  async #send(queued: Queued, target: Target): Promise<void> {
    const { clock, send, onUsage } = this.#deps;
    const { chargedWays } = target;
    this.#sent += 1;
    const result = await send(target.node, this.#task.id, queued.call);
    this.#sent -= 1;
    const nowMs = clock.monotonicMs();
    this.#balancer.release(target, result, nowMs);
    this.#lastRefusal = result.type === 'not-started' ? result.message : undefined;
    if (result.type === 'not-started' && result.waitedFor === 'start') this.#startingAtMs = nowMs;
    // Only a call that has certainly not started is ever sent again.
    if (result.type !== 'not-started') {
      const callMs = result.durationMs;
      onUsage({ tenant: tenantOf(this.#task), calls: 1, callMs, wayMs: callMs * chargedWays });
      this.#replies.add(
        () => queued.resolve(succeed(result)),
        this.#queue.length > 0 || target.calls > usefulSlots(target),
      );
    } else if (this.#waitedMs(queued) > QUEUE_TIMEOUT_MS)
      queued.resolve(
        fail(this.#refusal('QUEUE_FULL', `had no free instance for ${QUEUE_TIMEOUT_MS / 1000} s`)),
      );
    else {
      this.#queue.putBack(queued);
      this.#pumpAt(target.retryAtMs);
    }
    this.#pump();
  }

  /** Dispatches queued calls at `atMs`. The time is checked again, because a timer may fire slightly early. */
  #pumpAt(atMs: number): void {
    const leftMs = atMs - this.#deps.clock.monotonicMs();
    if (leftMs > 0) this.#deps.clock.after(leftMs, () => this.#pumpAt(atMs));
    else this.#pump();
  }
}

/**
 * A bounded queue for the calls that clients send to this node for one function version. The route passes each call on
 * to an instance.
 */

import type { BudgetBlock, CallUsage, FunctionLoad, Shortage } from '../../../protocols/schema/budget.ts';
import type { CallResult, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { largerSize } from '../../base/lib/peak-size.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { RoutedCall } from '../host/types.ts';
import { CallQueue, type DropCause, type QueuedCall, type Target } from '../queue/call-queue.ts';
import { Balancer, type BalancerDependencies, type Host } from './balancer.ts';
import type { HostedWork } from './hosted-work.ts';
import type { Destination } from './node-links.ts';
import { type Policy, policyOf, TICK_MS } from './policy.ts';
import { superseded } from './successor.ts';

export const QUEUE_TIMEOUT_MS = 30_000;
/** Calls wait this long when no node can run the function. A restarting node is back within this time. */
const NO_NODE_TIMEOUT_MS = 3_000;

export interface RouteDependencies extends BalancerDependencies {
  readonly hostedWork: Pick<HostedWork, 'warmSlots'>;
  readonly stateStore: StateStore;
  readonly blocksOf: (taskId: string) => readonly BudgetBlock[];
  readonly send: (host: Destination, taskId: string, call: RoutedCall) => Promise<CallResult>;
  /** Returns the input size of an event, or null if the size is unknown. */
  readonly sizeOf: (task: Task, event: Uint8Array) => number | null;
  /** Called when the master should not wait for the next tick: the load has risen, or a node is unreachable. */
  readonly onNews: () => void;
  readonly onUsage: (usage: CallUsage) => void;
  readonly clock: Clock;
}

/** The work that a gateway has done without this route: on a borrowed process, or on another node. */
export interface LentWork {
  readonly calls: number;
  readonly callMs: number;
  /** The total time of the calls, including the time that they waited in the gateway. */
  readonly demandMs: number;
  /** The part of `callMs` that was on other nodes, and the charge for that. */
  readonly remote: { readonly callMs: number; readonly wayMs: number };
}

interface Period {
  peak: number;
  /**
   * The sum of `LentWork.demandMs`. This sum divided by the length of the period is the mean number of calls in
   * gateways.
   */
  lentMs: number;
  /** The largest known input size of the period's calls. */
  inputSize?: number | null;
  /** Whether a node has returned a function's call, because calls from other nodes occupy its processes. */
  hasReturnedCall?: boolean;
}

export class Route {
  readonly #task: Task;
  readonly #deps: RouteDependencies;
  readonly #balancer: Balancer;

  #policy: Policy;
  readonly #queue: CallQueue<ApiFailure, RoutedCall>;
  /** When a node last reported that its first process was still starting. The queue timeout runs from that time. */
  #startingAtMs = Number.NEGATIVE_INFINITY;
  #sent = 0;

  #period: Period = { peak: 0, lentMs: 0 };
  #previous: Period = { peak: 0, lentMs: 0 };
  #shortage: Shortage | undefined;
  #lastRefusal: string | undefined;
  #superseded: ApiFailure | null = null;

  constructor(task: Task, dependencies: RouteDependencies) {
    this.#task = task;
    this.#deps = dependencies;

    this.#balancer = new Balancer(dependencies);
    this.#policy = policyOf(dependencies.stateStore, task);
    this.#queue = new CallQueue({
      acquire: () => this.#acquire(),
      onEnd: () => this.#queue.dispatch(),
      refusalFor: (cause) => this.#refusalFor(cause),
      clock: dependencies.clock,
    });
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
    const { unusableSlots, unreachable } = this.#balancer;
    const load = {
      taskId: this.#task.id,
      concurrency: peak && peak + unusableSlots,
      inputSize,
      ...(this.#isAwaited && { isAwaited: true as const }),
    };
    return unreachable.length === 0 ? load : { ...load, unreachable };
  }

  /** Whether a function waits for a call that may never get a process, because that function has the quota. */
  get #isAwaited(): boolean {
    const patienceMs = this.#sent + this.#balancer.slots === 0 ? 0 : TICK_MS;
    const stuck = (queued: QueuedCall<RoutedCall>): boolean =>
      queued.call.callers !== undefined && this.#waitedMs(queued) >= patienceMs;
    return this.#policy.isLimited && (this.#period.hasReturnedCall || this.#queue.some(stuck));
  }

  /** Whether gateways should leave the calls to this route, which would send them to another node or refuse them. */
  get isBetterElsewhere(): boolean {
    return this.#superseded !== null || this.#balancer.isBetterElsewhere(this.#deps.clock.monotonicMs());
  }

  invoke(call: RoutedCall, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>> {
    if (this.#superseded !== null) return Promise.resolve(fail(this.#superseded));
    const queued = this.#queue.submit(call, this.#policy.maxQueued, isAbandoned);
    this.#queue.dispatch();
    this.#noteArrival(call);
    return queued.then((result) => ('code' in result ? fail(result) : succeed(result)));
  }

  noteSize(inputSize: number | null): void {
    this.#period.inputSize = largerSize(this.#period.inputSize ?? null, inputSize);
  }

  countLent({ calls, callMs, demandMs, remote }: LentWork): void {
    const wayMs = remote.wayMs + Math.max(0, callMs - remote.callMs) * this.#balancer.localChargedWays;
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
    if (this.#task.settings?.volumes) {
      const tenant = tenantOf(this.#task);
      const aliases = stateStore.aliases.ofFunction(name, tenant);
      // A successor needs its number, which takes a scan of all tasks.
      const isNewest = stateStore.taskNamed(name, tenant)?.id === id;
      // A staged version has the volume while its deploy probes it.
      this.#superseded =
        isNewest || stateStore.task(id)?.staged
          ? null
          : superseded(this.#task, stateStore.versionsOf(name, tenant).at(-1), aliases);
    }
    if (this.#superseded !== null) this.refuse(this.#superseded);
    this.#policy = policyOf(stateStore, this.#task);
    this.#balancer.update(this.#deps.blocksOf(id), this.#policy, hostedWork.warmSlots(id));
    this.#queue.dispatch();
  }

  /** Starts the next reporting period, and fails the calls that have waited too long. */
  tick(): void {
    this.follow();
    const hasNoNode = this.#shortage?.kind === 'no-node';
    const limitMs = hasNoNode ? NO_NODE_TIMEOUT_MS : QUEUE_TIMEOUT_MS;
    const code =
      hasNoNode || (this.#sent === 0 && this.#shortage === undefined) ? 'UNAVAILABLE' : 'QUEUE_FULL';
    this.#queue.sweep();
    this.#queue.refuse((queued) =>
      this.#waitedMs(queued) > limitMs
        ? this.#refusal(code, `had no free instance for ${limitMs / 1000} s`)
        : null,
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

  /** Fails the queued calls. None of them has started. */
  refuse(failure: ApiFailure): void {
    this.#queue.refuse(() => failure);
  }

  #noteArrival({ event, holder }: RoutedCall): void {
    const { sizeOf, onNews } = this.#deps;
    this.noteSize(holder ? holder.inputSize : sizeOf(this.#task, event));
    if (this.calls <= this.#period.peak) return;
    this.#period.peak = this.calls;
    // The single call of a quiet function with a budget needs nothing from the master, so the next tick reports it.
    const isCovered = this.calls === 1 && this.#balancer.slots > this.#policy.concurrency;
    if (this.calls > this.#previous.peak && !isCovered) onNews();
  }

  #waitedMs({ sinceMs }: QueuedCall): number {
    return this.#deps.clock.monotonicMs() - Math.max(sinceMs, this.#startingAtMs);
  }

  #refusalFor(cause: DropCause): ApiFailure {
    if (cause === 'abandoned')
      return { code: 'UNAVAILABLE', message: 'its client gave up waiting for a free instance' };
    return this.#refusal(
      'QUEUE_FULL',
      cause === 'full'
        ? `has a full queue (${this.#queue.length} calls)`
        : 'is overloaded, and serves the newest calls because clients give up waiting',
    );
  }

  #refusal(code: ApiFailure['code'], problem: string): ApiFailure {
    const reason =
      this.#shortage?.reason ??
      this.#lastRefusal ??
      (this.#sent + this.#balancer.slots > 0
        ? 'its instances are busy'
        : 'the master has not started an instance');
    const volumes = this.#deps.stateStore.volumes.describe(this.#task);
    return {
      code,
      message: `function ${this.#task.name} ${problem}: ${volumes === null ? '' : `${volumes}, and `}${reason}; the call did not start, so it is safe to retry`,
    };
  }

  #acquire(): Target<ApiFailure, RoutedCall> | null {
    const host = this.#balancer.acquire(this.#deps.clock.monotonicMs(), this.#queue.isOverloaded);
    return host && { execute: (queued) => this.#send(queued, host) };
  }

  async #send(queued: QueuedCall<RoutedCall>, host: Host): Promise<ExecutedCall | ApiFailure | null> {
    const { clock, send, onUsage, onNews } = this.#deps;
    const { chargedWays } = host;
    this.#sent += 1;
    const result = await send(host, this.#task.id, queued.call);
    this.#sent -= 1;
    const nowMs = clock.monotonicMs();
    const wasUnreachable = host.isUnreachable;
    this.#balancer.release(host, result, nowMs);
    if (host.isUnreachable !== wasUnreachable) onNews();
    this.#lastRefusal = result.type === 'not-started' ? result.message : undefined;
    if (result.type !== 'not-started') {
      const callMs = result.durationMs;
      onUsage({ tenant: tenantOf(this.#task), calls: 1, callMs, wayMs: callMs * chargedWays });

      return result;
    }
    if (this.#superseded !== null) return this.#superseded;
    if (result.waitedFor === 'start') this.#startingAtMs = nowMs;
    if (result.waitedFor === 'process' && queued.call.callers !== undefined && this.#policy.isLimited) {
      this.#period.hasReturnedCall = true;
      onNews();
    }
    if (this.#waitedMs(queued) > QUEUE_TIMEOUT_MS)
      return this.#refusal('QUEUE_FULL', `had no free instance for ${QUEUE_TIMEOUT_MS / 1000} s`);
    this.#dispatchAt(host.retryAtMs);
    return null;
  }

  /** Dispatches queued calls at `atMs`. The time is checked again, because a timer may fire slightly early. */
  #dispatchAt(atMs: number): void {
    const leftMs = atMs - this.#deps.clock.monotonicMs();
    if (leftMs > 0) this.#deps.clock.after(leftMs, () => this.#dispatchAt(atMs));
    else this.#queue.dispatch();
  }
}

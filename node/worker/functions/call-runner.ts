/**
 * Executes the calls of one site (a function version on one node) in the site's cache ways, and samples the CPU
 * time of a few calls.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { type CallSample, MAX_CALL_SAMPLES } from '../../../protocols/schema/instance.ts';
import type { CallResult, FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { QueuedCall } from '../../lib/call-queue.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import type { CoRunnerTracker } from '../co-runners.ts';
import type { HandlerProcess } from '../handlers/handler-process.ts';
import { DirectCall } from './direct-call.ts';
import { ServerCall } from './server-call.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { Budget, MeasuredCall, SiteListener } from './types.ts';

/** The minimum time between sampled calls. Sampling delays a call by a few reads of /proc. */
const SAMPLE_INTERVAL_MS = 200;

export interface CallRunnerDependencies extends Pick<SiteListener, 'onLog' | 'sizeOf'> {
  readonly domains: SiteDomains;
  readonly processes: SiteProcesses;
  readonly coRunners: CoRunnerTracker;
  readonly clock: Clock;
}

export class CallRunner {
  readonly #deps: CallRunnerDependencies;
  readonly #samples: CallSample[] = [];
  #sampleAtMs = Number.NEGATIVE_INFINITY;
  #executing = 0;
  /** By domain: the site's calls there, which together count as one co-runner. */
  readonly #present = new Map<number, { calls: number; readonly leave: () => void }>();

  constructor(dependencies: CallRunnerDependencies) {
    this.#deps = dependencies;
  }

  get executing(): number {
    return this.#executing;
  }

  /** Executes one call. The process is reserved synchronously, before this method returns its promise. */
  async run(
    { call, sinceMs }: QueuedCall,
    process: HandlerProcess,
    order: Dispatch,
    budget: Budget,
  ): Promise<CallResult> {
    const { domains, processes, onLog, clock } = this.#deps;
    const [{ timeLimitMs }, { domain }] = [order, process.order];
    const vacate = this.occupy(1, domain);
    const priority = process.resident?.priority;
    priority?.follow(order);
    const wasTimeShared = order.maxSlowdown === undefined ? undefined : priority?.watchTimeSharing();
    const context = {
      pauses: priority,
      clock,
      timeLimitMs,
      queuedAtMs: sinceMs,
      onLog,
      initOutput: processes.beginCall(process),
    };
    const direct = call.stream?.request
      ? new ServerCall(
          { stream: call.stream, head: call.stream.request, traceparent: call.traceparent },
          process,
          context,
        )
      : new DirectCall(call, process, context);
    const endLog = processes.serverLogOf(process)?.begin();
    const { span: begun, leave } = domains.enterCall(domains.at(domain), process);
    const span = begun instanceof Promise ? await begun : begun;
    const before = this.claimSample(process, order, budget.concurrency) ? process.resident?.sample() : null;
    const result = await direct.start();
    const cache: FinishedCache = wasTimeShared?.() ? { ...span.end(), timeShared: true } : span.end();
    leave();
    endLog?.(result.type === 'error' ? call.requestId : null);
    const after = before && result.type === 'value' ? process.resident?.sample() : null;
    if (before && after) this.addSample({ event: call.event, cpuMs: after.cpuMs - before.cpuMs, cache });
    vacate();
    return result.type === 'not-started' ? result : { ...result, cache };
  }

  /** Counts `calls` more calls as executing, until the returned function is called. Call that function only once. */
  occupy(calls: number, domain: number): Cancel {
    this.#executing += calls;
    const here = this.#present.get(domain) ?? { calls: 0, leave: this.#deps.coRunners.enter(domain) };
    this.#present.set(domain, here);
    here.calls += calls;
    return () => {
      this.#executing -= calls;
      here.calls -= calls;
      if (here.calls > 0) return;
      here.leave();
      this.#present.delete(domain);
    };
  }

  addSample({ event, cpuMs, cache }: MeasuredCall): void {
    if (cpuMs <= 0 || this.#samples.length >= MAX_CALL_SAMPLES) return;
    const wasAlone = cache.class === 'guaranteed' && cache.sharers === undefined;
    this.#samples.push({ inputSize: this.#deps.sizeOf(event), cpuMs, cache, wasAlone });
  }

  takeSamples(): CallSample[] {
    return this.#samples.splice(0);
  }

  /**
   * Whether to measure the process's next call. A measurement is useful only for a warm call that has its process to itself, and
   * only if the function has a predicted slowdown curve or guaranteed cache ways.
   */
  claimSample(
    { session }: HandlerProcess,
    { slowdowns, guaranteedWays }: Dispatch,
    concurrency: number,
  ): boolean {
    if (concurrency > 1 || session.served === 0 || (slowdowns ?? guaranteedWays) === undefined) return false;
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs < this.#sampleAtMs) return false;
    this.#sampleAtMs = nowMs + SAMPLE_INTERVAL_MS;
    return true;
  }
}

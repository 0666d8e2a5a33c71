/**
 * Executes the calls of one site (a function version on one node) in the site's cache ways, and measures a
 * sample of them.
 */

import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { toleratedPressure } from '../../../predictor/interference.ts';
import { type CallSample, MAX_CALL_SAMPLES } from '../../../protocols/schema/budget.ts';
import type { CallTiming } from '../../../protocols/schema/call-timing.ts';
import { type CallResult, type FinishedCache, notStarted } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { CoRunnerTracker } from '../../worker/co-runners.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { PipeUser } from '../../worker/handlers/process-loans.ts';
import type { Workload } from '../../worker/workload.ts';
import type { QueuedCall } from '../queue/call-queue.ts';
import { DirectCall } from './direct-call.ts';
import { accessTo, GrantedCall, isReachable, kindOf } from './granted-call.ts';
import type { CallSampler } from './sampling/call-sampler.ts';
import { Measurement, type ProcessReading } from './sampling/measurement.ts';
import { ServerCall } from './server-call.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { Budget, MeasuredCall, RoutedCall, SamplingTerms, SiteListener } from './types.ts';

export interface CallRunnerDependencies extends Pick<SiteListener, 'onLog' | 'sizeOf' | 'passTo'> {
  readonly domains: SiteDomains;
  readonly processes: SiteProcesses;
  readonly coRunners: CoRunnerTracker;
  readonly sampler: CallSampler;
  readonly clock: Clock;
}

export class CallRunner {
  readonly #deps: CallRunnerDependencies;
  readonly #samples: CallSample[] = [];
  /** The input sizes of the calls that the daemon itself has in each process. */
  readonly #ownCalls = new WeakMap<HandlerProcess, number[]>();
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
    { call, sinceMs }: QueuedCall<RoutedCall>,
    process: HandlerProcess,
    workload: Workload,
    budget: Budget,
  ): Promise<CallResult> {
    const { domains, processes, onLog, passTo, sizeOf, sampler, clock } = this.#deps;
    const { holder } = call;
    const { timeLimitMs, limitsInactivity } = workload.policy;
    const { domain } = process.workload;
    const kind = kindOf(call);
    if (!isReachable(process, kind, holder?.gateway ?? null))
      return holder ? holder.passTo(process.pipeUser ?? null) : passTo(process.pipeUser as PipeUser, call);
    const lent = holder && accessTo(process, holder);
    // Pipes cannot be lent while a frame is partly read, or after the handler has closed one of them.
    if (holder && lent === null && kind === 'pipes') return holder.passTo(null);
    if (lent === null) {
      process.retire();
      return notStarted("the function's process cannot take calls any more");
    }
    const release = lent?.release ?? (kind === 'pipes' ? process.claimPipes(null)?.release : undefined);
    const freeSlot = this.takeSlot();
    const vacate = this.occupy(domain);
    const priority = process.resident?.priority;
    priority?.follow(workload.policy);
    const inputSize = holder ? holder.inputSize : sizeOf(call.event);
    const endOwn = this.#beginOwn(process, workload, inputSize ?? 0);
    const wasTimeShared =
      workload.policy.maxSlowdown === undefined ? undefined : priority?.watchTimeSharing();
    let measurement: Measurement | undefined;
    const context = {
      pauses: priority,
      clock,
      timeLimitMs,
      limitsInactivity,
      queuedAtMs: sinceMs,
      onLog,
      onHead: () => measurement?.noteHead(),
      initOutput: processes.beginCall(process),
    };
    const direct =
      holder && lent
        ? new GrantedCall(holder, process, {
            ...context,
            access: lent.access,
            member: domains.at(domain).member,
          })
        : call.stream?.request
          ? new ServerCall(
              { stream: call.stream, head: call.stream.request, traceparent: call.traceparent },
              process,
              context,
            )
          : new DirectCall(call, process, context);
    const endLog = processes.serverLogOf(process)?.begin();
    const { span: begun, leave } = domains.enterCall(domains.at(domain), process);
    const span = begun instanceof Promise ? await begun : begun;
    // Always sample a cold start. Random sampling would miss most, and they weigh heavily in the mean.
    const isFirst = process.session.served === 0 && process.uses.call === 1;
    const weight = isFirst ? 1 : sampler.draw(workload.taskId);
    const terms = weight === null ? undefined : this.samplingTerms(process, workload, budget.concurrency);
    const startup = terms && startupOf(process, clock.nowMs());
    if (terms && weight !== null)
      measurement = new Measurement(
        { ...terms, weight },
        { read: () => this.#read(process), sampler, clock },
      );
    const result = await direct.start({
      traceparent: call.traceparent,
      isSampled: measurement !== undefined,
      needsAnswer:
        workload.policy.guaranteedWays !== undefined ||
        (wasTimeShared !== undefined && Number.isFinite(toleratedPressure(workload.policy))),
    });
    release?.();
    endOwn();
    const cpuMs = measurement?.stop() ?? 0;
    const cache: FinishedCache = wasTimeShared?.() ? { ...span.end(), timeShared: true } : span.end();
    leave();
    endLog?.(result.type === 'error' ? call.requestId : null);
    if (terms && result.type === 'value')
      this.addSample({ inputSize, cpuMs, cache }, terms.wantsCpuTime && !isFirst);
    freeSlot();
    vacate();
    if (result.type === 'not-started') return result;
    const timing = measurement?.timing(
      ('handlerMs' in direct ? direct.handlerMs : null) ?? result.durationMs,
    );
    return timing ? { ...result, cache, timing: { ...timing, ...startup } } : { ...result, cache };
  }

  /** Counts one more slot as executing, until the returned function is called. Call that function only once. */
  takeSlot(): Cancel {
    this.#executing += 1;
    return () => {
      assert(this.#executing > 0, 'more slots were freed than taken');
      this.#executing -= 1;
    };
  }

  /** Counts the site among the domain's co-runners, until the returned function is called. */
  occupy(domain: number): Cancel {
    const here = this.#present.get(domain) ?? { calls: 0, leave: this.#deps.coRunners.enter(domain) };
    this.#present.set(domain, here);
    here.calls += 1;
    return () => {
      here.calls -= 1;
      if (here.calls > 0) return;
      here.leave();
      this.#present.delete(domain);
    };
  }

  addSample({ inputSize, cpuMs, cache }: MeasuredCall, wantsCpuTime: boolean): void {
    if (!wantsCpuTime || cpuMs <= 0 || this.#samples.length >= MAX_CALL_SAMPLES) return;
    const wasAlone = cache.class === 'guaranteed' && cache.sharers === undefined;
    this.#samples.push({ inputSize, cpuMs, cache, wasAlone });
  }

  takeSamples(): CallSample[] {
    return this.#samples.splice(0);
  }

  /** Returns undefined if the process has not been launched. */
  samplingTerms(
    { resident }: HandlerProcess,
    { taskId, policy: { slowdowns, guaranteedWays } }: Workload,
    concurrency: number,
  ): SamplingTerms | undefined {
    if (resident === null) return undefined;
    const wantsCpuTime = concurrency === 1 && (slowdowns ?? guaranteedWays) !== undefined;
    const cpus = resident.cpus.length || availableParallelism();
    return { taskId, pid: resident.pid, cpus, concurrency, wantsCpuTime };
  }

  #beginOwn(process: HandlerProcess, workload: Workload, inputSize: number): Cancel {
    const sizes = this.#ownCalls.get(process) ?? [];
    this.#ownCalls.set(process, sizes);
    sizes.push(inputSize);
    process.resident?.observed?.noteWork(workload, Math.max(...sizes));
    return () => void sizes.splice(sizes.indexOf(inputSize), 1);
  }

  #read(process: HandlerProcess): ProcessReading {
    const otherCalls = Math.max(0, process.uses.call - (this.#ownCalls.get(process)?.length ?? 0));
    return {
      callMs: process.activity.callMs,
      otherCalls,
      pausedMs: process.resident?.priority?.pausedMs ?? 0,
      sample: process.resident?.sample() ?? null,
    };
  }
}

const startupOf = ({ createdAtMs, startupMs }: HandlerProcess, nowMs: number): Pick<CallTiming, 'startup'> =>
  startupMs === null
    ? {}
    : { startup: { tookMs: startupMs, endedAgoMs: Math.max(0, nowMs - createdAtMs - startupMs) } };

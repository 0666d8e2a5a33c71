/**
 * Gives each queued call of one site (a function version on one node) a loan, and measures a sample of them. The call's
 * gateway executes it. The daemon does so only if it cannot lend the pipes, as beside a durable run.
 */

import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { toleratedPressure } from '../../../predictor/interference.ts';
import { type CallSample, MAX_CALL_SAMPLES } from '../../../protocols/schema/budget.ts';
import type { CallTiming } from '../../../protocols/schema/call-timing.ts';
import { type CallResult, notStarted } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { CoRunnerTracker } from '../../worker/co-runners.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { PipeUser } from '../../worker/handlers/process-loans.ts';
import type { Workload } from '../../worker/workload.ts';
import type { QueuedCall } from '../queue/call-queue.ts';
import { DirectCall } from './direct-call.ts';
import { accessTo, isReachable, kindOf } from './loan-access.ts';
import { ProcessLoan } from './process-loan.ts';
import type { CallSampler } from './sampling/call-sampler.ts';
import { Measurement, type ProcessReading } from './sampling/measurement.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteProcesses } from './site-processes.ts';
import type {
  Budget,
  Grant,
  HeldResult,
  MeasuredCall,
  RoutedCall,
  SamplingTerms,
  SiteListener,
} from './types.ts';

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
  /** The input sizes of the calls that the daemon counts itself in each process. */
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
    { concurrency }: Budget,
  ): Promise<CallResult> {
    const { passTo, sizeOf, sampler, clock } = this.#deps;
    const { holder, traceparent } = call;
    const { policy } = workload;
    const kind = kindOf(call);
    const user = holder?.gateway ?? null;
    if (!isReachable(process, kind, user))
      return holder ? holder.passTo(process.pipeUser ?? null) : passTo(process.pipeUser as PipeUser, call);
    const lent = accessTo(process, kind, user);
    // Pipes cannot be lent while a frame is partly read, or after the handler has closed one of them.
    if (holder && lent === null && kind === 'pipes') return holder.passTo(null);
    if (lent === null) {
      process.retire();
      return notStarted("the function's process cannot take calls any more");
    }
    const isFirst = process.session.served === 0 && process.uses.call === 0;
    // Until a process is first used, `usedAtMs` is the time when it became ready.
    const coldStartMs = isFirst && process.usedAtMs >= sinceMs ? process.startupMs : null;
    const inputSize = holder ? holder.inputSize : sizeOf(call.event);
    const endOwn = this.#beginOwn(process, workload, inputSize ?? 0);
    // The loan pauses the neighbours, so this must come before it.
    const wasTimeShared =
      policy.maxSlowdown === undefined ? undefined : process.resident?.priority?.watchTimeSharing();
    const borrower = holder?.borrow();
    const loan = new ProcessLoan(
      { process, ...lent, borrower, concurrency },
      { ...this.#deps, runner: this },
    );
    await loan.ready;
    // Always sample a first call. Random sampling would miss most, and cold starts weigh heavily in the mean.
    const weight = isFirst ? 1 : sampler.draw(workload.taskId);
    const terms = weight === null ? undefined : this.samplingTerms(process, workload, concurrency);
    const startup = terms && startupOf(process, clock.nowMs());
    const read = (): ProcessReading => this.#read(process);
    const measurement =
      terms && weight ? new Measurement({ ...terms, weight }, { read, sampler, clock }) : null;
    const needsAnswer =
      policy.guaranteedWays !== undefined ||
      (wasTimeShared !== undefined && Number.isFinite(toleratedPressure(policy)));
    const grant = {
      traceparent,
      initOutput: loan.initOutput,
      coldStartMs,
      isSampled: !!measurement,
      needsAnswer,
    };
    const { result, handlerMs } = await this.#execute(call, loan, grant, () => measurement?.noteHead());
    const cpuMs = measurement?.stop() ?? 0;
    endOwn();
    const timeShared = wasTimeShared?.();
    const cache = {
      ...loan.end(result.type === 'error' ? call.requestId : null),
      ...(timeShared && { timeShared }),
    };
    if (result.type === 'not-started') return result;
    if (terms && result.type === 'value')
      this.addSample({ inputSize, cpuMs, cache }, terms.wantsCpuTime && !isFirst);
    const timing = measurement?.timing(handlerMs);
    return {
      ...result,
      cache,
      ...(coldStartMs !== null && { coldStartMs }),
      ...(timing && { timing: { ...timing, ...startup } }),
    };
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

  async #execute(call: RoutedCall, loan: ProcessLoan, grant: Grant, onHead: () => void): Promise<HeldResult> {
    const { process } = loan;
    if (process.isStopped())
      return { result: notStarted("the function's process ended before it got the call"), handlerMs: 0 };
    if (call.holder) return call.holder.run(loan, grant, onHead).finally(process.beginRequest());
    const context = { ...this.#deps, ...loan.terms, ...grant, pauses: process.resident?.priority, onHead };
    const result = await new DirectCall(call, process, context).start();
    return { result, handlerMs: result.type === 'not-started' ? 0 : result.durationMs };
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

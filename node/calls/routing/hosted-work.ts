/**
 * Counts this node's work: the calls of all functions that are queued or in progress here, from any entry node or
 * gateway, each weighted by its share of a CPU. Work is thus the number of CPUs that the calls want, like a load
 * average.
 */
import type { FunctionUse } from '../../../protocols/schema/budget.ts';
import { type HostLoad, MAX_WORK } from '../../../protocols/schema/invocation.ts';
import type { Clock } from '../../base/lib/ports.ts';

/** A function without calls is forgotten after this many periods if it has no process. */
const CHECK_PERIODS = 20;

/** The work of one function's calls. `cpuShare` is measured per process, and calls can share a process. */
export const workOf = (calls: number, cpuShare: number, concurrency: number): number =>
  cpuShare * Math.max(Math.min(1, calls), calls / concurrency);

interface HostedFunction {
  readonly concurrency: number;
  /** A function counts as CPU-bound until it has been measured. */
  cpuShare: number;
  calls: number;
  /** The time that calls have spent in lent processes in this period, and their mean number in the previous one. */
  lentMs: number;
  lentCalls: number;
  /** The number of loaded processes, or null until it is needed in this period. */
  processes: number | null;
  idlePeriods: number;
  work: number;
}

export interface HostedWorkDependencies {
  readonly cpus: number;
  readonly concurrencyOf: (taskId: string) => number;
  readonly countLoaded: (taskId: string) => number;
  readonly waysOf: (taskId: string) => HostLoad['ways'];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class HostedWork {
  readonly cpus: number;
  /** The work at this moment. */
  current = 0;
  /** The mean work of the previous period. */
  mean = 0;
  readonly #deps: HostedWorkDependencies;
  readonly #functions = new Map<string, HostedFunction>();
  #period: { readonly sinceMs: number; countedAtMs: number; workMs: number };

  constructor(dependencies: HostedWorkDependencies) {
    const nowMs = dependencies.clock.monotonicMs();
    this.#deps = dependencies;
    this.cpus = dependencies.cpus;
    this.#period = { sinceMs: nowMs, countedAtMs: nowMs, workMs: 0 };
  }

  begin(taskId: string): void {
    this.#count(this.#functionOf(taskId), 1);
  }

  /** Ends a call, and returns the load to report with its result. */
  end(taskId: string): HostLoad {
    this.#count(this.#functionOf(taskId), -1);
    return this.loadFor(taskId);
  }

  loadFor(taskId: string): HostLoad {
    const { cpuShare, concurrency, calls } = this.#functionOf(taskId);
    const ways = this.#deps.waysOf(taskId);
    return {
      work: Math.min(MAX_WORK, this.current),
      cpus: this.cpus,
      cpuShare,
      idleSlots: Math.max(0, Math.max(concurrency, this.warmSlots(taskId)) - calls),
      ...(ways && { ways }),
    };
  }

  /** Adds time that calls have spent in a process that is lent to a gateway. It counts from the next period. */
  addLent(taskId: string, callMs: number): void {
    this.#functionOf(taskId).lentMs += callMs;
  }

  /** The number of simultaneous calls that the function's loaded processes can take. */
  warmSlots(taskId: string): number {
    const hosted = this.#functionOf(taskId);
    hosted.processes ??= this.#deps.countLoaded(taskId);
    return hosted.processes * hosted.concurrency;
  }

  /** Starts the next period, with the latest measurements. */
  tick(uses: readonly Pick<FunctionUse, 'taskId' | 'cpuShare'>[]): void {
    const nowMs = this.#integrate();
    const elapsedMs = Math.max(1, nowMs - this.#period.sinceMs);
    this.mean = Math.min(MAX_WORK, this.#period.workMs / elapsedMs);
    this.#period = { sinceMs: nowMs, countedAtMs: nowMs, workMs: 0 };
    for (const { taskId, cpuShare } of uses) {
      const hosted = this.#functionOf(taskId);
      hosted.cpuShare = cpuShare ?? hosted.cpuShare;
    }
    this.current = 0;
    for (const [taskId, hosted] of this.#functions) {
      hosted.processes = null;
      hosted.idlePeriods = hosted.calls + hosted.lentMs > 0 ? 0 : hosted.idlePeriods + 1;
      if (hosted.idlePeriods >= CHECK_PERIODS) {
        hosted.idlePeriods = 0;
        if (this.#deps.countLoaded(taskId) === 0) this.#functions.delete(taskId);
      }
      hosted.lentCalls = hosted.lentMs / elapsedMs;
      hosted.lentMs = 0;
      this.current += reweigh(hosted);
    }
  }

  #count(hosted: HostedFunction, change: 1 | -1): void {
    this.#integrate();
    const others = Math.max(0, this.current - hosted.work);
    hosted.calls += change;
    this.current = others + reweigh(hosted);
  }

  #integrate(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#period.workMs += this.current * (nowMs - this.#period.countedAtMs);
    this.#period.countedAtMs = nowMs;
    return nowMs;
  }

  #functionOf(taskId: string): HostedFunction {
    let hosted = this.#functions.get(taskId);
    if (hosted === undefined) {
      const concurrency = this.#deps.concurrencyOf(taskId);
      hosted = {
        concurrency,
        cpuShare: 1,
        calls: 0,
        lentMs: 0,
        lentCalls: 0,
        processes: null,
        idlePeriods: 0,
        work: 0,
      };
      this.#functions.set(taskId, hosted);
    }
    return hosted;
  }
}

function reweigh(hosted: HostedFunction): number {
  hosted.work = workOf(hosted.calls + hosted.lentCalls, hosted.cpuShare, hosted.concurrency);
  return hosted.work;
}

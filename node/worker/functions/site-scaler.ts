/**
 * Applies `processesToStart` to one site (a function version on one LLC domain). It measures the processes, starts
 * more, and preloads the minimum number of processes.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { Clock } from '../../lib/ports.ts';
import type { ProcessPool } from '../handlers/process-pool.ts';
import type { Estimate } from '../handlers/use-meter.ts';
import { processesToStart, usefulProcesses } from './local-scaling.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { Budget } from './types.ts';

/** The time between measurements while calls queue: until the first estimate, and after it. */
const SAMPLE_MS = { first: 10, later: 100 };
/** The time over which the recorded queue wait of calls decays. */
const WAIT_MEMORY_MS = 10_000;
/** For this long after a memory shortage, the site accepts only as many calls as its existing processes can serve. */
const SHORT_OF_MEMORY_MS = 1000;

const UNMEASURED: Estimate = { cpuShare: null, callMs: 0, startMs: 0, startShare: 1, memoryBytes: null };

export interface SiteScalerDependencies {
  readonly pool: ProcessPool;
  readonly processes: SiteProcesses;
  readonly cpus: number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class SiteScaler {
  /** How many processes the site can keep busy, regardless of its budget. */
  useful: number;
  readonly #deps: SiteScalerDependencies;
  #waited = { totalMs: 0, atMs: 0 };
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #shortUntilMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: SiteScalerDependencies) {
    this.#deps = dependencies;
    this.useful = usefulProcesses(dependencies.cpus, null);
  }

  get isShortOfMemory(): boolean {
    return this.#deps.clock.monotonicMs() < this.#shortUntilMs;
  }

  noteWait(waitedMs: number): void {
    const atMs = this.#deps.clock.monotonicMs();
    this.#waited = { totalMs: this.#waitedAt(atMs) + waitedMs, atMs };
  }

  /**
   * Resets the recorded queue wait when a process becomes ready, so that earlier waiting does not start another
   * process.
   */
  forgetWaits(): void {
    this.#waited.totalMs = 0;
  }

  /** Updates `useful`. */
  review(order: Dispatch): void {
    const { pool, processes, cpus } = this.#deps;
    const { ready, loading } = processes.count();
    const { cpuShare } = pool.meterOf(order)?.estimate ?? UNMEASURED;
    if (this.isShortOfMemory) this.useful = Math.max(1, ready + loading);
    else
      this.useful = order.cpuLimit === undefined ? usefulProcesses(cpus, cpuShare) : Number.POSITIVE_INFINITY;
  }

  /**
   * Starts more processes if the queued calls justify them.
   * @param oldestMs how long the first queued call has waited
   */
  grow(order: Dispatch, budget: Budget, queued: number, oldestMs: number): void {
    const { pool, processes, cpus, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const meter = pool.meterOf(order);
    const before = processes.count();
    const open = before.ready + before.loading;
    const unserved = Math.ceil(queued / budget.concurrency) - before.loading;
    if (Math.min(unserved, budget.busy - open) <= 0) return;
    if (nowMs - this.#sampledAtMs >= SAMPLE_MS[meter?.estimate.cpuShare == null ? 'first' : 'later']) {
      this.#sampledAtMs = nowMs;
      meter?.sample();
    }
    this.review(order);
    const useful = this.isShortOfMemory ? budget.busy : Math.min(budget.busy, this.useful);
    let missing = Math.min(unserved, useful - open);
    while (missing > 0 && processes.adopt(order)) missing -= 1;
    if (missing <= 0) return;
    const count = processesToStart({
      ...processes.count(),
      queued,
      waitedMs: this.#waitedAt(nowMs) + oldestMs,
      budget: budget.busy,
      concurrency: budget.concurrency,
      cpus: order.cpuLimit === undefined ? cpus : null,
      estimate: meter?.estimate ?? UNMEASURED,
    });
    this.#start(order, count);
    this.review(order);
  }

  /** Starts processes until the site has `count` of them. Returns false if the caller must try again later. */
  preload(order: Dispatch, count: number): boolean {
    const { processes } = this.#deps;
    const { ready, loading } = processes.count();
    let missing = count - ready - loading;
    while (missing > 0 && processes.adopt(order)) missing -= 1;
    return this.#start(order, missing);
  }

  #start(order: Dispatch, count: number): boolean {
    const { pool, processes, clock } = this.#deps;
    for (let started = 0; started < count; started++) {
      if (processes.restarts.delayMs(clock.monotonicMs()) > 0) return false;
      if (!pool.makeRoom(order)) {
        this.#shortUntilMs = clock.monotonicMs() + SHORT_OF_MEMORY_MS;
        return false;
      }
      processes.start(order);
    }
    return true;
  }

  #waitedAt(nowMs: number): number {
    const { totalMs, atMs } = this.#waited;
    return totalMs === 0 ? 0 : totalMs * Math.exp((atMs - nowMs) / WAIT_MEMORY_MS);
  }
}

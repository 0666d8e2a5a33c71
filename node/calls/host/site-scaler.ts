/**
 * Applies `processesToStart` to one site (a function version on one node). It measures the processes, starts
 * more, and preloads the minimum number of processes.
 */

import type { Clock } from '../../base/lib/ports.ts';
import type { ProcessPool } from '../../worker/handlers/process-pool.ts';
import type { Estimate, UseMeter } from '../../worker/handlers/use-meter.ts';
import type { Workload } from '../../worker/workload.ts';
import { processesToStart, usefulProcesses } from './local-scaling.ts';
import type { SiteDomain, SiteDomains } from './site-domains.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { Budget } from './types.ts';

/**
 * The time between measurements while calls queue: until the first estimate, after it, and while other functions fill
 * the CPUs, which measuring would burden further.
 */
const SAMPLE_MS = { first: 10, later: 100, crowded: 1000 };
/** The time over which the recorded queue wait of calls decays. */
const WAIT_MEMORY_MS = 10_000;
/** For this long after a memory shortage, the site accepts only as many calls as its existing processes can serve. */
const SHORT_OF_MEMORY_MS = 1000;

const UNMEASURED: Estimate = { cpuShare: null, callMs: 0, startMs: 0, startShare: 1, memoryBytes: null };

type Meter = Pick<UseMeter, 'estimate' | 'uncontended' | 'sample'>;

export interface SiteScalerDependencies {
  readonly pool: Pick<ProcessPool, 'isShort' | 'makeRoom'> & {
    meterOf(key: Pick<Workload, 'taskId' | 'domain'>): Meter | undefined;
  };
  readonly processes: Pick<SiteProcesses, 'count' | 'adopt' | 'start' | 'restarts'>;
  readonly domains: Pick<SiteDomains, 'all' | 'latest' | 'cpus' | 'cpusLeft' | 'forStart' | 'measured'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class SiteScaler {
  /** How many processes the site can keep busy, regardless of its budget. */
  useful: number;
  readonly #deps: SiteScalerDependencies;
  #estimate = UNMEASURED;
  #waited = { totalMs: 0, atMs: 0 };
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #shortUntilMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: SiteScalerDependencies) {
    this.#deps = dependencies;
    this.useful = usefulProcesses(dependencies.domains.cpus, UNMEASURED);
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
  review(workload: Workload): void {
    const { processes, domains } = this.#deps;
    const { ready, loading } = processes.count();
    const latest = this.#meter(workload)?.uncontended ?? UNMEASURED;
    // A domain that the function has just reached has no measurement yet.
    if (latest.cpuShare !== null || this.#estimate.cpuShare === null || ready + loading === 0)
      this.#estimate = latest;
    domains.measured(this.#estimate);
    if (this.isShortOfMemory) this.useful = Math.max(1, ready + loading);
    else
      this.useful =
        workload.process.cpuLimit === undefined
          ? usefulProcesses(domains.cpus, this.#estimate)
          : Number.POSITIVE_INFINITY;
  }

  /**
   * Starts more processes if the queued calls justify them.
   * @param oldestMs how long the first queued call has waited
   */
  grow(workload: Workload, budget: Budget, queued: number, oldestMs: number): void {
    const { processes, domains, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const meter = this.#meter(workload);
    const before = processes.count();
    const open = before.ready + before.loading;
    const unserved = Math.ceil(queued / budget.concurrency) - before.loading;
    if (Math.min(unserved, budget.busy - open) <= 0) return;
    const { cpusLeft } = domains;
    const isCrowded = open < this.useful && open >= usefulProcesses(cpusLeft, this.#estimate);
    const pace = meter?.estimate.cpuShare == null ? 'first' : isCrowded ? 'crowded' : 'later';
    if (nowMs - this.#sampledAtMs >= SAMPLE_MS[pace]) {
      this.#sampledAtMs = nowMs;
      meter?.sample();
    }
    this.review(workload);
    const useful = this.isShortOfMemory ? budget.busy : Math.min(budget.busy, this.useful);
    if (this.adopt(Math.min(unserved, useful - open)) <= 0) return;
    const count = processesToStart({
      ...processes.count(),
      queued,
      waitedMs: this.#waitedAt(nowMs) + oldestMs,
      budget: budget.busy,
      concurrency: budget.concurrency,
      cpus: workload.process.cpuLimit === undefined ? domains.cpus : null,
      cpusLeft,
      estimate: this.#estimate,
    });
    this.#start(count);
    this.review(workload);
  }

  /** Gives the function a process on another domain, one at a time, within its budget and if room is spare. */
  spread(domain: SiteDomain, budget: Budget): void {
    const { pool, processes } = this.#deps;
    const { ready, loading } = processes.count();
    if (loading > 0 || ready >= budget.busy || pool.isShort) return;
    if (!processes.adopt(domain)) this.#start(1, domain);
  }

  /** Starts processes until the site has `count` of them. Returns false if the caller must try again later. */
  preload(count: number): boolean {
    const { ready, loading } = this.#deps.processes.count();
    return this.#start(this.adopt(count - ready - loading));
  }

  /** Takes over up to `count` idle processes from the pool, and returns how many are still missing. */
  adopt(count: number): number {
    const { processes, domains } = this.#deps;
    let missing = count;
    for (const domain of domains.all) while (missing > 0 && processes.adopt(domain)) missing -= 1;
    return missing;
  }

  #meter({ taskId }: Workload): Meter | undefined {
    return this.#deps.pool.meterOf({ taskId, domain: this.#deps.domains.latest.id });
  }

  #start(count: number, where?: SiteDomain): boolean {
    const { pool, processes, domains, clock } = this.#deps;
    for (let started = 0; started < count; started++) {
      if (processes.restarts.delayMs(clock.monotonicMs()) > 0) return false;
      const domain = where ?? domains.forStart();
      if (!pool.makeRoom(domain.workload)) {
        this.#shortUntilMs = clock.monotonicMs() + SHORT_OF_MEMORY_MS;
        return false;
      }
      processes.start(domain);
    }
    return true;
  }

  #waitedAt(nowMs: number): number {
    const { totalMs, atMs } = this.#waited;
    return totalMs === 0 ? 0 : totalMs * Math.exp((atMs - nowMs) / WAIT_MEMORY_MS);
  }
}

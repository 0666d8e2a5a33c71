/**
 * Tracks the open sites of this node (usually one per function version) and the resource usage of their
 * functions.
 */

import type { CallUsage } from '../../../protocols/schema/budget.ts';
import { type FunctionUse, MAX_REPORTED } from '../../../protocols/schema/budget.ts';
import { MAX_INSTANCES } from '../../../protocols/schema/function.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { Partitions } from '../../llc/partitions/types.ts';
import { INSTANCE_STOPPED } from '../../worker/process/faults.ts';
import { DomainLoads, type DomainLoadsDependencies } from './domain-loads.ts';
import { FunctionSite, type SiteDependencies } from './function-site.ts';
import { viewOf } from './process-view.ts';
import { CallSampler } from './sampling/call-sampler.ts';
import type { HostedProcess, SiteListener } from './types.ts';

const REVIEW_MS = 1000;
/** A site without recent calls is reviewed in one of this many rounds, if only a distant idle timeout awaits it. */
const RESTING_ROUNDS = 10;
const DISTANT_MS = 5 * RESTING_ROUNDS * REVIEW_MS;
/** The largest number of CPUs that a usage report may contain. */
const MAX_CPUS = 0xffff;

export interface SiteSetDependencies
  extends Omit<SiteDependencies, 'loads' | 'sampler' | 'onClosed'>,
    Pick<DomainLoadsDependencies, 'isSaturated'> {
  readonly partitions: SiteDependencies['partitions'] & Pick<Partitions, 'runTraffic' | 'sharedCache'>;
}

export class SiteSet {
  readonly #deps: Omit<SiteDependencies, 'onClosed'> & Pick<SiteSetDependencies, 'partitions'>;
  readonly #open = new Set<FunctionSite>();
  /** The sites that were in a usage report since the last review. */
  readonly #used = new Set<FunctionSite>();
  #round = 0;
  #isRunning = false;
  #cancelReview: Cancel | null = null;
  #reportedAtMs: number;

  constructor(dependencies: SiteSetDependencies) {
    const { partitions, isSaturated, clock } = dependencies;
    this.#deps = {
      ...dependencies,
      loads: new DomainLoads({ runTraffic: () => partitions.runTraffic(), isSaturated, clock }),
      sampler: new CallSampler(clock),
    };
    this.#reportedAtMs = dependencies.clock.monotonicMs();
  }

  start(): void {
    this.#isRunning = true;
  }

  /** Opens a site. If the set has not started yet or has stopped, the site is closed immediately. */
  open(listener: SiteListener, domains: readonly number[]): FunctionSite {
    const site: FunctionSite = new FunctionSite(listener, domains, {
      ...this.#deps,
      onClosed: () => this.#forget(site),
    });
    this.#open.add(site);
    this.#cancelReview ??= this.#deps.clock.every(REVIEW_MS, () => this.#review());
    if (!this.#isRunning) void site.close();
    return site;
  }

  /** The node's domains with the same cache as this one, for which the same prediction holds. Never empty. */
  domainsLike(domain: number): readonly number[] {
    const { domains } = this.#deps.topology;
    const own = domains.find(({ id }) => id === domain);
    const alike = domains.filter(({ ways, wayBytes }) => ways === own?.ways && wayBytes === own.wayBytes);
    return own === undefined ? [domain] : alike.map(({ id }) => id);
  }

  /** Lists the instances that belong to no site, because durable runs have used them last. */
  unownedProcesses(): Omit<HostedProcess, 'mode'>[] {
    const { pool, partitions } = this.#deps;
    return pool.unowned().flatMap((each) => {
      const { taskId, domain, process, policy } = each.workload;
      const view = viewOf(each, partitions.sharedCache(domain));
      const task = {
        name: process.function?.name ?? taskId,
        ...(policy.tenant && { tenant: policy.tenant.name }),
      };
      return view === null ? [] : { ...view, taskId, task };
    });
  }

  /** Kills such an instance, and fails its runs. Returns false if there is none with this id. */
  stopUnowned(id: string): boolean {
    const process = this.#deps.pool.unowned().find((each) => each.id === id);
    process?.stop(INSTANCE_STOPPED);
    return process !== undefined;
  }

  /** Keeps the processes of exactly these versions from being frozen, besides those that are always on. */
  holdAwake(taskIds: ReadonlySet<string>): void {
    this.#deps.pool.holdAwake(taskIds);
  }

  /** Returns the usage of web servers after their responses, since the previous call. */
  takeCharges(): CallUsage[] {
    return this.#deps.pool.takeCharges();
  }

  /** Returns each function's resource usage since the previous call, covering direct calls and durable runs. */
  takeUses(): FunctionUse[] {
    const { pool, clock } = this.#deps;
    const elapsedMs = clock.monotonicMs() - this.#reportedAtMs;
    this.#reportedAtMs += elapsedMs;
    const families = pool.takeUsedFamilies();
    if (families.length === 0) return [];
    const sites = Map.groupBy(this.#open, ({ workload }) =>
      workload?.job.kind === 'instance' ? workload.taskId : null,
    );
    const uses: FunctionUse[] = [];
    for (const { taskId, domain, cpus, concurrency, meter } of families) {
      const cpuMs = meter.takeCpuMs();
      if (cpuMs === null) continue;
      const site = sites.get(taskId)?.find((each) => each.hasDomain(domain));
      if (site !== undefined) this.#used.add(site);
      const { cpuShare, memoryBytes, callMs, startMs } = meter.estimate;
      uses.push({
        taskId,
        domain,
        memoryBytes,
        callMs,
        startMs,
        cpuShare: cpuShare && Math.min(MAX_CPUS, cpuShare),
        cpus: Math.min(MAX_CPUS, cpuMs / Math.max(1, elapsedMs)),
        minRunCpus: meter.minRunCpus(Math.max(1, cpus), concurrency),
        samples: site?.takeSamples() ?? [],
        ...(site && { processes: Math.min(MAX_INSTANCES, site.usefulProcesses()) }),
      });
    }
    return uses.slice(0, MAX_REPORTED);
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all([...this.#open].map((site) => site.close()));
  }

  #review(): void {
    let turn = this.#round++;
    for (const site of this.#open)
      if (turn++ % RESTING_ROUNDS === 0 || this.#used.has(site) || !mayRest(site)) site.review();
    this.#used.clear();
  }

  #forget(site: FunctionSite): void {
    this.#used.delete(site);
    this.#open.delete(site);
    if (this.#open.size > 0) return;
    this.#cancelReview?.();
    this.#cancelReview = null;
  }
}

function mayRest({ workload, hasWork }: FunctionSite): boolean {
  if (workload === null || hasWork) return false;
  const { minInstances, idleTimeoutMs } = workload.policy.scaling;
  return minInstances === 0 && idleTimeoutMs >= DISTANT_MS;
}

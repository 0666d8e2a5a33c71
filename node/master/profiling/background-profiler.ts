/**
 * Uses idle capacity to profile input sizes that occurred in runs and are far from every measured size. It runs one
 * simulation at a time, which takes one cache way and one CPU. The simulation is cancelled as soon as a run is queued
 * or its node stops taking runs. A new master cancels any simulation that its predecessor left. Tenants take turns, in
 * proportion to their weights.
 */

import type { Run } from '../../../protocols/schema/run.ts';
import { tenantOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Logger, Random } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import { type DomainOffer, fitsNow } from '../scheduler/capacity/offers.ts';
import {
  BenchmarkService,
  type BenchmarkServiceDependencies,
  type BenchmarkServiceOptions,
} from './benchmark-service.ts';
import { nextToProfile, type Unprofiled } from './profiling-plan.ts';

const CHECK_PERIOD_MS = 15_000;
/** The number of recent failures that are remembered. */
const MAX_FAILURES = 1024;
/** The prefix of the idempotency keys, by which the next master recognizes background runs. */
const KEY_PREFIX = 'background-profiling ';

const ONE_WAY = { ways: 1, pinnedTo: null, sensitive: true, measure: null };

export interface BackgroundProfilerOptions extends BenchmarkServiceOptions {
  /** `idle` profiles only while no run is queued, on a domain with a free CPU and free cache ways. */
  readonly backgroundProfiling: 'off' | 'idle';
}

export interface BackgroundProfilerDependencies extends BenchmarkServiceDependencies {
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

export class BackgroundProfiler {
  readonly #options: BackgroundProfilerOptions;
  readonly #deps: BackgroundProfilerDependencies;
  readonly #benchmarks: BenchmarkService;
  /** The input sizes whose profiling failed. */
  readonly #failures = new TenantLru<string, true>(MAX_FAILURES);
  /** How far each waiting top-level tenant is behind its share of the turns. */
  #credits = new Map<string, number>();
  #current: AbortController | null = null;
  #stops: Cancel[] = [];

  constructor(options: BackgroundProfilerOptions, dependencies: BackgroundProfilerDependencies) {
    const { runs, random } = dependencies;
    this.#options = options;
    this.#deps = dependencies;
    this.#benchmarks = new BenchmarkService(options, {
      ...dependencies,
      domains: () => this.#freeDomains(),
      runs: {
        measure: (request, plan) =>
          runs.measure(request, { ...plan, idempotencyKey: `${KEY_PREFIX}${random.id()}` }),
      },
    });
  }

  start(): void {
    const { stateStore, statusCache, clock, cancel } = this.#deps;
    for (const { spec } of this.#runs()) void cancel(spec.id);
    if (this.#options.backgroundProfiling === 'off') return;
    this.#stops = [
      clock.every(CHECK_PERIOD_MS, () => this.#check()),
      stateStore.onApplied(() => {
        if (stateStore.queueLength > 0) this.#current?.abort();
      }),
      statusCache.onReceived(() => {
        if (this.#current && this.#delaysDrain()) this.#current.abort();
      }),
    ];
  }

  stop(): void {
    this.#current?.abort();
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** The unfinished background runs, including those of earlier masters. */
  #runs(): readonly Run[] {
    return this.#deps.stateStore
      .activeRuns()
      .filter(({ spec }) => spec.purpose === 'benchmark' && spec.idempotencyKey?.startsWith(KEY_PREFIX));
  }

  /** Whether a background run delays a node that is draining or stopping. */
  #delaysDrain(): boolean {
    const nodes = this.#runs().map(({ assignment }) => assignment?.node);
    return this.#deps.domains().some(({ node, takesRuns }) => takesRuns === false && nodes.includes(node));
  }

  /** The domains on which a simulation could start now. */
  #freeDomains(): readonly DomainOffer[] {
    const { domains, statusCache } = this.#deps;
    return domains().filter(
      (domain) =>
        statusCache.get(domain.node)?.notice.profilers.includes('cachegrind') && fitsNow(domain, ONE_WAY),
    );
  }

  #check(): void {
    const { stateStore } = this.#deps;
    if (this.#current || stateStore.queueLength > 0 || this.#freeDomains().length === 0) return;
    const next = this.#takeTurn();
    if (next) void this.#profile(next);
  }

  /** Smooth weighted round robin among the tenants that have something to profile. */
  #takeTurn(): Unprofiled | null {
    const { stateStore } = this.#deps;
    const byTenant = Map.groupBy(stateStore.runs(), ({ spec }) => topTenantOf(tenantOf(spec)));
    const waiting = [...byTenant].flatMap(([tenant, runs]) => {
      const next = nextToProfile(runs, {
        profiles: (taskId) => stateStore.profiles(taskId),
        hasFailed: (run) => this.#failures.peek(nameOf(run)) === true,
      });
      const weight = stateStore.tenants.weightOf(tenant);
      return next ? { tenant, next, weight, credit: (this.#credits.get(tenant) ?? 0) + weight } : [];
    });
    const [first] = waiting.sort((a, b) => b.credit - a.credit);
    if (first) first.credit -= waiting.reduce((sum, { weight }) => sum + weight, 0);
    this.#credits = new Map(waiting.map(({ tenant, credit }) => [tenant, credit]));
    return first?.next ?? null;
  }

  async #profile(next: Unprofiled): Promise<void> {
    const { logger } = this.#deps;
    const { taskId, inputSize } = next;
    const current = new AbortController();
    this.#current = current;
    try {
      const request = {
        ...next,
        idempotencyKey: null,
        profiler: 'cachegrind',
        executions: null,
        rounds: 0,
      } as const;
      const answer = await this.#benchmarks.benchmark(request, current.signal);
      if (answer.ok) logger.info({ taskId, inputSize }, 'profiled in the background');
      else if (current.signal.aborted) logger.debug({ taskId, inputSize }, 'background profiling cancelled');
      else this.#fail(next, answer.error.message);
    } catch (error) {
      this.#fail(next, String(error));
    } finally {
      this.#current = null;
    }
  }

  #fail(failed: Unprofiled, reason: string): void {
    const { taskId, inputSize } = failed;
    this.#deps.logger.info({ taskId, inputSize, reason }, 'background profiling failed');
    this.#failures.set(tenantOf(this.#deps.stateStore.task(taskId) ?? {}), nameOf(failed), true);
  }
}

const nameOf = ({ taskId, inputSize }: Unprofiled): string => `${taskId} ${inputSize}`;

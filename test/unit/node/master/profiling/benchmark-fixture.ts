/** A benchmark service whose measurements are scripted. */

import assert from 'node:assert/strict';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { BenchmarkService } from '../../../../../node/master/profiling/benchmark-service.ts';
import type { BenchmarkRequest, ExecuteRequest } from '../../../../../node/master/requests.ts';
import type { MeasurePlan } from '../../../../../node/master/runs/run-service.ts';
import type { DomainOffer } from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { CacheGeometry, MeasuredCurve, Prediction } from '../../../../../predictor/types.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type {
  Measurement,
  ProcessCensus,
  Run,
  RunResult,
  RunState,
} from '../../../../../protocols/schema/run.ts';
import type { Measure } from '../../../../../protocols/schema/task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

export const MIB = 1024 * 1024;
export const DOMAIN: DomainOffer = {
  node: 'a',
  domain: 0,
  ways: 16,
  wayBytes: 1.25 * MIB,
  freeWays: 16,
  cpus: 2,
  freeCpus: 2,
};
export const CACHEGRIND = ['cachegrind', 'wallclock'];

export interface RunOutcome {
  readonly state?: RunState;
  readonly seconds?: number;
  readonly calls?: number;
  readonly interference?: Measurement['interference'];
  readonly error?: string;
  readonly enforcement?: RunResult['enforcement'];
  readonly processes?: ProcessCensus;
  /** The misses in the simulated cache. */
  readonly llMisses?: number;
  /** The times for every number of cache ways, from one execution. */
  readonly curve?: Measurement['curve'];
  /** Bytes per second, as measured by hardware counters. */
  readonly bandwidth?: number;
  /** The memory pages that the program used. */
  readonly pages?: number;
}

/** A cluster whose measurements are scripted by the test. A null `measure` is the baseline run. */
export class Bench {
  readonly plans: MeasurePlan[] = [];
  /** The input size of each plan. */
  readonly sizes: number[] = [];
  readonly cancelled: string[] = [];
  readonly clock = new FakeClock();
  readonly state = stateWithTask();
  domains: readonly DomainOffer[] = [DOMAIN];
  execute: (measure: Measure | null, inputSize: number) => RunOutcome | 'never' = () => ({});
  /**
   * A predictor without prior knowledge: it assumes that a number of cache ways may be too small unless a measured
   * point shows otherwise.
   */
  predict = ([known]: readonly MeasuredCurve[], { ways }: CacheGeometry): Prediction => {
    const full = known?.points.at(-1)?.seconds[0] ?? 1;
    const slow = known?.points.filter(({ seconds }) => (seconds[0] ?? 0) > 1.05 * full) ?? [];
    const fast = known?.points.filter(({ seconds }) => (seconds[0] ?? 0) <= 1.05 * full) ?? [];
    const exceeds = Array.from({ length: ways }, (_, i) => {
      if (fast.some((point) => point.ways <= i + 1)) return [0];
      return [slow.some((point) => point.ways >= i + 1) ? 1 : 0.5];
    });
    const slowdown = exceeds.map(([risk = 0]) => 1 + risk);
    return {
      mode: 'BENCHMARKED',
      slowdown,
      quantiles: [],
      tail: { thresholds: [1.05], exceeds },
      fullCacheSeconds: full,
    };
  };
  readonly #statusCache = new NodeStatusCache({ clock: this.clock, logger: silentLogger });
  readonly #runs = new Map<string, { run: Run; ending: RunOutcome | 'never' }>();
  readonly #service: BenchmarkService;

  constructor(profilers: Readonly<Record<string, readonly string[]>> = { a: CACHEGRIND }) {
    for (const [node, names] of Object.entries(profilers)) {
      const base = { name: node, version: '0', sequence: 1, startedAtMs: 1, cpus: 2, memoryBytes: 1 };
      const load = {
        freeMemoryBytes: 1,
        load1: 0,
        enforcement: 'unenforced',
        domains: [],
        runs: [],
        modelVersion: null,
        takesRuns: true,
        troubles: [],
      } as const;
      this.#statusCache.receive({ node, cpuModel: `CPU of ${node}`, ...base, ...load, profilers: names });
    }
    this.#service = new BenchmarkService(
      { timeLimitMs: 60_000 },
      {
        stateStore: this.state.stateStore,
        statusCache: this.#statusCache,
        domains: () => this.domains,
        blobStore: { open: async () => null },
        runs: { measure: async (request, plan) => this.#admit(request, plan) },
        finished: (id, signal) => this.#finished(id, signal),
        cancel: async (id) => {
          this.cancelled.push(id);
          return fail({ code: 'NOT_FOUND', message: '' });
        },
        propose: async (command) => succeed(this.state.apply(command)),
        predictor: { predict: (known, _size, geometry) => this.predict(known, geometry) },
        clock: this.clock,
      },
    );
  }

  benchmark(changes: Partial<BenchmarkRequest> = {}, signal = new AbortController().signal) {
    const request = {
      taskId: TASK.id,
      command: './task',
      inputSize: 5,
      timeLimitMs: null,
      idempotencyKey: null,
    };
    return this.#service.benchmark({ ...request, profiler: 'auto', executions: null, ...changes }, signal);
  }

  lacks(node: string, interpreter: string): void {
    const { notice } = this.#statusCache.get(node) ?? assert.fail();
    this.#statusCache.receive({
      ...notice,
      sequence: notice.sequence + 1,
      missingInterpreters: [interpreter],
    });
  }

  get measured(): (number | null)[] {
    return this.plans.map((plan) => plan.measure?.ways ?? null);
  }

  #admit({ inputSize }: ExecuteRequest & { inputSize: number }, plan: MeasurePlan): Answer<Run> {
    this.plans.push(plan);
    this.sizes.push(inputSize);
    const run = createRun(
      spec(`run${this.plans.length}`, { ...plan, inputSize, purpose: 'benchmark' }),
      null,
    );
    this.#runs.set(run.spec.id, { run, ending: this.execute(plan.measure ?? null, inputSize) });
    return succeed(run);
  }

  async #finished(id: string, signal: AbortSignal): Promise<Answer<Run>> {
    const known = this.#runs.get(id);
    assert.ok(known);
    const { run, ending } = known;
    if (ending === 'never') {
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      return fail({ code: 'UNAVAILABLE', message: 'the client disconnected' });
    }
    const { state = 'succeeded', seconds = 1, error = null, enforcement = 'unenforced' } = ending;
    const { result } = finish(id);
    assert.ok(result);
    const { processes = null, llMisses, bandwidth, curve, pages: minorFaults } = ending;
    const usage = minorFaults ? { userNs: 1, systemNs: 1, minorFaults, peakMemoryBytes: 1 } : null;
    const counts = llMisses === undefined ? null : { cycles: 1, iRefs: 1, l1Misses: 1, llMisses };
    const read =
      run.spec.measure && state === 'succeeded'
        ? {
            seconds,
            counts,
            processes,
            ...(ending.interference && { interference: ending.interference }),
            ...(curve && { curve }),
            ...(ending.calls && { calls: ending.calls }),
          }
        : null;
    const counter = bandwidth === undefined ? null : { last: 1, peak: 2 * bandwidth, mean: bandwidth };
    const cacheUse = {
      samples: 2,
      occupancyBytes: null,
      localBandwidthBytesPerSecond: null,
      bandwidthBytesPerSecond: counter,
    };
    const outcome: RunResult = {
      ...result,
      executionTimeNs: seconds * 1e9,
      measurement: read,
      enforcement,
      usage,
      cacheUse,
    };
    return succeed({ ...run, state, result: outcome, error });
  }
}

export const CURVE = [...Array.from({ length: 20 }, (_, i) => i + 1), 30].map((ways, i) => ({
  ways,
  seconds: i < 6 ? 3 : 1,
  llMisses: 1000,
}));
export const withCurve = (measure: Measure | null): RunOutcome => ({
  seconds: 0.5,
  ...(measure?.wantsCurve && { curve: CURVE }),
});

export const message = (answer: Answer<unknown>): string => (answer.ok ? '' : answer.error.message);

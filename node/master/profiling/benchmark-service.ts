/**
 * Runs benchmarks. A benchmark executes the task with as many different numbers of cache ways as the task's cache
 * curve needs, one after another on one LLC domain, and commits a profile. If one execution yields the whole curve, a
 * second profile is measured at half the input size, because two sizes show how the working set grows. Where ways are
 * enforced, two real runs then calibrate the cost of a simulated miss. One more run times a handler's warm calls
 * beside neighbours (the trials); with `wallclock` it is the only run. Each measurement is an ordinary run, so it is
 * placed, limited, recorded and cancelled like any other run.
 */

import { nextWays } from '../../../predictor/adaptive-ways.ts';
import { guidedWays } from '../../../predictor/guided-ways.ts';
import { hierarchyOf } from '../../../predictor/hierarchy/miss-odds.ts';
import { type Predictor, seesCache } from '../../../predictor/types.ts';
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Hierarchy } from '../../../protocols/schema/simulation.ts';
import { type Measure, PROFILERS, type Profile, type ProfilePoint } from '../../../protocols/schema/task.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';
import { shapesCode } from '../access/trusted-code.ts';
import { type ProposerDependencies, unavailable } from '../propose.ts';
import type { BenchmarkRequest } from '../requests.ts';
import { logTail } from '../runs/run-log-tail.ts';
import { findVisibleTask, type RunService, unknownTask } from '../runs/run-service.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';
import { canRun } from '../scheduler/filters/platform.ts';
import { programOf } from '../scheduler/filters/runtime.ts';
import { halveRequest, type SizedBenchmark, sizeBenchmark } from './benchmark-sizes.ts';
import { describeCensus, describeColdCalls, keepMeasured } from './profile-notes.ts';
import {
  chooseHardwareProfiler,
  chooseProfiler,
  MAX_AUTO_SIMULATION_S,
  type ProfilerChoice,
  whyNotSimulated,
} from './profiler-choice.ts';
import { evaluateRun, type Failure, pointOf, type Reading } from './readings.ts';
import { CALLS_PER_EXECUTION, hasWarmCalls, trialBudget } from './trial-budget.ts';

/** A simulation times out after this multiple of its expected time, but no sooner than `MIN_SIMULATION_MS`. */
const TIMEOUT_FACTOR = 3;
const MIN_SIMULATION_MS = 60_000;
/**
 * The time limit for repeated calls. A language runtime calls the handler at least twice, and starts further calls for
 * at most this long.
 */
const REPEAT_MS = 15_000;

export interface BenchmarkServiceOptions {
  /** The default time limit of a run. */
  readonly timeLimitMs: number;
}

export interface BenchmarkServiceDependencies extends ProposerDependencies {
  readonly statusCache: NodeStatusCache;
  readonly domains: () => readonly DomainOffer[];
  readonly runs: Pick<RunService, 'measure'>;
  /** Resolves with the run once it has finished. */
  readonly finished: (runId: string, signal: AbortSignal) => Promise<Answer<Run>>;
  readonly cancel: (runId: string) => Promise<Answer<Run>>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly predictor: Pick<Predictor, 'predict'>;
}

/** The parameters of one benchmark in progress. */
interface BenchmarkJob extends ProfilerChoice {
  readonly request: SizedBenchmark;
  readonly signal: AbortSignal;
  /** The duration of the baseline run, without a profiler, in seconds. */
  readonly baselineSeconds: number;
  /** The memory pages that the baseline run used; null if unknown. */
  readonly pages: number | null;
  readonly hierarchy: Hierarchy;
  readonly warmCalls: boolean;
  readonly hasTrials: boolean;
  /** The jobs that derive from this one share the counter. */
  readonly spent: { calls: number };
}

const DISCONNECTED = { code: 'UNAVAILABLE', message: 'the client disconnected' } as const;

const NODE_CLOSED = {
  code: 'UNAVAILABLE',
  message: "the benchmark's node no longer accepts runs: try again to use another node",
  retryAfterSeconds: 1,
} as const;

const NO_WARM_CALLS = {
  code: 'UNPROCESSABLE',
  message:
    'rounds time warm calls, which only a handler or web server without input and output files has: omit rounds',
} as const;

const CALIBRATION_NOTE = 'two runs that calibrate the cost of a simulated miss';

interface Curve {
  readonly points: readonly ProfilePoint[];
  /**
   * The profile points for more cache ways than the cache has; null unless a single execution yielded the whole curve.
   */
  readonly beyond: readonly ProfilePoint[] | null;
  /** The details of the last execution. */
  readonly last: Pick<Reading, 'processes' | 'reuse' | 'calls' | 'interference'>;
}

export class BenchmarkService {
  readonly #options: BenchmarkServiceOptions;
  readonly #deps: BenchmarkServiceDependencies;

  constructor(options: BenchmarkServiceOptions, dependencies: BenchmarkServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Runs a benchmark. Aborting `signal` cancels the run in progress. Only a complete curve becomes a profile. */
  async benchmark(original: BenchmarkRequest, signal: AbortSignal): Promise<Answer<Profile>> {
    const { stateStore, statusCache } = this.#deps;
    const task = findVisibleTask(stateStore, original);
    if (!task) return unknownTask(original.taskId);
    const sized = sizeBenchmark(stateStore, task, original);
    if (!sized.ok) return sized;
    const request = sized.value;
    const hasTrials = hasWarmCalls(task, request);
    if (request.rounds && !hasTrials) return fail(NO_WARM_CALLS);
    const failed = new Map<string, string>();
    const profilersOf = (node: string): readonly string[] =>
      (statusCache.get(node)?.notice.profilers ?? []).filter((name) => !failed.has(name));
    const warmCalls = task.deployment?.handler != null;
    for (;;) {
      const domains = this.#domains(request);
      const reason = whyNotSimulated(task);
      const choice =
        reason !== null
          ? chooseHardwareProfiler(reason, request.profiler, domains, profilersOf)
          : chooseProfiler(request.profiler, request.command, domains, profilersOf, warmCalls);
      if (!choice.ok) return choice;
      const note = choice.value.note ?? ([...failed.values()].join('; ') || null);
      const outcome = await this.#measureBy({
        ...choice.value,
        note,
        request,
        signal,
        baselineSeconds: 0,
        pages: null,
        hierarchy: this.#hierarchyOf(choice.value.domain),
        warmCalls,
        hasTrials,
        spent: { calls: 0 },
      });
      if (outcome.ok) return outcome.value;
      if (outcome.error.kind === 'request' || request.profiler !== 'auto') return refuse(outcome.error);
      failed.set(choice.value.profiler, outcome.error.message);
    }
  }

  #hierarchyOf({ node, domain }: DomainOffer): Hierarchy {
    return hierarchyOf(
      this.#deps.statusCache.get(node)?.notice.domains.find(({ id }) => id === domain) ?? {},
    );
  }

  /**
   * The domains of nodes that take runs and can start the task. If there are no such domains, these conditions are
   * relaxed one by one, and the measurement waits or fails.
   */
  #domains(request: SizedBenchmark): readonly DomainOffer[] {
    const { domains, statusCache, stateStore } = this.#deps;
    const stored = stateStore.task(request.taskId);
    const task = { ...stored, ...(stored && shapesCode(stored, request) && { untrusted: true as const }) };
    const all = domains();
    const open = all.filter(({ takesRuns }) => takesRuns !== false);
    const fit = open.filter(({ node }) =>
      canRun(task, statusCache.get(node)?.notice ?? {}, this.#deps.stateStore.tenants),
    );
    const able = fit.filter(
      ({ node }) => !statusCache.get(node)?.notice.missingInterpreters?.includes(programOf(request)),
    );
    return [able, fit, open].find(({ length }) => length > 0) ?? all;
  }

  async #measureBy(start: BenchmarkJob): Promise<Outcome<Answer<Profile>, Failure>> {
    const isTrialsOnly = ({ hasTrials, profiler }: BenchmarkJob): boolean =>
      hasTrials && profiler === 'wallclock';
    // Trials begin with an untimed call, which replaces the baseline run.
    const tried = isTrialsOnly(start) ? succeed(start) : await this.#runBaseline(start);
    if (!tried.ok) return tried;
    const job = avoidLongSimulation(tried.value);
    if (isTrialsOnly(job)) return this.#timeWarmCalls(job);
    const curve = await this.#curve(job);
    if (!curve.ok) return curve;
    const halved = curve.value.beyond === null ? null : this.#halved(job);
    const smaller = halved && (await this.#runBaseline(halved));
    const half = smaller?.ok ? await this.#curve(smaller.value) : smaller;
    const trials = await this.#addTrials(job, curve.value);
    // Store nothing if the client has disconnected.
    if (job.signal.aborted) return fail({ kind: 'request', ...DISCONNECTED });
    const note = half?.ok === false ? `half the input size was not measured: ${half.error.message}` : null;
    const committed = await this.#commitProfile(
      job,
      trials.ok ? trials.value : curve.value,
      note,
      trials.ok ? null : trials.error,
    );
    // The requested profile is already stored, so a failure of the extra measurements is ignored.
    if (committed.ok && smaller?.ok && half?.ok) await this.#commitHalfProfile(smaller.value, half.value);
    // Calibration must time the same part of the program that was simulated.
    const warmCalls = curve.value.last.calls !== undefined;
    if (committed.ok && TRAITS[job.profiler].simulates) await this.#calibrate({ ...job, warmCalls });
    return succeed(committed);
  }

  async #timeWarmCalls(job: BenchmarkJob): Promise<Outcome<Answer<Profile>, Failure>> {
    const reading = await this.#runTrials(
      job,
      trialBudget(job.request, job.profiler, { ...job.spent, executions: 0 }),
    );
    if (!reading.ok) return reading;
    if (job.signal.aborted) return fail({ kind: 'request', ...DISCONNECTED });
    const last = reading.value;
    const warm = last.interference?.aloneSeconds ?? [];
    const points = [{ ways: job.domain.ways, seconds: warm.length > 0 ? warm : [last.seconds] }];
    const note = warm.length > 0 ? null : 'no warm call was timed, so the time includes start-up';
    return succeed(await this.#commitProfile(job, { points, beyond: null, last }, note));
  }

  /** Adds trials to a cache curve. The curve is useful without them, so a failure is only a note. */
  async #addTrials(job: BenchmarkJob, curve: Curve): Promise<Outcome<Curve, string>> {
    const { request, profiler, domain, spent } = job;
    const executions = curve.beyond === null ? curve.points.flatMap(({ seconds }) => seconds).length : 1;
    // The two runs of the calibration follow the trials.
    const calls = spent.calls + (domain.isEnforced ? 2 * CALLS_PER_EXECUTION : 0);
    const trials = job.hasTrials ? trialBudget(request, profiler, { calls, executions }) : 0;
    if (trials === 0) return succeed(curve);
    const skipped = 'it was not measured beside neighbours';
    // A simulation must not wait for the whole cache.
    if (TRAITS[profiler].simulates && domain.isEnforced && !this.#isFree(domain))
      return fail(`${skipped}, because other work holds cache ways`);
    const reading = await this.#runTrials(job, trials);
    if (!reading.ok) return fail(`${skipped}: ${reading.error.message}`);
    const { interference } = reading.value;
    return succeed({ ...curve, last: { ...curve.last, ...(interference && { interference }) } });
  }

  #runTrials(job: BenchmarkJob, trials: number): Promise<Outcome<Reading, Failure>> {
    const timed = { ...job, profiler: 'wallclock' } as const;
    return this.#measure(timed, { ...measureOf(timed, job.domain.ways), trials });
  }

  #isFree({ node, domain }: DomainOffer): boolean {
    return this.#deps
      .domains()
      .some((each) => each.node === node && each.domain === domain && each.freeWays === each.ways);
  }

  /**
   * Runs the program without a profiler. This run adds no point to the profile. It warms the disk and compilation
   * caches, shows that the program works, and measures its footprint.
   */
  async #runBaseline(job: BenchmarkJob): Promise<Outcome<BenchmarkJob, Failure>> {
    const alone = await this.#measure(job, null);
    return alone.ok
      ? succeed({ ...job, baselineSeconds: alone.value.seconds, pages: alone.value.pages })
      : alone;
  }

  /**
   * The simulator counts misses but not their cost. Where cache ways are enforced, one run with a single way and one
   * with all ways measure that cost, and form a small profile of their own. Both runs are skipped if the cache is
   * busy.
   */
  async #calibrate({ note: _, ...simulated }: BenchmarkJob): Promise<void> {
    const { request, domain } = simulated;
    const job = { ...simulated, profiler: 'resctrl', note: CALIBRATION_NOTE } as const;
    const isEnforced = this.#deps.statusCache.get(domain.node)?.notice.profilers.includes('resctrl') === true;
    if (!isEnforced || !this.#isFree(domain) || request.executions === 1 || this.#isMeasured(job)) return;
    const { ways: all } = job.domain;
    let last: Curve['last'] = { processes: null };
    const points: ProfilePoint[] = [];
    for (const ways of [1, all]) {
      const reading = await this.#measure(job, measureOf(job, ways));
      if (!reading.ok) return;
      points.push(pointOf(ways, [reading.value]));
      last = reading.value;
    }
    await this.#commitProfile(job, { points, beyond: null, last });
  }

  /** Returns the job at half its input size, limited to one execution; null if that size should not be measured. */
  #halved(job: BenchmarkJob): BenchmarkJob | null {
    const { request } = job;
    const task = this.#deps.stateStore.task(request.taskId);
    const halved = task && halveRequest(task, request);
    if (!halved || request.executions === 1) return null;
    const half = { ...job, request: { ...halved, executions: 1 } };
    return this.#isMeasured(half) ? null : half;
  }

  /** Whether the job's input size already has a profile from the job's profiler or from a better profiler. */
  #isMeasured({ request, profiler }: BenchmarkJob): boolean {
    const rank = PROFILERS.indexOf(profiler);
    return this.#deps.stateStore
      .profiles(request.taskId)
      .some((known) => known.inputSize === request.inputSize && PROFILERS.indexOf(known.profiler) <= rank);
  }

  async #commitHalfProfile(job: BenchmarkJob, curve: Curve): Promise<void> {
    // Another benchmark may have measured that size in the meantime.
    if (curve.beyond !== null && !this.#isMeasured(job)) await this.#commitProfile(job, curve);
  }

  async #curve(job: BenchmarkJob): Promise<Outcome<Curve, Failure>> {
    const samples = new Map<number, Reading[]>();
    let last: Curve['last'] = { processes: null };
    const points = (): ProfilePoint[] =>
      [...samples].map(([ways, readings]) => pointOf(ways, readings)).sort((a, b) => a.ways - b.ways);
    for (;;) {
      const next = this.#next(job, points());
      if (next === null) return succeed({ points: points(), beyond: null, last });
      const reading = await this.#measure(job, measureOf(job, next));
      if (!reading.ok) return reading;
      last = reading.value;
      const { curve: whole } = reading.value;
      if (whole !== null) return succeed({ ...splitAt(job.domain.ways, whole), last });
      samples.set(next, [...(samples.get(next) ?? []), reading.value]);
    }
  }

  /**
   * The next number of cache ways to measure, or null when done. With a limit on executions, the model first picks the
   * way counts that best show how many ways a run needs, and the remaining executions refine the curve.
   */
  #next(job: BenchmarkJob, points: readonly ProfilePoint[]): number | null {
    const { request, profiler } = job;
    const geometry = { ways: job.domain.ways, wayBytes: job.domain.wayBytes };
    const { deterministic, maxExecutions } = TRAITS[profiler];
    if (request.executions === null) return nextWays(points, geometry.ways, { deterministic, maxExecutions });
    const executionsLeft = request.executions - points.reduce((sum, { seconds }) => sum + seconds.length, 0);
    if (executionsLeft <= 0) return null;
    if (points.length === 0) return geometry.ways;
    const known = { inputSize: request.inputSize, wayBytes: geometry.wayBytes, profiler, points };
    const prediction = this.#deps.predictor.predict([known], request.inputSize, geometry);
    const guided = guidedWays(prediction, new Set(points.map(({ ways }) => ways)), { executionsLeft });
    return guided ?? nextWays(points, geometry.ways, { deterministic, maxExecutions: request.executions });
  }

  /**
   * Executes one run of the benchmark.
   * @param measure null for the baseline run, which has no profiler
   */
  async #measure(job: BenchmarkJob, measure: Measure | null): Promise<Outcome<Reading, Failure>> {
    const { request, domain, signal } = job;
    const simulates = TRAITS[job.profiler].simulates;
    if (signal.aborted) return fail({ kind: 'request', ...DISCONNECTED });
    // Fail if the node is drained. The run would otherwise wait until the drain ends, although other nodes could take
    // it.
    const isClosed = this.#deps
      .domains()
      .some((each) => each.node === domain.node && each.takesRuns === false);
    if (isClosed && this.#domains(request).every(({ node }) => node !== domain.node))
      return fail({ kind: 'request', ...NODE_CLOSED });
    const limitMs = this.#timeLimitMs(job, measure);
    // Reserving cache ways that nothing enforces would only keep other runs waiting.
    const isTimingOnly = job.profiler === 'wallclock' && domain.isEnforced !== true;
    const admitted = await this.#deps.runs.measure(request, {
      ways: simulates || isTimingOnly ? 1 : (measure?.ways ?? domain.ways),
      ...(isTimingOnly && { yields: true }),
      measure,
      pinnedTo: { node: domain.node, domain: domain.domain },
      timeLimitMs: measure?.warmCalls ? limitMs + Math.max(limitMs, REPEAT_MS) : limitMs,
    });
    if (!admitted.ok) return fail({ kind: 'request', ...admitted.error });
    const { id } = admitted.value.spec;
    const outcome = await this.#deps.finished(id, signal);
    if (!outcome.ok) {
      if (signal.aborted) await this.#deps.cancel(id);
      return fail({ kind: 'request', ...outcome.error });
    }
    const judged = evaluateRun(outcome.value, measure, job.baselineSeconds);
    job.spent.calls += (judged.ok && judged.value.calls) || 1;
    return judged.ok
      ? judged
      : fail({ ...judged.error, log: await logTail(outcome.value, this.#deps.blobStore) });
  }

  #timeLimitMs({ request, profiler, baselineSeconds }: BenchmarkJob, measure: Measure | null): number {
    const limitMs = request.timeLimitMs ?? this.#options.timeLimitMs;
    const { simulates, timeFactor } = TRAITS[profiler];
    if (measure === null || !simulates) return limitMs;
    const expectedMs = baselineSeconds * 1000 * timeFactor;
    return Math.ceil(
      Math.min(limitMs * timeFactor, Math.max(MIN_SIMULATION_MS, TIMEOUT_FACTOR * expectedMs)),
    );
  }

  /** @param remarks extra notes for the profile */
  async #commitProfile(
    job: BenchmarkJob,
    { points, beyond, last: { processes, reuse, calls, interference: measured } }: Curve,
    ...remarks: (string | null)[]
  ): Promise<Answer<Profile>> {
    const { request, domain, profiler, pages } = job;
    const { hierarchy, warmCalls } = measureOf(job, 1);
    const cold = warmCalls ? describeColdCalls(calls) : null;
    const earlier = this.#deps.stateStore
      .profiles(request.taskId)
      .find((known) => known.inputSize === request.inputSize && known.profiler === profiler);
    const { interference, note: kept } = keepMeasured(measured, earlier?.interference);
    const notes = [job.note, processes && describeCensus(processes), cold, kept, ...remarks].filter(
      (note) => note !== null,
    );
    const profile: Profile = {
      taskId: request.taskId,
      inputSize: request.inputSize,
      ...(request.unsized && { unsized: true }),
      command: request.command,
      profiler,
      note: notes.join('; ') || null,
      ways: domain.ways,
      wayBytes: domain.wayBytes,
      cpuModel: this.#deps.statusCache.get(domain.node)?.notice.cpuModel ?? 'unknown',
      node: domain.node,
      points,
      ...(beyond !== null && beyond.length > 0 && { beyond }),
      ...(pages !== null && { pages }),
      ...(hierarchy && { hierarchy }),
      ...(reuse && { reuse }),
      ...(calls && { calls }),
      ...(interference && { interference }),
      measuredAtMs: this.#deps.clock.nowMs(),
    };
    const outcome = await this.#deps.propose({ type: 'profile-put', profile });
    if (!outcome.ok) return unavailable(outcome.error);
    // The task may have been deleted since the last measurement.
    return outcome.value.ok ? succeed(profile) : unknownTask(request.taskId);
  }
}

function measureOf(job: BenchmarkJob, ways: number): Measure {
  const { profiler, hierarchy, warmCalls } = job;
  const { ways: all, wayBytes } = job.domain;
  const { simulates } = TRAITS[profiler];
  return {
    profiler,
    ways,
    wayBytes,
    ...(simulates && ways === all && { wantsCurve: true }),
    ...(simulates && { hierarchy }),
    ...(warmCalls && seesCache(job) && { warmCalls }),
  };
}

/** Splits the points into those within the cache size and those beyond it. */
function splitAt(ways: number, all: readonly ProfilePoint[]) {
  return { points: all.filter((each) => each.ways <= ways), beyond: all.filter((each) => each.ways > ways) };
}

/** With the `auto` profiler, a long program is timed but not simulated, because the simulation could take hours. */
function avoidLongSimulation(job: BenchmarkJob): BenchmarkJob {
  const { request, profiler, baselineSeconds } = job;
  if (request.profiler !== 'auto' || !TRAITS[profiler].simulates || baselineSeconds <= MAX_AUTO_SIMULATION_S)
    return job;
  const note = `the program takes ${baselineSeconds.toFixed(1)} s by itself, and up to ${TRAITS[profiler].timeFactor} times as long per point with ${profiler}; use a smaller input size, or request ${profiler} explicitly`;
  return { ...job, profiler: 'wallclock', note };
}

function refuse({ kind: _, log = '', ...failure }: Failure): Answer<never> {
  return fail({ ...failure, message: failure.message + log });
}

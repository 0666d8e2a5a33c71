/** Simulates up to a day of a large cluster: its load, its faults and the resulting statistics. */
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { type Prng, prng } from '../prng.ts';
import { Cluster, ownerOf, type Slowdowns, type Work } from './cluster.ts';
import { CPUS, WAYS } from './machine.ts';
import { fairness, Tally } from './tally.ts';
import { arrivals, beginOf, lengthOf, type TracedFunction, traceOf } from './trace.ts';

const HOUR_MS = 3_600_000;
const MIDNIGHT_MS = 1_700_006_400_000;
const TENANTS = 16;
const FUNCTIONS_PER_NODE = 2;
const FUNCTIONS = { least: 200, most: 2_000 } as const;
/** The time that runs get to finish after the last arrival. */
const DRAIN_TIMEOUT_MS = 6 * HOUR_MS;
const SAMPLE_MS = 1_000;

/** The kinds of fault. Their parameters follow below. */
export const FAULTS = ['vanishing', 'lying', 'slow', 'flood', 'clocks'] as const;
export type Fault = (typeof FAULTS)[number];

/** A fault affects every `oneIn`-th node, starting at index `from`, so that the master is not affected. */
const VANISHING = { oneIn: 10, from: 3, shortestMs: 20_000, longestMs: 300_000 } as const;
const LYING = { oneIn: 20, from: 1 } as const;
const SLOW = { oneIn: 50, from: 2, times: 100 } as const;
const MAX_CLOCK_SKEW_MS = 120_000;
/** In the middle third of the day, one tenant submits `runs` runs per second per node, which exceeds the capacity. */
const FLOOD = { runs: 12, everyMs: 250, lengthMs: 1_000 } as const;
export const FLOODER = 'flooder';

export interface DayOptions {
  readonly nodes: number;
  readonly hours: number;
  readonly seed: number;
  /** The share of the cluster's capacity that is demanded at the daily peak. */
  readonly load: number;
  readonly queueLimit: number;
  readonly faults: readonly Fault[];
}

export interface DayResult extends DayOptions {
  readonly submitted: number;
  readonly refused: number;
  /** Refused runs of the tenants that do not flood. */
  readonly refusedOfOthers: number;
  readonly succeeded: number;
  /** Runs that exceeded the time limit of one hour. */
  readonly timedOut: number;
  /** Runs that repeatedly lost their node, or were blamed for crashing nodes. */
  readonly givenUp: number;
  /** Runs that were accepted and never finished. */
  readonly lost: number;
  readonly repeated: number;
  /** Utilization from 0 to 1, averaged over time. */
  readonly waysInUse: number;
  readonly cpusInUse: number;
  readonly waitMs: {
    readonly mean: number;
    readonly median: number;
    readonly p99: number;
    readonly most: number;
  };
  /** The slowdown of runs, relative to running with the whole cache. */
  readonly slowdown: { readonly median: number; readonly p99: number };
  readonly longestQueue: number;
  /** Jain's index over the tenants' ratios of execution time to execution plus queue time. */
  readonly fairness: number;
  /** The gossip that one node receives, assuming no duplicates. */
  readonly gossip: { readonly messagesPerSecond: number; readonly bytesPerSecond: number };
}

export interface DayDependencies {
  readonly curves: CurveSet;
  readonly progress?: (hours: number) => void;
  /** Called for each finished run. */
  readonly onFinished?: (run: Run) => void;
}

export async function simulateDay(options: DayOptions, dependencies: DayDependencies): Promise<DayResult> {
  const day = new Day(options, dependencies);
  return day.play();
}

class Day {
  readonly #options: DayOptions;
  readonly #deps: DayDependencies;
  readonly #random: Prng;
  readonly #clock: VirtualClock;
  readonly #cluster: Cluster;
  readonly #trace: readonly TracedFunction[];
  readonly #slowdowns: readonly Slowdowns[];
  readonly #endMs: number;
  readonly #waits = new Tally();
  /** Slowdowns in thousandths. */
  readonly #slowdownTally = new Tally();
  readonly #tenants = new Map<string, { lengthMs: number; waitMs: number }>();
  readonly #count = {
    submitted: 0,
    refused: 0,
    refusedOfOthers: 0,
    succeeded: 0,
    timedOut: 0,
    givenUp: 0,
    repeated: 0,
  };
  readonly #usage = { wayMs: 0, cpuMs: 0 };
  #longestQueue = 0;

  constructor(options: DayOptions, dependencies: DayDependencies) {
    const { nodes, hours, seed, load, queueLimit, faults } = options;
    this.#options = options;
    this.#deps = dependencies;
    const random = prng(seed);
    this.#random = random;
    this.#slowdowns = slowdownsOf(dependencies.curves);
    this.#endMs = hours * HOUR_MS;
    this.#clock = new VirtualClock({ epochMs: MIDNIGHT_MS + 1000 * beginOf(hours), roundsUp: true });
    this.#trace = traceOf(
      {
        functions: Math.min(FUNCTIONS.most, Math.max(FUNCTIONS.least, nodes * FUNCTIONS_PER_NODE)),
        tenants: TENANTS,
        curves: this.#slowdowns.length,
        demand: load * nodes,
        weightOf: (curve) => Math.max(1 / CPUS, waysFor(this.#slowdowns[curve] ?? []) / WAYS),
      },
      random.fork(),
    );
    const machine = random.fork();
    const machines = Array.from({ length: nodes }, (_, at) => ({
      id: `n${String(at).padStart(5, '0')}`,
      lies: faults.includes('lying') && isOneOf(LYING, at),
      slowness: faults.includes('slow') && isOneOf(SLOW, at) ? SLOW.times : 1,
      aheadMs: faults.includes('clocks') ? machine.between(-MAX_CLOCK_SKEW_MS, MAX_CLOCK_SKEW_MS) : 0,
    }));
    const tenants = [...Array.from({ length: TENANTS }, (_, at) => `t${at + 1}`), FLOODER];
    this.#cluster = new Cluster(
      { machines, tasks: [...this.#trace.map(({ id }) => id), FLOODER], tenants, queueLimit },
      { clock: this.#clock, random: random.fork(), onFinished: (run, work) => this.#onFinished(run, work) },
    );
  }

  async play(): Promise<DayResult> {
    const { hours, faults } = this.#options;
    this.#cluster.start();
    // `start` has published every node's capacity, so the master knows all capacities before the first arrival.
    this.#expectNext(arrivals(this.#trace, beginOf(hours), this.#random.fork()));
    this.#clock.every(SAMPLE_MS, () => {
      this.#longestQueue = Math.max(this.#longestQueue, this.#cluster.queued);
    });
    if (faults.includes('vanishing')) this.#scheduleCrashes(this.#random.fork());
    if (faults.includes('flood')) this.#flood();
    for (let ms = 0; ms < this.#endMs;) {
      ms = Math.min(this.#endMs, ms + HOUR_MS / 60);
      await this.#clock.run(ms);
      this.#deps.progress?.(ms / HOUR_MS);
    }
    const gossip = { ...this.#cluster.gossip };
    for (let ms = this.#endMs; this.#cluster.open > 0 && ms < this.#endMs + DRAIN_TIMEOUT_MS;) {
      ms += 10 * SAMPLE_MS;
      await this.#clock.run(ms);
    }
    this.#cluster.stop();
    return this.#result(gossip);
  }

  #expectNext(coming: ReturnType<typeof arrivals>): void {
    const { after, what, runs } = coming.next().value;
    this.#clock.after(1000 * after, () => {
      if (this.#clock.monotonicMs() >= this.#endMs) return;
      for (let run = 0; run < runs; run += 1)
        this.#submit(what.id, what.tenant, lengthOf(what, this.#random), what.curve);
      this.#expectNext(coming);
    });
  }

  #submit(taskId: string, tenant: string, lengthMs: number, curve: number): void {
    this.#count.submitted += 1;
    const slowdown = this.#slowdowns[curve] ?? [];
    void this.#cluster.submit({ taskId, tenant, lengthMs, slowdown }).then((isAccepted) => {
      if (isAccepted) return;
      this.#count.refused += 1;
      if (tenant !== FLOODER) this.#count.refusedOfOthers += 1;
    });
  }

  #scheduleCrashes(random: Prng): void {
    for (const [at, machine] of [...this.#cluster.machines.values()].entries()) {
      if (!isOneOf(VANISHING, at)) continue;
      const forMs = random.between(VANISHING.shortestMs, VANISHING.longestMs);
      this.#clock.after(random.next() * this.#endMs, () => this.#cluster.vanish(machine, forMs));
    }
  }

  #flood(): void {
    const runs = Math.ceil((this.#options.nodes * FLOOD.runs * FLOOD.everyMs) / 1000);
    const stop = this.#clock.every(FLOOD.everyMs, () => {
      const third = Math.floor((3 * this.#clock.monotonicMs()) / this.#endMs);
      if (third > 1) stop();
      if (third === 1)
        for (let run = 0; run < runs; run += 1)
          this.#submit(FLOODER, FLOODER, FLOOD.lengthMs, run % this.#slowdowns.length);
    });
  }

  #onFinished(run: Run, { lengthMs }: Work): void {
    const { state, assignment, attempts, result, spec } = run;
    this.#deps.onFinished?.(run);
    this.#count.repeated += attempts - 1;
    if (state !== 'succeeded' || assignment === null || result === null) {
      if (state === 'timed_out') this.#count.timedOut += 1;
      else this.#count.givenUp += 1;
      return;
    }
    this.#count.succeeded += 1;
    const waitMs = assignment.atMs - spec.createdAtMs;
    const tookMs = result.executionTimeNs / 1e6;
    this.#waits.add(waitMs);
    this.#slowdownTally.add((1000 * tookMs) / lengthMs);
    const had = this.#tenants.get(ownerOf(run)) ?? { lengthMs: 0, waitMs: 0 };
    had.lengthMs += lengthMs;
    had.waitMs += waitMs;
    this.#tenants.set(ownerOf(run), had);
    // Utilization excludes the time after the end of the day.
    const nowMs = this.#clock.monotonicMs();
    const countedMs = Math.max(0, tookMs - Math.max(0, nowMs - this.#endMs));
    this.#usage.wayMs += countedMs * assignment.ways;
    this.#usage.cpuMs += countedMs;
  }

  #result({ messages, bytes }: { readonly messages: number; readonly bytes: number }): DayResult {
    const waits = this.#waits;
    const slower = this.#slowdownTally;
    const { nodes } = this.#options;
    const calm = [...this.#tenants.values()].map(({ lengthMs, waitMs }) => lengthMs / (lengthMs + waitMs));
    const seconds = this.#endMs / 1000;
    return {
      ...this.#options,
      ...this.#count,
      lost: this.#cluster.open,
      waysInUse: this.#usage.wayMs / (this.#endMs * nodes * WAYS),
      cpusInUse: this.#usage.cpuMs / (this.#endMs * nodes * CPUS),
      waitMs: {
        mean: waits.mean,
        median: waits.quantile(0.5),
        p99: waits.quantile(0.99),
        most: waits.quantile(1),
      },
      slowdown: { median: slower.quantile(0.5) / 1000, p99: slower.quantile(0.99) / 1000 },
      longestQueue: this.#longestQueue,
      fairness: fairness(calm),
      gossip: { messagesPerSecond: messages / seconds, bytesPerSecond: bytes / seconds },
    };
  }
}

const isOneOf = ({ oneIn, from }: { readonly oneIn: number; readonly from: number }, at: number): boolean =>
  at % oneIn === from;

/** Returns each curve's slowdown with 1, 2, … cache ways. */
function slowdownsOf({ geometry, curves }: CurveSet): readonly Slowdowns[] {
  return curves.map(({ points }) => {
    const whole = points.find(({ ways }) => ways === geometry.ways)?.seconds ?? 1;
    return points
      .filter(({ ways }) => ways <= geometry.ways)
      .map(({ seconds }) => Math.max(1, seconds / whole));
  });
}

/** The fewest cache ways that keep the slowdown within 5 %. */
const waysFor = (slowdown: Slowdowns): number =>
  1 +
  Math.max(
    0,
    slowdown.findIndex((times) => times <= 1.05),
  );

/** The direct calls and batch runs that every policy faces. Changing them invalidates the published results. */
import { type Prng, prng } from '../../model/simulation/prng.ts';
import { type Program, STREAMER } from './programs.ts';
import { type Job, MEAN_WORK_MS, type Scenario, sensitiveOf, TARGETS } from './scenarios.ts';

const FUNCTIONS = 100;
/**
 * The share of the cores that calls would use without interference. Batch runs make up the rest of a scenario's load.
 */
const CALL_LOAD = 0.3;
const CORES_PER_GUARANTEE = 10;
/** Every fourth function gets its calls in bursts of this size. */
const BURST = 8;

export interface CalledFunction {
  readonly name: string;
  readonly tenant?: string;
  /** The program as it was observed or benchmarked, and as it behaves if that differs. */
  readonly program: Program;
  readonly actual?: Program;
  /** The CPU time of a call that has a domain to itself. */
  readonly cpuMs: number;
  /** Each call waits this long for I/O, either before or after it computes. */
  readonly waitMs: number;
  readonly waitsFirst: boolean;
  /** The guaranteed bound on the slowdown, or null for a best-effort function. */
  readonly maxSlowdown: number | null;
}

export interface Call {
  readonly callee: CalledFunction;
  readonly arrivalMs: number;
}

export interface Traffic {
  /** The period in which calls and runs arrive. */
  readonly durationMs: number;
  readonly functions: readonly CalledFunction[];
  /** The direct calls, in order of arrival. */
  readonly calls: readonly Call[];
  /** Best-effort runs, in order of arrival. */
  readonly batch: readonly Job[];
}

/**
 * Generates the traffic of a scenario. The CPU time of functions follows Zipf's law, so most functions are called
 * rarely. Every fifth function has a slowdown guarantee, starting with the fourth busiest, up to one such function per
 * ten cores. These functions get about a tenth of the calls. Every third function waits before it computes.
 */
export function trafficOf(
  { server, load, streaming }: Scenario,
  programs: readonly Program[],
  seed: number,
  durationMs: number,
): Traffic {
  const random = prng(seed);
  const cores = server.domains * server.cores;
  const sensitive = sensitiveOf(programs);
  const anyProgram = (): Program => (random.next() < streaming ? STREAMER : random.pick(programs));
  const functions = Array.from({ length: FUNCTIONS }, (_, rank): CalledFunction => {
    const isGuaranteed = rank % 5 === 3 && rank < 5 * Math.round(cores / CORES_PER_GUARANTEE);
    const cpuMs = 40 * 10 ** random.next();
    return {
      name: `f${rank}`,
      program: isGuaranteed ? random.pick(sensitive) : anyProgram(),
      cpuMs,
      waitMs: random.next() < 0.25 ? 0 : 8 * cpuMs * random.next(),
      waitsFirst: rank % 3 === 2,
      maxSlowdown: isGuaranteed ? random.pick(TARGETS) : null,
    };
  });
  const weights = functions.reduce((sum, _, rank) => sum + 1 / (rank + 1), 0);
  const calls = functions.flatMap((callee, rank) => {
    const size = rank % 4 === 0 ? BURST : 1;
    const cpus = (CALL_LOAD * cores) / (rank + 1) / weights;
    return poisson((size * callee.cpuMs) / cpus, durationMs, random).flatMap((arrivalMs) =>
      Array.from({ length: size }, () => ({ callee, arrivalMs })),
    );
  });
  const batch = poisson(MEAN_WORK_MS / ((load - CALL_LOAD) * cores), durationMs, random).map(
    (arrivalMs, index) => ({
      id: `r${index}`,
      arrivalMs,
      workMs: MEAN_WORK_MS * (0.5 + random.next()),
      program: anyProgram(),
      maxSlowdown: null,
    }),
  );
  return { durationMs, functions, calls: calls.sort((a, b) => a.arrivalMs - b.arrivalMs), batch };
}

/**
 * Gives every second guaranteed function to another tenant, and makes it stream through memory although its samples or
 * its benchmark showed a modest need.
 */
export function withRogues({ functions, calls, ...rest }: Traffic): Traffic {
  const rogues = functions.filter(({ maxSlowdown }) => maxSlowdown !== null).filter((_, at) => at % 2 === 1);
  const changed = new Map(rogues.map((each) => [each, { ...each, tenant: 'rogue', actual: STREAMER }]));
  return {
    functions: functions.map((each) => changed.get(each) ?? each),
    calls: calls.map((call) => ({ ...call, callee: changed.get(call.callee) ?? call.callee })),
    ...rest,
  };
}

export const withoutBestEffort = ({ calls, ...rest }: Traffic): Traffic => ({
  ...rest,
  calls: calls.filter(({ callee }) => callee.maxSlowdown !== null),
  batch: [],
});

export function poisson(meanGapMs: number, durationMs: number, random: Prng): number[] {
  const timesMs: number[] = [];
  const gapMs = (): number => -Math.log(1 - random.next()) * meanGapMs;
  for (let atMs = gapMs(); atMs < durationMs; atMs += gapMs()) timesMs.push(Math.ceil(atMs));
  return timesMs;
}

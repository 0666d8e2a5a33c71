/** The servers and arrivals that every policy faces. Changing them invalidates the published results. */
import { prng } from '../../simulation/prng.ts';
import { type Program, STREAMER } from './programs.ts';

const MIB = 2 ** 20;

export interface Server {
  readonly domains: number;
  /** The number of cores per domain. */
  readonly cores: number;
  readonly ways: number;
  readonly wayBytes: number;
}

/** Two servers with one large cache per socket, and two with one cache per chiplet. */
const SERVERS: readonly Server[] = [
  { domains: 2, cores: 16, ways: 11, wayBytes: 2 * MIB },
  { domains: 8, cores: 8, ways: 16, wayBytes: 2 * MIB },
  { domains: 2, cores: 48, ways: 15, wayBytes: 7 * MIB },
  { domains: 16, cores: 8, ways: 16, wayBytes: 2 * MIB },
];
export const CLOSIDS = 16;

export interface Scenario {
  readonly name: string;
  readonly server: Server;
  /**
   * The ratio of the offered work to what the cores could do without interference. Above 1, the throughput measures
   * the server's capacity.
   */
  readonly load: number;
  /** The share of runs that stream through memory. */
  readonly streaming: number;
}

export const SCENARIOS: readonly Scenario[] = SERVERS.flatMap((server) =>
  [0.6, 1.2].flatMap((load) =>
    [0, 0.25].map((streaming) => ({
      name: `${server.domains}x${server.cores} ${load > 1 ? 'saturated' : 'moderate'} ${streaming > 0 ? 'noisy' : 'quiet'}`,
      ...{ server, load, streaming },
    })),
  ),
);

const RUNS_PER_CORE = 16;
const GUARANTEED_SHARE = 0.1;
export const TARGETS = [1.05, 1.1];
export const MEAN_WORK_MS = 4_000;

export interface Job {
  readonly id: string;
  readonly program: Program;
  readonly arrivalMs: number;
  /** The job's duration when it has a domain to itself. */
  readonly workMs: number;
  /** The guaranteed bound on the slowdown, or null for a best-effort run. */
  readonly maxSlowdown: number | null;
}

/**
 * Returns the programs that may request a slowdown guarantee: those that are over 5 % slower with 2 MiB of cache than
 * with 32 MiB.
 */
export function sensitiveOf(programs: readonly Program[]): Program[] {
  const sensitive = programs.filter(({ time }) => time(2 * MIB) > 1.05 * time(32 * MIB));
  if (sensitive.length === 0)
    throw new Error('no program is cache-sensitive, so none can ask for a guarantee');
  return sensitive;
}

/** Returns the jobs of a scenario, which arrive as a Poisson process. */
export function arrivalsOf(
  { server, load, streaming }: Scenario,
  programs: readonly Program[],
  seed: number,
): Job[] {
  const random = prng(seed);
  const cores = server.domains * server.cores;
  const sensitive = sensitiveOf(programs);
  let nowMs = 0;
  return Array.from({ length: RUNS_PER_CORE * cores }, (_, index) => {
    nowMs -= (Math.log(1 - random.next()) * MEAN_WORK_MS) / (load * cores);
    const job = {
      id: `r${index}`,
      arrivalMs: Math.ceil(nowMs),
      workMs: MEAN_WORK_MS * (0.5 + random.next()),
    };
    const kind = random.next();
    if (kind < GUARANTEED_SHARE)
      return { ...job, program: random.pick(sensitive), maxSlowdown: random.pick(TARGETS) };
    return {
      ...job,
      program: kind < GUARANTEED_SHARE + streaming ? STREAMER : random.pick(programs),
      maxSlowdown: null,
    };
  });
}

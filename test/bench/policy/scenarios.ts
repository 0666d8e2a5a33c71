/** The servers and arrivals that every policy faces. Changing them invalidates the published results. */
import { prng } from '../../model/simulation/prng.ts';
import { type Program, STREAMER } from './programs.ts';

const MIB = 2 ** 20;

export interface Server {
  readonly domains: number;
  /** The number of cores per domain. */
  readonly cores: number;
  readonly ways: number;
  readonly wayBytes: number;
  /** The size of each domain's ways, if some are smaller than `wayBytes`. */
  readonly wayBytesByDomain?: readonly number[];
  readonly sockets: number;
  readonly memory: Memory;
  /** If present, `cores` counts SMT threads, and calls with a target get their own cores or share them. */
  readonly smt?: 'own' | 'shared';
}

export interface Memory {
  readonly bytesPerSecondPerCore: number;
  /** The latency at 50, 80 and 95 % of the peak bandwidth, over that of idle memory. */
  readonly latencies: readonly [number, number, number];
}

/** Measured by the Barcelona Supercomputing Center with about 57 % reads (github.com/bsc-mem/Mess-Results). */
export const XEON_5218: Memory = { bytesPerSecondPerCore: 5.8e9, latencies: [1.2, 1.5, 2.2] };
const XEON_8480: Memory = { bytesPerSecondPerCore: 3.4e9, latencies: [1.3, 1.8, 2.8] };
const EPYC_7742: Memory = { bytesPerSecondPerCore: 2.2e9, latencies: [1.03, 1.3, 1.5] };
/** An M/D/1 queue, which is far steeper than any of these. */
export const STEEP_MEMORY: Memory = { bytesPerSecondPerCore: 2e9, latencies: [1.5, 3, 10.5] };

/** Two servers with one large cache per socket, and two with one cache per chiplet. */
const SERVERS: readonly Server[] = [
  { domains: 2, cores: 16, ways: 11, wayBytes: 2 * MIB, sockets: 2, memory: XEON_5218 },
  { domains: 8, cores: 8, ways: 16, wayBytes: 2 * MIB, sockets: 1, memory: EPYC_7742 },
  { domains: 2, cores: 48, ways: 15, wayBytes: 7 * MIB, sockets: 2, memory: XEON_8480 },
  { domains: 16, cores: 8, ways: 16, wayBytes: 2 * MIB, sockets: 2, memory: EPYC_7742 },
];
export const CLOSIDS = 16;

export const socketOf = ({ domains, sockets }: Pick<Server, 'domains' | 'sockets'>, domain: number): number =>
  Math.floor((domain * sockets) / domains);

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
      server,
      load,
      streaming,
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

/**
 * Returns the jobs of a scenario, which arrive as a Poisson process.
 * @param variation the coefficient of variation of their work, which is uniform. Null means from half to 1.5 times.
 */
export function arrivalsOf(
  { server, load, streaming }: Scenario,
  programs: readonly Program[],
  seed: number,
  variation: number | null = null,
): Job[] {
  const width = variation === null ? 1 : variation * Math.sqrt(12);
  const random = prng(seed);
  const cores = server.domains * server.cores;
  const sensitive = sensitiveOf(programs);
  let nowMs = 0;
  return Array.from({ length: RUNS_PER_CORE * cores }, (_, index) => {
    nowMs -= (Math.log(1 - random.next()) * MEAN_WORK_MS) / (load * cores);
    const job = {
      id: `r${index}`,
      arrivalMs: Math.ceil(nowMs),
      workMs: MEAN_WORK_MS * (1 - width / 2 + width * random.next()),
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

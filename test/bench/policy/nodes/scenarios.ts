/** The clusters and calls that every placement faces. Changing them invalidates the published results. */
import { prng } from '../../../model/simulation/prng.ts';
import { type CalledFunction, poisson, type Traffic } from '../call-scenarios.ts';
import { type Program, STREAMER } from '../programs.ts';
import { type Server, sensitiveOf, TARGETS, XEON_5218 } from '../scenarios.ts';

const NODE = { cores: 8, ways: 16, wayBytes: 2 * 2 ** 20, memory: XEON_5218 };
const FUNCTIONS_PER_NODE = 10;
/** The share of the cores that calls would use without interference. */
const LOAD = 0.4;
/** The share of the functions without a target that stream through memory. */
const STREAMING = 0.15;

/** A function's traits become known at `observedMs`. Calls count from `countedMs`. */
export const TIMES = { observedMs: 20_000, countedMs: 60_000, durationMs: 180_000 };

export interface Cluster {
  readonly name: string;
  /** Each of its domains is a node with its own memory. */
  readonly server: Server;
}

/** In an unequal cluster, every third node has half of the cache. */
export const CLUSTERS: readonly Cluster[] = [3, 10, 100].flatMap((nodes) =>
  ['equal', 'unequal'].map((kind) => {
    const wayBytesByDomain = Array.from({ length: nodes }, (_, at) =>
      kind === 'unequal' && at % 3 === 1 ? NODE.wayBytes / 2 : NODE.wayBytes,
    );
    return {
      name: `${nodes} ${kind}`,
      server: { ...NODE, domains: nodes, sockets: nodes, wayBytesByDomain },
    };
  }),
);

/** A fifth of the functions have a target. The busiest function has ten times the load of the least busy. */
export function clusterTraffic(
  { domains, cores }: Server,
  programs: readonly Program[],
  seed: number,
  durationMs = TIMES.durationMs,
): Traffic {
  const random = prng(seed);
  const sensitive = sensitiveOf(programs);
  const functions = Array.from({ length: FUNCTIONS_PER_NODE * domains }, (_, at): CalledFunction => {
    const hasTarget = at % 5 === 3;
    const cpuMs = 40 * 10 ** random.next();
    return {
      name: `f${at}`,
      program: hasTarget
        ? random.pick(sensitive)
        : random.next() < STREAMING
          ? STREAMER
          : random.pick(programs),
      cpuMs,
      waitMs: random.next() < 0.25 ? 0 : 8 * cpuMs * random.next(),
      waitsFirst: at % 3 === 2,
      maxSlowdown: hasTarget ? random.pick(TARGETS) : null,
    };
  });
  const weights = functions.map(() => 10 ** random.next());
  const cpusPerWeight = (LOAD * domains * cores) / weights.reduce((sum, each) => sum + each);
  const calls = functions.flatMap((callee, at) =>
    poisson(callee.cpuMs / (cpusPerWeight * (weights[at] ?? 0)), durationMs, random).map((arrivalMs) => ({
      callee,
      arrivalMs,
    })),
  );
  return { durationMs, functions, calls: calls.sort((a, b) => a.arrivalMs - b.arrivalMs), batch: [] };
}

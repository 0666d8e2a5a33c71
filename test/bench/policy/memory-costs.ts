/** Two costs in the simulation of calls: refilling a cold cache, and waiting for a socket's loaded memory. */
import { popCount } from '../../../node/llc/masks.ts';
import { MISS_CYCLES, type Program } from './programs.ts';
import type { Memory, Server } from './scenarios.ts';

const LINE_BYTES = 64;
const CYCLES_PER_MS = 2e6;
const LOADS = [0, 0.5, 0.8, 0.95];
const MAX_LATENCY = 64;

/** The share of the peak bandwidth at which memory has this latency. No latency gets more than the peak out of it. */
function loadAt({ latencies }: Memory, latency: number): number {
  const points = [1, ...latencies];
  const at = Math.min(
    points.length - 2,
    points.findLastIndex((each) => each <= latency),
  );
  const [low = 0, high = 0] = points.slice(at);
  const [from = 0, to = 0] = LOADS.slice(at);
  return Math.min(1, from + ((to - from) * (latency - low)) / (high - low));
}

/** A program's extra slowdown, because the latency lengthens the share of its time that it stalls. */
export const stallOf = (missRate: number, latency: number): number =>
  1 + Math.min(1, missRate * MISS_CYCLES) * (latency - 1);

export class MemoryCosts {
  readonly #server: Server;
  /** By domain and way: the function that filled the way last, or null if several programs did. */
  readonly #fillers: (object | null)[][];

  constructor(server: Server) {
    this.#server = server;
    this.#fillers = Array.from({ length: server.domains }, () => Array(server.ways).fill(null));
  }

  /**
   * The time to load a call's working set into the ways of `mask` that its function has not had to itself since its
   * last call. The working set is the least cache that comes within 1 % of the whole cache.
   */
  refillMs(owner: object, { time }: Program, domain: number, mask: number): number {
    const { ways, wayBytes } = this.#server;
    let needed = 0;
    while (time(needed * wayBytes) > 1.01 * time(ways * wayBytes)) needed += 1;
    const warm =
      this.#fillers[domain]?.filter((each, way) => each === owner && (mask >> way) & 1).length ?? 0;
    const coldBytes = Math.max(0, Math.min(needed, popCount(mask)) - warm) * wayBytes;
    return ((coldBytes / LINE_BYTES) * MISS_CYCLES) / CYCLES_PER_MS;
  }

  /** Records who computes on the domain in this step. */
  fill(domain: number, running: readonly { readonly owner: object; readonly mask: number }[]): void {
    const fillers = this.#fillers[domain] ?? [];
    for (const way of fillers.keys()) {
      const owners = running.filter(({ mask }) => (mask >> way) & 1);
      if (owners.length > 0) fillers[way] = owners.length === 1 ? (owners[0]?.owner ?? null) : null;
    }
  }

  /** The latency at which the programs of one socket cause just the load that has this latency. */
  latencyOf(missRates: readonly number[]): number {
    const { domains, cores, sockets, memory } = this.#server;
    const peak =
      (memory.bytesPerSecondPerCore * domains * cores) / sockets / LINE_BYTES / (1000 * CYCLES_PER_MS);
    let low = 1;
    for (let high = MAX_LATENCY; high > 1.001 * low; ) {
      const middle = Math.sqrt(low * high);
      const misses = missRates.reduce((sum, rate) => sum + rate / stallOf(rate, middle), 0);
      if (misses > peak * loadAt(memory, middle)) low = middle;
      else high = middle;
    }
    return low;
  }
}

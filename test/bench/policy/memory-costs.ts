/** Two costs in the simulation of calls: refilling a cold cache, and waiting for a socket's loaded memory. */
import { MISS_CYCLES, type Program } from './programs.ts';
import type { Memory, Server } from './scenarios.ts';

const LINE_BYTES = 64;
const CYCLES_PER_MS = 2e6;
const LOADS = [0, 0.5, 0.8, 0.95];
/** A cache fills in steps of this part of its size. */
const FILL_STEP = 1 / 32;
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
const stallOf = (missRate: number, latency: number): number =>
  1 + Math.min(1, missRate * MISS_CYCLES) * (latency - 1);

export class MemoryCosts {
  readonly #server: Server;
  /** By domain and way: the function that filled the way last, or null if several programs did. */
  readonly #fillers: (object | null)[][];

  constructor(server: Server) {
    this.#server = server;
    this.#fillers = Array.from({ length: server.domains }, () => Array(server.ways).fill(null));
  }

  /** The bytes in the ways of `mask` that a function has had to itself since its last call. */
  warmBytes(owner: object, domain: number, mask: number): number {
    const warm = this.#fillers[domain]?.filter((each, way) => each === owner && (mask >> way) & 1) ?? [];
    return warm.length * this.#server.wayBytes;
  }

  /**
   * Runs a task for up to `ms` with `bytes` of cache. It fills those at its miss rate, and meanwhile runs as with a
   * cache of the size that it has filled. So a cold call is never slower than one without any cache.
   */
  advance(
    task: { readonly program: Program; leftMs: number; loadedBytes?: number },
    bytes: number,
    latency: number,
    ms: number,
  ): { workMs: number; tookMs: number } {
    const { time, missRate } = task.program;
    const fullBytes = this.#server.ways * this.#server.wayBytes;
    const before = task.leftMs;
    let restMs = ms;
    while (restMs > 0 && task.leftMs > 0) {
      const loaded = Math.min(bytes, task.loadedBytes ?? bytes);
      const more = Math.min(bytes - loaded, FILL_STEP * bytes);
      const rate = missRate(loaded + more / 2);
      const stall = stallOf(rate, latency);
      const slowdown = (time(loaded + more / 2) / time(fullBytes)) * stall;
      const bytesPerMs = (rate * LINE_BYTES * CYCLES_PER_MS) / stall;
      const neededMs = task.leftMs * slowdown;
      const stepMs = Math.min(restMs, neededMs, more < 1 ? restMs : more / bytesPerMs);
      task.leftMs = stepMs === neededMs ? 0 : task.leftMs - stepMs / slowdown;
      if (task.loadedBytes !== undefined) task.loadedBytes = Math.min(bytes, loaded + stepMs * bytesPerMs);
      restMs -= stepMs;
    }
    return { workMs: before - task.leftMs, tookMs: ms - restMs };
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
    for (let high = MAX_LATENCY; high > 1.001 * low;) {
      const middle = Math.sqrt(low * high);
      const misses = missRates.reduce((sum, rate) => sum + rate / stallOf(rate, middle), 0);
      if (misses > peak * loadAt(memory, middle)) low = middle;
      else high = middle;
    }
    return low;
  }
}

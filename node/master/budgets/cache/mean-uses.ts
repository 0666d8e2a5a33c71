/** The CPUs that each function version and each worker has used on each LLC domain, as a mean over about a minute. Pure. */
import type { FunctionUse } from '../../../../protocols/schema/budget.ts';
import { TICK_MS } from '../../../calls/routing/policy.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { keyOf } from '../../scheduler/capacity/offers.ts';

const MEMORY_MS = 60_000;
/** A younger version's use is spread over this time, so that its first call does not look like a steady load. */
const SHORTEST_MS = 10_000;
/** A version without work for this long takes no part in placement. */
export const FORGOTTEN_MS = 600_000;
/** A node with less than this share of a version's work does not count as one of its nodes. */
const MINOR_SHARE = 0.05;

/** The weight of a worker's report, which comes every five seconds. */
const WORKER_WEIGHT = 0.1;

export interface Use {
  readonly node: NodeId;
  readonly domain: number;
  readonly cpus: number;
}

export interface VersionUse {
  readonly sinceMs: number;
  /** The time of the last report, to which all sums refer. */
  atMs: number;
  /** The CPU time of a call, and the time to load a process. Null until a node has reported them. */
  times: { readonly cpuMs: number; readonly startMs: number } | null;
  readonly sums: Map<string, { readonly node: NodeId; readonly domain: number; cpuMs: number }>;
}

export class MeanUses {
  readonly #versions = new Map<string, VersionUse>();
  /** By block id. */
  readonly #workers = new Map<string, number>();

  get taskIds(): string[] {
    return [...this.#versions.keys()];
  }

  add(node: NodeId, { taskId, domain, cpus, cpuShare, callMs, startMs }: FunctionUse, nowMs: number): void {
    if (cpus === 0) return;
    const version = this.#versions.get(taskId) ?? {
      sinceMs: nowMs,
      atMs: nowMs,
      times: null,
      sums: new Map(),
    };
    this.#versions.set(taskId, version);
    for (const sum of version.sums.values()) sum.cpuMs *= Math.exp((version.atMs - nowMs) / MEMORY_MS);
    version.atMs = nowMs;
    if (callMs !== undefined && startMs !== undefined)
      version.times = { cpuMs: callMs * (cpuShare ?? 1), startMs };
    addTo(version, { node, domain }, cpus * TICK_MS);
  }

  addWorker(id: string, cpus: number): void {
    const mean = this.#workers.get(id) ?? cpus;
    this.#workers.set(id, mean + WORKER_WEIGHT * (cpus - mean));
  }

  ofWorker(id: string): number {
    return this.#workers.get(id) ?? 0;
  }

  expireWorkers(isKept: (id: string) => boolean): void {
    for (const id of this.#workers.keys()) if (!isKept(id)) this.#workers.delete(id);
  }

  version(taskId: string): Pick<VersionUse, 'sinceMs' | 'times'> | undefined {
    return this.#versions.get(taskId);
  }

  of(taskId: string, nowMs: number): Use[] {
    const version = this.#versions.get(taskId);
    if (version === undefined) return [];
    const spanMs = MEMORY_MS * -Math.expm1(-Math.max(SHORTEST_MS, nowMs - version.sinceMs) / MEMORY_MS);
    const scale = Math.exp((version.atMs - nowMs) / MEMORY_MS) / spanMs;
    const byNode = Map.groupBy(version.sums.values(), ({ node }) => node);
    const totalOf = (sums: Iterable<{ cpuMs: number }>): number =>
      [...sums].reduce((sum, { cpuMs }) => sum + cpuMs, 0);
    const least = MINOR_SHARE * totalOf(version.sums.values());
    return [...byNode.values()]
      .filter((sums) => totalOf(sums) >= least)
      .flatMap((sums) => sums.map(({ node, domain, cpuMs }) => ({ node, domain, cpus: scale * cpuMs })));
  }

  /** Counts a version's past work on one node for another, so that the next decision does not wait for reports. */
  move(taskId: string, from: NodeId, to: Pick<Use, 'node' | 'domain'>): void {
    const version = this.#versions.get(taskId);
    for (const [key, { node, cpuMs }] of [...(version?.sums ?? [])]) {
      if (version === undefined || node !== from) continue;
      version.sums.delete(key);
      addTo(version, to, cpuMs);
    }
  }

  expire(nowMs: number, isKept: (taskId: string) => boolean): void {
    for (const [taskId, { atMs }] of this.#versions)
      if (nowMs - atMs > FORGOTTEN_MS || !isKept(taskId)) this.#versions.delete(taskId);
  }
}

function addTo({ sums }: VersionUse, { node, domain }: Pick<Use, 'node' | 'domain'>, cpuMs: number): void {
  const key = keyOf({ node, domain });
  sums.set(key, { node, domain, cpuMs: cpuMs + (sums.get(key)?.cpuMs ?? 0) });
}

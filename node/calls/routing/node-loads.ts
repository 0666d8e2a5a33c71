/**
 * An entry node's estimate of every node's load: its work per CPU, and the use of its exclusive cache ways. Pure.
 *
 * The entry node knows its own work, and the work that it has sent to other nodes. It learns the rest of a node's work
 * from that node's results. A sent call counts at once, so a burst does not all go to the node that was last idle.
 */
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import type { HostedWork } from './hosted-work.ts';

/** Reported work counts half after this time, so that a node that was once busy is tried again. */
export const HALF_LIFE_MS = 500;

/** How much of one resource of a node is in use. */
class Demand {
  #capacity: number;
  /** That of the calls which this node has sent there, and which have no result yet. */
  #sent = 0;
  /** That from all other sources, as reported at `#atMs`. */
  #other = 0;
  #atMs = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Returns the share of the capacity that is in use, if `more` is added. */
  share(nowMs: number, more = 0): number {
    return (more + this.#sent + this.#other * 2 ** ((this.#atMs - nowMs) / HALF_LIFE_MS)) / this.#capacity;
  }

  addSent(change: number): void {
    this.#sent = Math.max(0, this.#sent + change);
  }

  observe(used: number, capacity: number, nowMs: number): void {
    this.#other = Math.max(0, used - this.#sent);
    this.#capacity = capacity;
    this.#atMs = nowMs;
  }
}

export class NodeLoads {
  readonly #self: NodeId;
  readonly #local: Pick<HostedWork, 'current' | 'mean' | 'cpus'>;
  readonly #nodes = new Map<NodeId, { readonly cpus: Demand; readonly ways: Demand }>();

  constructor(self: NodeId, local: Pick<HostedWork, 'current' | 'mean' | 'cpus'>) {
    this.#self = self;
    this.#local = local;
  }

  /** This node's mean load in the previous period. */
  get localMean(): number {
    return this.#local.mean / this.#local.cpus;
  }

  of(node: NodeId, nowMs: number): number {
    if (node === this.#self) return this.#local.current / this.#local.cpus;
    return this.#nodes.get(node)?.cpus.share(nowMs) ?? 0;
  }

  /** Whether a call that needs this many exclusive cache ways would find too few free. */
  lacksWays(node: NodeId, need: number, nowMs: number): boolean {
    // Reported ways only fade, so a rest of under one way must count as none.
    return need > 0 && (this.#nodes.get(node)?.ways.share(nowMs, need - 1) ?? 0) >= 1;
  }

  /** Adds the work and the ways of a call that is sent to the node. Negative values take back a call with a result. */
  addSent(node: NodeId, work: number, ways = 0): void {
    const demands = this.#demandsOf(node);
    demands.cpus.addSent(work);
    demands.ways.addSent(ways);
  }

  /** Records the load that came with a result. Take back that call first. */
  observe(node: NodeId, { work, cpus, ways }: Pick<HostLoad, 'work' | 'cpus' | 'ways'>, nowMs: number): void {
    const demands = this.#demandsOf(node);
    demands.cpus.observe(work, cpus, nowMs);
    if (ways !== undefined) demands.ways.observe(ways.used, ways.all, nowMs);
  }

  #demandsOf(node: NodeId): { readonly cpus: Demand; readonly ways: Demand } {
    let demands = this.#nodes.get(node);
    if (demands === undefined) {
      // Until a node reports its CPUs, it is assumed to be like this one.
      demands = { cpus: new Demand(this.#local.cpus), ways: new Demand(Number.POSITIVE_INFINITY) };
      this.#nodes.set(node, demands);
    }
    return demands;
  }
}

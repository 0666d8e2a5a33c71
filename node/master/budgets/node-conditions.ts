/** Which nodes with instances are unresponsive or leaving, as of the last review. Pure. */
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';
import type { Situation } from './scale-down.ts';

/** Idle instances are not limited by capacity, so this bound guards against a mistyped minimum number of instances. */
const IDLE_PER_CPU = 8;

export class NodeConditions {
  /** The largest minimum number of instances that is honoured for one function. */
  mostIdle = 0;
  /** The CPUs of each node that is neither unresponsive nor leaving. */
  readonly cpusByNode = new Map<NodeId, number>();
  /** Whether no node with instances is unresponsive or leaving. */
  isSettled = true;
  #silentSinceMs = new Map<NodeId, number>();
  #openSinceMs = new Map<NodeId, number>();
  #takesCalls = new Map<NodeId, boolean>();
  /** The removed members that may still have blocks. */
  #removed = new Set<NodeId>();
  #nowMs = 0;

  noteRemoved(node: NodeId): void {
    this.#removed.add(node);
  }

  /**
   * @param domains the offers of all responsive members
   * @param hosts the nodes that have blocks
   */
  update(domains: readonly DomainOffer[], hosts: readonly NodeId[], nowMs: number): void {
    this.#nowMs = nowMs;
    this.#takesCalls = new Map(
      domains.map(({ node, takesRuns, lowDisk }) => [node, lowDisk?.takesCalls ?? takesRuns !== false]),
    );
    this.mostIdle = IDLE_PER_CPU * domains.reduce((sum, { cpus }) => sum + cpus, 0);
    this.cpusByNode.clear();
    for (const { node, cpus } of domains)
      if (this.#takesCalls.get(node)) this.cpusByNode.set(node, (this.cpusByNode.get(node) ?? 0) + cpus);
    this.#openSinceMs = new Map(
      this.cpusByNode.keys().map((node) => [node, this.#openSinceMs.get(node) ?? nowMs]),
    );
    this.isSettled = hosts.every((node) => this.cpusByNode.has(node));
    const silent = hosts.filter((node) => !this.#takesCalls.has(node));
    this.#removed = this.#removed.intersection(new Set(silent));
    this.#silentSinceMs = new Map(silent.map((node) => [node, this.#silentSinceMs.get(node) ?? nowMs]));
  }

  /** How long the node has been neither unresponsive nor leaving. */
  openMs(node: NodeId): number {
    return this.#nowMs - (this.#openSinceMs.get(node) ?? this.#nowMs);
  }

  of(node: NodeId): Pick<Situation, 'silentMs' | 'mustLeave'> {
    return {
      silentMs: this.#nowMs - (this.#silentSinceMs.get(node) ?? this.#nowMs),
      mustLeave: this.#takesCalls.get(node) === false || this.#removed.has(node),
    };
  }
}

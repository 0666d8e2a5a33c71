/**
 * An entry node's estimate of every node's load: its work per CPU. Pure.
 *
 * The entry node knows its own work, and the work that it has sent to other nodes. It learns the rest of a node's work
 * from that node's results. A sent call counts at once, so a burst does not all go to the node that was last idle.
 */
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import type { HostedWork } from './hosted-work.ts';

/** Reported work counts half after this time, so that a node that was once busy is tried again. */
export const HALF_LIFE_MS = 500;

interface Remote {
  /** The work of the calls that this node has sent there, and that have no result yet. */
  sent: number;
  /** The work from all other sources, as reported at `atMs`. */
  other: number;
  atMs: number;
  cpus: number;
}

export class NodeLoads {
  readonly #self: NodeId;
  readonly #local: Pick<HostedWork, 'current' | 'mean' | 'cpus'>;
  readonly #remotes = new Map<NodeId, Remote>();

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
    const remote = this.#remotes.get(node);
    if (remote === undefined) return 0;
    return (remote.sent + remote.other * 2 ** ((remote.atMs - nowMs) / HALF_LIFE_MS)) / remote.cpus;
  }

  /** Adds the work of a call that is sent to the node. Negative work takes back a call that has a result. */
  addSent(node: NodeId, work: number): void {
    if (node === this.#self) return;
    const remote = this.#remoteOf(node);
    remote.sent = Math.max(0, remote.sent + work);
  }

  /** Records the load that came with a result. Take back the work of that call first. */
  observe(node: NodeId, { work, cpus }: Pick<HostLoad, 'work' | 'cpus'>, nowMs: number): void {
    if (node === this.#self) return;
    const remote = this.#remoteOf(node);
    remote.other = Math.max(0, work - remote.sent);
    remote.atMs = nowMs;
    remote.cpus = cpus;
  }

  #remoteOf(node: NodeId): Remote {
    let remote = this.#remotes.get(node);
    if (remote === undefined) {
      // Until a node reports its CPUs, which older releases never do, it is assumed to be like this one.
      remote = { sent: 0, other: 0, atMs: 0, cpus: this.#local.cpus };
      this.#remotes.set(node, remote);
    }
    return remote;
  }
}

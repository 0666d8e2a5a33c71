/** Memory and CPUs that are kept for runs which ask for them, beside their ways and the CPU that each has anyway. */
import type { Needs } from '../../../protocols/schema/fields.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../consensus/types.ts';
import { formatBytes } from '../../lib/format.ts';
import type { CapacityBoard } from '../../membership/capacity-board.ts';
import type { Placement } from '../../state/lent-ways.ts';
import { type DomainOffer, keyOf } from '../capacity/offers.ts';
import { Tally } from '../capacity/tally.ts';

/** Of a machine's memory; the rest is its system's and the node's own. */
const LENDABLE = 0.9;

type Asking = Pick<RunSpec, 'needs'>;

export interface ResourceReservationsDependencies {
  readonly board: Pick<CapacityBoard, 'get'>;
}

export class ResourceReservations {
  readonly #board: ResourceReservationsDependencies['board'];
  readonly #memoryBytes = new Tally<NodeId>();
  /** Beyond one for each run, by domain. */
  readonly #moreCpus = new Tally<string>();

  constructor({ board }: ResourceReservationsDependencies) {
    this.#board = board;
  }

  /** From now on a run has its place, or is about to. */
  hold({ id, needs }: Pick<RunSpec, 'id' | 'needs'>, placement: Omit<Placement, 'ways'>): void {
    if (needs === undefined) return;
    const { memoryBytes = 0, cpus = 1 } = needs;
    this.#memoryBytes.hold(id, placement.node, memoryBytes);
    this.#moreCpus.hold(id, keyOf(placement), cpus - 1);
  }

  release(runId: string): void {
    this.#memoryBytes.release(runId);
    this.#moreCpus.release(runId);
  }

  /** Whether the run finds there, beside ways, what it needs. */
  hasRoom({ needs }: Asking, offer: DomainOffer): boolean {
    if (needs === undefined && this.#moreCpus.isEmpty) return true;
    const { memoryBytes = 0, cpus = 1 } = needs ?? {};
    if (this.freeCpus(offer) < cpus) return false;
    return (
      memoryBytes === 0 || memoryBytes <= Math.min(this.freeBytes(offer.node), this.#mostBytes(offer.node))
    );
  }

  /** Whether it would if nobody else were there. */
  couldHold({ needs }: Asking, { node, cpus }: DomainOffer): boolean {
    if (needs === undefined) return true;
    return (needs.cpus ?? 1) <= cpus && (needs.memoryBytes ?? 0) <= this.#mostBytes(node);
  }

  freeCpus(offer: Pick<DomainOffer, 'node' | 'domain' | 'freeCpus'>): number {
    return Math.max(0, offer.freeCpus - this.#moreCpus.of(keyOf(offer)));
  }

  /** Of the memory that can be kept for runs. */
  freeBytes(node: NodeId): number {
    return Math.max(0, this.#lendableBytes(node) - this.#memoryBytes.of(node));
  }

  /** For one run. */
  #mostBytes(node: NodeId): number {
    const most = this.#board.get(node)?.notice.mostMemoryBytes ?? null;
    return Math.min(this.#lendableBytes(node), most ?? Number.POSITIVE_INFINITY);
  }

  #lendableBytes(node: NodeId): number {
    return Math.floor((this.#board.get(node)?.notice.memoryBytes ?? 0) * LENDABLE);
  }
}

/** As in "it needs …". */
export function formatNeeds({ cpus = 1, memoryBytes }: Needs = {}): string {
  const processors = cpus === 1 ? 'a CPU' : `${cpus} CPUs`;
  return memoryBytes === undefined ? processors : `${processors} and ${formatBytes(memoryBytes)} of memory`;
}

/** Checks linearizable reads: a node that has confirmed its leadership must have applied all earlier commits. */
import { Violation } from './checker.ts';
import type { SimNode } from './sim-node.ts';

export class Readers {
  /** For each pending read, the number of entries that were known to be committed when it began. */
  readonly #asked = new Map<SimNode, number>();

  ask(node: SimNode, committed: number): void {
    if (this.#asked.has(node) || !node.alive || node.head().role !== 'leader') return;
    this.#asked.set(node, committed);
    node.step({ type: 'confirm' });
  }

  stepped(node: SimNode): void {
    const committed = this.#asked.get(node);
    if (committed === undefined) return;
    if (node.head().role === 'leader' && !node.core.isConfirmed) return;
    this.#asked.delete(node);
    if (node.core.isConfirmed && node.applied < committed)
      throw new Violation('stale read', `${node.id} reads at ${node.applied}, ${committed} were committed`);
  }
}

/**
 * Nodes on which one run after the other takes much longer than it used to: they are hot, overrun by somebody else, or
 * their disk is dying. A program can make it look so, and therefore all that follows is that others are filled first.
 */

import type { Run } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Clock, Logger } from '../../lib/ports.ts';
import type { Tables } from '../../state/tables.ts';
import type { Score } from '../types.ts';
import { MUCH_LONGER, usualSeconds } from './expected-duration.ts';

/** So many in a row are no chance, and too few to have changed what is usual. */
const IN_A_ROW = 4;
/** Less is the noise of any busy machine. */
const LEAST_SECONDS = 0.1;
/** Then it is tried again, and one more slow run is enough. */
const SLOW_MS = 300_000;

export interface SlowNodesDependencies {
  readonly tables: Pick<Tables, 'runTimes'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

export class SlowNodes {
  readonly #deps: SlowNodesDependencies;
  /** Slow runs of a node since its last usual one. */
  readonly #streaks = new Map<NodeId, number>();
  readonly #untilMs = new Map<NodeId, number>();

  constructor(dependencies: SlowNodesDependencies) {
    this.#deps = dependencies;
  }

  get isEmpty(): boolean {
    return this.#untilMs.size === 0;
  }

  has(node: NodeId): boolean {
    return this.#untilMs.has(node);
  }

  /** That a run has succeeded on `node`. */
  ran({ spec, result }: Run, node: NodeId): void {
    const { tables, clock, logger } = this.#deps;
    if (spec.purpose !== 'run' || result === null) return;
    const alike = tables
      .runTimes(spec.taskId, { withGuessed: true })
      .filter(
        ({ inputSize, warm = false }) => inputSize === spec.inputSize && warm === (result.warm ?? false),
      );
    const [seconds, usual] = [result.executionTimeNs / 1e9, usualSeconds(spec, alike, [])];
    if (usual === null || seconds < LEAST_SECONDS) return;
    if (seconds < MUCH_LONGER * usual) {
      this.#streaks.delete(node);
      return;
    }
    const streak = (this.#streaks.get(node) ?? 0) + 1;
    this.#streaks.set(node, streak);
    if (streak < IN_A_ROW) return;
    if (!this.has(node)) logger.warn({ peer: node, run: spec.id, seconds, usual }, 'node has slowed down');
    this.#untilMs.set(node, clock.monotonicMs() + SLOW_MS);
  }

  /** To be called from time to time. */
  look(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [node, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(node);
  }
}

export const slowNodes: Score = {
  kind: 'exact',
  code: 'slow-node',
  text: 'had slowed down',
  create: ({ health }) =>
    health
      ? { prepare: () => (health.slow.isEmpty ? null : ({ node }) => Number(health.slow.has(node))) }
      : null,
};

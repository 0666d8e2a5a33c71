/**
 * Detects nodes on which consecutive runs take much longer than usual, for example because of overheating, outside
 * load or a failing disk. A program can fake slowness, so the only consequence is that other nodes are filled first.
 */

import type { Run } from '../../../../protocols/schema/run.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { Score } from '../types.ts';
import { MUCH_LONGER, usualSeconds } from './expected-duration.ts';

/**
 * A node is marked as slow after this many consecutive slow runs. That many are unlikely to be chance, yet too few to
 * have shifted the estimate of the usual run time.
 */
const SLOW_STREAK = 4;
/** Shorter runs are ignored, because noise dominates their time on a busy machine. */
const LEAST_SECONDS = 0.1;
/** How long a node stays marked as slow. After that, one more slow run marks it again. */
const SLOW_MS = 300_000;

export interface SlowNodesDependencies {
  readonly stateStore: Pick<StateStore, 'runTimes'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

export class SlowNodes {
  readonly #deps: SlowNodesDependencies;
  /** Each node's count of consecutive slow runs. */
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

  /** Records that a run succeeded on `node`. */
  ran({ spec, result }: Run, node: NodeId): void {
    const { stateStore, clock, logger } = this.#deps;
    if (spec.purpose !== 'run' || result === null) return;
    const alike = stateStore
      .runTimes(spec.taskId, { withGuessed: true })
      .filter(
        ({ inputSize, warm = false }) => inputSize === spec.inputSize && warm === (result.warm ?? false),
      );
    const seconds = result.executionTimeNs / 1e9;
    const usual = usualSeconds(spec, alike, []);
    if (usual === null || seconds < LEAST_SECONDS) return;
    if (seconds < MUCH_LONGER * usual) {
      this.#streaks.delete(node);
      return;
    }
    const streak = (this.#streaks.get(node) ?? 0) + 1;
    this.#streaks.set(node, streak);
    if (streak < SLOW_STREAK) return;
    if (!this.has(node)) logger.warn({ peer: node, run: spec.id, seconds, usual }, 'node has slowed down');
    this.#untilMs.set(node, clock.monotonicMs() + SLOW_MS);
  }

  /** Expires old marks. Call periodically. */
  expire(): void {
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

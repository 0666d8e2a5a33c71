/** Chooses the node for the next call of one function version. Pure. */
import type { NodeId } from '../../protocols/schema/fields.ts';
import type { Instance } from '../../protocols/schema/instance.ts';
import type { CallResult } from '../../protocols/schema/invocation.ts';
import { type Policy, takesCalls } from './policy.ts';

/** A slot gets calls for this much handler time in advance, so that a fast handler does not idle for a round trip. */
const PIPELINE_MS = 1;
const MAX_PIPELINE = 8;
const MAX_BACKOFF_MS = 250;
/** After this many refusals in a row (about 130 ms), the slots of a node no longer count as capacity. */
const UNUSABLE_AFTER = 7;

export interface Target {
  readonly node: NodeId;
  /** Simultaneous calls that its active instances accept. */
  slots: number;
  hasUnallocated: boolean;
  calls: number;
  refusals: number;
  retryAtMs: number;
}

export class Balancer {
  readonly #self: NodeId;
  /** This node comes first. */
  #targets: Target[] = [];
  #concurrency = 1;
  #meanDurationMs = PIPELINE_MS;

  constructor(self: NodeId) {
    this.#self = self;
  }

  update(instances: readonly Instance[], policy: Policy): void {
    const byNode = new Map(
      this.#targets.map((target) => [
        target.node,
        Object.assign(target, { slots: 0, hasUnallocated: false }),
      ]),
    );
    for (const instance of instances.filter((each) => takesCalls(each, policy))) {
      const { node } = instance.assignment;
      const target = byNode.get(node) ?? {
        node,
        slots: 0,
        hasUnallocated: false,
        calls: 0,
        refusals: 0,
        retryAtMs: 0,
      };
      byNode.set(node, target);
      if (instance.state === 'active') target.slots += policy.concurrency;
      else target.hasUnallocated = true;
    }
    this.#concurrency = policy.concurrency;
    this.#targets = [...byNode.values()]
      .filter(({ slots, hasUnallocated, calls }) => slots > 0 || hasUnallocated || calls > 0)
      .sort((a, b) => Number(b.node === this.#self) - Number(a.node === this.#self));
  }

  /** Slots that the master counts as capacity, but that this node cannot use. */
  get unusableSlots(): number {
    return this.#targets.reduce(
      (sum, { slots, refusals }) => sum + (refusals >= UNUSABLE_AFTER ? slots : 0),
      0,
    );
  }

  /** Reserves a slot: on this node if it has one, otherwise on the least busy node. Null: the call has to wait. */
  acquire(nowMs: number): Target | null {
    const depth = Math.max(1, Math.min(MAX_PIPELINE, Math.floor(PIPELINE_MS / this.#meanDurationMs)));
    let best: Target | null = null;
    let fallback: Target | null = null;
    let hasActive = false;
    for (const target of this.#targets) {
      if (target.retryAtMs > nowMs) continue;
      if (target.hasUnallocated) fallback ??= target;
      hasActive ||= target.slots > 0;
      if (target.calls >= target.slots * depth) continue;
      if (best === null || target.calls / target.slots < best.calls / best.slots) best = target;
      if (target.node === this.#self) break;
    }
    if (!hasActive && fallback !== null && fallback.calls < this.#concurrency * depth) best = fallback;
    if (best !== null) best.calls += 1;
    return best;
  }

  /** Frees the slot. After a refusal, the target is skipped until its `retryAtMs`. */
  release(target: Target, result: CallResult, nowMs: number): void {
    target.calls -= 1;
    if (result.type !== 'not-started') {
      target.refusals = 0;
      this.#meanDurationMs += (result.durationMs - this.#meanDurationMs) / 16;
    } else if (target.retryAtMs <= nowMs) {
      target.retryAtMs = nowMs + Math.min(MAX_BACKOFF_MS, 2 ** target.refusals);
      target.refusals += 1;
    }
  }
}

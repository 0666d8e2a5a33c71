/** Chooses the node for the next call of one function version. Pure. */
import type { NodeId } from '../../protocols/schema/fields.ts';
import { type Instance, isGuarantee, processesOf } from '../../protocols/schema/instance.ts';
import type { CallResult } from '../../protocols/schema/invocation.ts';
import { takesCalls } from '../worker/functions/budget.ts';
import type { Policy } from './policy.ts';

/**
 * Each call slot is sent enough calls in advance to keep the handler busy for this long. A fast handler therefore does
 * not idle during a network round trip.
 */
const PIPELINE_MS = 1;
const MAX_PIPELINE = 8;
const MAX_BACKOFF_MS = 250;
/** After this many refusals in a row (about 130 ms), a node's call slots no longer count as capacity. */
const UNUSABLE_AFTER = 7;

export interface Target {
  readonly node: NodeId;
  /** The number of simultaneous calls that the node's process budget for the function allows. */
  slots: number;
  /**
   * The number of simultaneous calls that the node last reported it can usefully take. This is a preference and not a
   * limit: a handler may start to wait for nested calls without a new report, and those calls must still reach the
   * node.
   */
  capacity: number;
  /**
   * Whether the node has a process without a CPU reservation. Such a process serves calls only while no node has call
   * slots.
   */
  hasUnreserved: boolean;
  /**
   * The number of cache ways that are charged to the tenant for each call on the node. It is 0 if the ways are charged
   * through an instance record instead.
   */
  chargedWays: number;
  calls: number;
  refusals: number;
  retryAtMs: number;
}

export class Balancer {
  readonly #self: NodeId;
  /** The nodes that can take calls, with the local node first. */
  #targets: Target[] = [];
  #concurrency = 1;
  #meanDurationMs = PIPELINE_MS;

  constructor(self: NodeId) {
    this.#self = self;
  }

  update(records: readonly Instance[], policy: Policy): void {
    const known = new Map(this.#targets.map((target) => [target.node, target]));
    const byNode = Map.groupBy(records, ({ assignment }) => assignment.node);
    this.#concurrency = policy.concurrency;
    this.#targets = [...new Set([...known.keys(), ...byNode.keys()])]
      .map((node) => {
        const own = byNode.get(node) ?? [];
        const blocks = own.filter((each) => !isGuarantee(each) && each.state !== 'draining');
        const processes = blocks.reduce(
          (sum, each) => sum + (takesCalls(each, policy) ? processesOf(each) : 0),
          0,
        );
        const ways = own.some(({ isAllocated }) => isAllocated) ? 0 : (own.at(-1)?.assignment.ways ?? 0);
        const fresh = { node, capacity: Number.POSITIVE_INFINITY, calls: 0, refusals: 0, retryAtMs: 0 };
        return Object.assign(known.get(node) ?? fresh, {
          slots: processes * policy.concurrency,
          hasUnreserved: !policy.isLimited && blocks.length > 0,
          chargedWays: ways / policy.concurrency,
        });
      })
      .filter(({ slots, hasUnreserved, calls }) => slots > 0 || hasUnreserved || calls > 0)
      .sort((a, b) => Number(b.node === this.#self) - Number(a.node === this.#self));
  }

  /** The number of call slots that the master counts as capacity, but that this router cannot use. */
  get unusableSlots(): number {
    return this.#targets.reduce(
      (sum, { slots, refusals }) => sum + (refusals >= UNUSABLE_AFTER ? slots : 0),
      0,
    );
  }

  /** The number of cache ways that are charged to the tenant for each call on this node. */
  get localChargedWays(): number {
    return this.#targets.find(({ node }) => node === this.#self)?.chargedWays ?? 0;
  }

  /**
   * Reserves a call slot on the local node if that node has capacity, or else on the least busy node. Returns null if
   * the call has to wait.
   */
  acquire(nowMs: number): Target | null {
    const depth = Math.max(1, Math.min(MAX_PIPELINE, Math.floor(PIPELINE_MS / this.#meanDurationMs)));
    let best: Target | null = null;
    let fallback: Target | null = null;
    let hasSlots = false;
    for (const target of this.#targets) {
      if (target.retryAtMs > nowMs) continue;
      if (target.hasUnreserved) fallback ??= target;
      hasSlots ||= target.slots > 0;
      if (target.calls >= target.slots * depth) continue;
      if (best === null || loadOf(target) < loadOf(best)) best = target;
      if (target.node === this.#self && loadOf(target) < depth) break;
    }
    if (!hasSlots && fallback !== null && fallback.calls < this.#concurrency * depth) best = fallback;
    if (best !== null) best.calls += 1;
    return best;
  }

  /** Frees the slot. After a refusal, the target is skipped until its `retryAtMs`. */
  release(target: Target, result: CallResult, nowMs: number): void {
    target.calls -= 1;
    target.capacity = result.capacity ?? target.capacity;
    if (result.type !== 'not-started') {
      target.refusals = 0;
      this.#meanDurationMs += (result.durationMs - this.#meanDurationMs) / 16;
    } else if (target.retryAtMs <= nowMs) {
      // After a refusal, even a healthy node is skipped for a moment, so that the call tries another node.
      target.retryAtMs = nowMs + Math.min(MAX_BACKOFF_MS, 2 ** target.refusals);
      if (result.waitedFor === undefined) target.refusals += 1;
    }
  }
}

/** The number of calls that the node can work on at once. */
export const usefulSlots = ({ slots, capacity }: Target): number => Math.max(1, Math.min(slots, capacity));

const loadOf = (target: Target): number => target.calls / usefulSlots(target);

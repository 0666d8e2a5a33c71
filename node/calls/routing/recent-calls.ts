/**
 * What an entry node has learned from the results of one function version: its typical call, and the nodes on which it
 * is warm. This outlives the function's route, so that a rare call returns to a warm process. Pure.
 */
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { TypicalCall } from './call-delay.ts';

/** The duration that is assumed until a call has finished. */
const UNKNOWN_MS = 50;
const AVERAGED_CALLS = 8;

export class RecentCalls implements TypicalCall {
  durationMs = UNKNOWN_MS;
  cpuShare = 1;
  /** The exclusive cache ways that one busy process needs on each node. */
  readonly ways = new Map<NodeId, number>();
  #calls = 0;
  readonly #warm = new Map<NodeId, { readonly slots: number; readonly untilMs: number }>();

  addDuration(durationMs: number): void {
    this.#calls = Math.min(AVERAGED_CALLS, this.#calls + 1);
    this.durationMs += (durationMs - this.durationMs) / this.#calls;
  }

  /** Records how many simultaneous calls from this entry node find a loaded process on the node. */
  setWarm(node: NodeId, slots: number, untilMs: number): void {
    this.#warm.set(node, { slots, untilMs });
  }

  /** Returns undefined if the node has served no call, or if its processes have probably expired since. */
  warmSlots(node: NodeId, nowMs: number): number | undefined {
    const warm = this.#warm.get(node);
    return warm !== undefined && nowMs <= warm.untilMs ? warm.slots : undefined;
  }
}

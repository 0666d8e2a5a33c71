/**
 * Cache classes for direct calls. A class belongs to a function, not to a call or a process. A process enters its
 * class once, and a change of allocation only rewrites the class's mask.
 */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import type { Slowdowns } from '../allocation/spare.ts';
import type { BestEffortRequest } from '../partitions/types.ts';

export interface ClassRequest {
  readonly taskId: string;
  readonly domain: number;
  /**
   * The predicted slowdown curve of a typical call. Null if there is no prediction, or if the function gains nothing
   * from cache.
   */
  readonly curve: (BestEffortRequest & { readonly slowdowns: Slowdowns }) | null;
  /**
   * The exclusive cache ways that the master has allocated, and the id of their instance record. Null for a
   * best-effort function.
   */
  readonly guarantee: { readonly id: string; readonly ways: number } | null;
}

export interface CallSpan {
  /** Ends the call, and returns the smallest cache allocation that the call had. Call this only once. */
  end(): CallCache;
}

/** One function version on one LLC domain. No method rejects. */
export interface ClassMember {
  /**
   * Moves all threads of a process into the class. Children forked later inherit the class. Idempotent. This field is
   * null on a node that never enforces cache allocations, where a starting process need not wait to be moved.
   */
  readonly enter: ((pid: number) => Promise<void>) | null;
  /** Forgets a process that has ended, or that a durable run is about to move into its own partition. */
  leave(pid: number): void;
  /** The cache allocation that a call would get now. */
  readonly cache: CallCache;
  /**
   * Starts tracking a call. This is on the path of every call, so the method returns a promise only if a mask must be
   * written first.
   */
  beginCall(): CallSpan | Promise<CallSpan>;
  /** Applies a new slowdown prediction or cache guarantee. The function's LLC domain never changes. */
  update(request: ClassRequest): Promise<void>;
  /** Releases the function's cache ways. Call this after its processes have ended or left the class. Idempotent. */
  close(): Promise<void>;
}

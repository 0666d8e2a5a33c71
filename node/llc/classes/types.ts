/**
 * Cache classes for direct calls. A class belongs to a function, not to a call or a process: a process enters it once,
 * and a change of allocation rewrites a mask.
 */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import type { Slowdowns } from '../allocation/spare.ts';
import type { BestEffortRequest } from '../partitions/types.ts';

export interface ClassRequest {
  readonly taskId: string;
  readonly domain: number;
  /** The prediction for a typical call. Null without a curve, or if the function gains nothing from cache. */
  readonly curve: (BestEffortRequest & { readonly slowdowns: Slowdowns }) | null;
  /** Exclusive ways that the master has allocated, and the id of their record. Null for best effort. */
  readonly guarantee: { readonly id: string; readonly ways: number } | null;
}

export interface CallSpan {
  /** Call it once. Returns the least that the call had. */
  end(): CallCache;
}

/** One function version on one LLC domain. No method rejects. */
export interface ClassMember {
  /**
   * Moves all threads of a process into the class. Its later children follow. Idempotent. Null on a node that never
   * enforces anything, so that a start need not pause.
   */
  readonly enter: ((pid: number) => Promise<void>) | null;
  /** Forgets a process that has ended, or that a durable run is about to move into its own partition. */
  leave(pid: number): void;
  /** What a call would get now. */
  readonly cache: CallCache;
  /** Returns a promise only if a mask must be written before the call starts. This is on the path of every call. */
  beginCall(): CallSpan | Promise<CallSpan>;
  /** Applies a new prediction or guarantee. The domain never changes. */
  update(request: ClassRequest): Promise<void>;
  /** Returns its ways. Call it after its processes have ended or left. Idempotent. */
  close(): Promise<void>;
}

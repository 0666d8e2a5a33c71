/**
 * One function version in its cache class: its processes, its calls in progress, and the cache that those calls get.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CallCache, CallEnforcement } from '../../../protocols/schema/invocation.ts';
import type { HeldLease } from '../partitions/held-lease.ts';
import type { ClassGroup } from './class-groups.ts';
import { classOf, IDLE_MS } from './plan.ts';
import type { CallSpan, ClassMember, ClassRequest } from './types.ts';

/**
 * The resctrl group that contains a function's processes: the partition of its guaranteed cache ways, the group of a
 * cache class, or the root group (null).
 */
export type Home = HeldLease | ClassGroup | null;

/** The operations that a `Member` needs from the owner of the cache classes. No method rejects. */
export interface MemberHost {
  enter(member: Member, pid: number): Promise<void>;
  /**
   * Applies the function's current cache request, or removes the function from its cache class if `member` has been
   * closed.
   */
  apply(member: Member): Promise<void>;
  /**
   * Marks an idle function as active. Returns a promise if masks must be written before the function's call starts.
   */
  wake(member: Member): Promise<void> | null;
  /** Resolves when `work` has finished or the maximum delay of a call has passed, whichever is first. */
  bounded(work: Promise<void>): Promise<void>;
}

const STRENGTH: Readonly<Record<CallEnforcement, number>> = {
  unenforced: 0,
  emulated: 1,
  shared: 2,
  enforced: 3,
};

/**
 * Returns the worse of two cache allocations: the smaller number of ways, and the weaker isolation. The result is
 * guaranteed only if both allocations are guaranteed.
 */
export function least(a: CallCache, b: CallCache): CallCache {
  const fewer = b.ways < a.ways ? b : a;
  const { enforcement } = STRENGTH[b.enforcement] < STRENGTH[a.enforcement] ? b : a;
  const other = fewer === a ? b : a;
  return { ...fewer, enforcement, class: fewer.class === 'guaranteed' ? other.class : fewer.class };
}

export class Member implements ClassMember {
  request: ClassRequest;
  readonly pids = new Set<number>();
  /**
   * The lease of the function's guaranteed cache ways. Null if the function has no guarantee, or while the ways are
   * unavailable.
   */
  lease: HeldLease | null = null;
  home: Home = null;
  /**
   * During a change of cache class, the previous resctrl group, which still contains some of the function's threads.
   */
  leaving: { readonly home: Home } | null = null;
  /** Whether some of the function's threads may be outside the resctrl group that they belong in (`home`). */
  hasStrays = false;
  /**
   * Whether a process entered or left the class since the last verification. The children of that process may not have
   * been moved yet.
   */
  isInTransit = false;
  /** Whether the function has been called within the last `IDLE_MS`. */
  isActive = false;
  isClosed = false;
  readonly #host: MemberHost;
  readonly #calls = new Set<{ cache: CallCache }>();
  #cache: CallCache;
  #pending: Promise<void> | null = null;
  /**
   * When the function was first seen idle, or null if it was called since `age` last ran. Only `age` sets the time, so
   * that a call need not read the clock.
   */
  #idleSinceMs: number | null = null;

  constructor(request: ClassRequest, cache: CallCache, host: MemberHost) {
    this.request = request;
    this.#cache = cache;
    this.#host = host;
  }

  get cache(): CallCache {
    return this.#cache;
  }

  readonly enter = (pid: number): Promise<void> => this.#host.enter(this, pid);

  leave(pid: number): void {
    if (this.pids.delete(pid)) this.isInTransit = true;
  }

  beginCall(): CallSpan | Promise<CallSpan> {
    this.#idleSinceMs = null;
    if (!this.isActive && !this.isClosed) this.delayCalls(this.#host.wake(this));
    return this.#pending === null ? this.#open() : this.#pending.then(() => this.#open());
  }

  update(request: ClassRequest): Promise<void> {
    const { guarantee, curve } = this.request;
    this.request = request;
    // If the cache class and the guarantee are unchanged, a new slowdown curve takes effect only in the next
    // maintenance round.
    const isSame =
      classOf(curve) === classOf(request.curve) && isDeepStrictEqual(guarantee, request.guarantee);
    return isSame ? Promise.resolve() : this.#host.apply(this);
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.#host.apply(this);
  }

  /** Makes calls wait for `work`. */
  delayCalls(work: Promise<void> | null): void {
    if (work === null) return;
    const pending = this.#host.bounded(work).then(() => {
      if (this.#pending === pending) this.#pending = null;
    });
    this.#pending = pending;
  }

  /** Sets the cache allocation that calls get from now on. */
  show(cache: CallCache): void {
    const now = this.#cache;
    if (now.class === cache.class && now.mask === cache.mask && now.enforcement === cache.enforcement) return;
    this.#cache = cache;
    this.lower(cache);
  }

  /** Records that the calls in progress had no more than the allocation `cache` for part of their duration. */
  lower(cache: CallCache): void {
    for (const call of this.#calls) call.cache = least(call.cache, cache);
  }

  /** Marks the member as idle after `IDLE_MS` without a call. Call this once per maintenance round. */
  age(nowMs: number): void {
    if (this.#calls.size > 0 || this.#pending !== null) return;
    this.#idleSinceMs ??= nowMs;
    if (nowMs - this.#idleSinceMs >= IDLE_MS) this.isActive = false;
  }

  #open(): CallSpan {
    const call = {
      cache: this.#cache,
      end: (): CallCache => {
        this.#calls.delete(call);
        return call.cache;
      },
    };
    this.#calls.add(call);
    return call;
  }
}

/**
 * One function version in its cache class: its processes, its calls in progress, and the cache that those calls get.
 */
import type { CallCache, CallEnforcement, FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { Claim } from './claim.ts';
import type { ClassGroup } from './class-groups.ts';
import { guaranteeKey, IDLE_MS } from './plan.ts';
import type { CallSpan, ClassMember, ClassRequest, GuaranteeRoom, Occupant } from './types.ts';

/** The resctrl group that contains a function's processes: that of a cache class, or the root group (null). */
export type Home = ClassGroup | null;

/** The operations that a `ClassMembership` needs from the owner of the cache classes. No method rejects. */
export interface MemberHost {
  enter(member: ClassMembership, pid: number): Promise<void>;
  /**
   * Applies the function's current cache request, or removes the function from its cache class if `member` has been
   * closed.
   */
  apply(member: ClassMembership): Promise<void>;
  /**
   * Marks an idle function as active. Returns a promise if masks must be written before the function's call starts.
   */
  wake(member: ClassMembership): Promise<void> | null;
  /** Adds a guaranteed call to its class's claim. `written` is the mask write that the call must wait for. */
  claim(
    member: ClassMembership,
    occupant: Occupant,
  ): { readonly claim: Claim; readonly written: Promise<void> | null };
  trim(member: ClassMembership): void;
  /** Updates the calls of the function's class, after a guaranteed call has started. */
  onStart(member: ClassMembership): void;
  /** How many other processes have a call in the function's guaranteed class, if the function has one. */
  sharersOf(member: ClassMembership): number;
  cacheOf(member: ClassMembership): CallCache;
  roomOf(member: ClassMembership): GuaranteeRoom | null;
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

export const isSameCache = (a: FinishedCache, b: FinishedCache): boolean =>
  a.class === b.class &&
  a.ways === b.ways &&
  a.mask === b.mask &&
  a.enforcement === b.enforcement &&
  a.sharers === b.sharers;

/** Only a guaranteed call reports its sharers. */
export const withSharers = (cache: CallCache, sharers: number): FinishedCache =>
  cache.class === 'guaranteed' && sharers > 0 ? { ...cache, sharers } : cache;

/** The allocation of a call whose need does not count in its class, and which therefore has no guarantee. */
export const unclaimed = (cache: CallCache): CallCache =>
  cache.class === 'guaranteed' ? least(cache, { ...cache, class: 'shared', enforcement: 'shared' }) : cache;

export class ClassMembership implements ClassMember {
  request: ClassRequest;
  readonly pids = new Set<number>();
  /** The processes among `pids` that wait for the resctrl lock to be moved. They have no calls yet. */
  readonly entering = new Set<number>();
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
  readonly #calls = new Set<{ cache: CallCache; sharers: number }>();
  readonly #watchers = new Set<() => void>();
  /** The cache allocation of an active best-effort function, which changes only with the masks. */
  #cache: CallCache | null = null;
  #pending: Promise<void> | null = null;
  /**
   * When the function was first seen idle, or null if it was called since `age` last ran. Only `age` sets the time, so
   * that a call need not read the clock.
   */
  #idleSinceMs: number | null = null;

  constructor(request: ClassRequest, host: MemberHost) {
    this.request = request;
    this.#host = host;
  }

  get cache(): CallCache {
    if (!this.isActive || this.request.guarantee !== null) return this.#host.cacheOf(this);
    this.#cache ??= this.#host.cacheOf(this);
    return this.#cache;
  }

  get hasCalls(): boolean {
    return this.#calls.size > 0;
  }

  get current(): FinishedCache {
    const { cache } = this;
    return this.request.guarantee === null
      ? unclaimed(cache)
      : withSharers(cache, this.#host.sharersOf(this));
  }

  watch(listener: () => void): Cancel {
    this.#watchers.add(listener);
    return () => void this.#watchers.delete(listener);
  }

  get room(): GuaranteeRoom | null {
    return this.#host.roomOf(this);
  }

  readonly enter = (pid: number): Promise<void> => this.#host.enter(this, pid);

  leave(pid: number): void {
    if (this.pids.delete(pid)) this.isInTransit = true;
  }

  beginCall(occupant?: Occupant): CallSpan | Promise<CallSpan> {
    this.#idleSinceMs = null;
    if (!this.isActive && !this.isClosed) this.delayCalls(this.#host.wake(this));
    if (this.request.guarantee !== null)
      return this.#beginGuaranteed(occupant ?? { mostWays: Number.POSITIVE_INFINITY });
    return this.#pending === null ? this.#open() : this.#pending.then(() => this.#open());
  }

  trim(): void {
    this.#host.trim(this);
  }

  update(request: ClassRequest): Promise<void> {
    const before = this.request;
    this.request = request;
    // Within one class, a new need applies from the next call.
    if (guaranteeKey(before) === guaranteeKey(request)) return Promise.resolve();
    // The calls in progress have claimed no ways in the new class.
    for (const call of this.#calls) call.cache = unclaimed(call.cache);
    return this.#host.apply(this);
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

  /**
   * Reads the function's cache allocation again, and records it for the calls in progress.
   * @param sharers how many other processes have a call in the function's guaranteed class
   */
  refresh(sharers = 0): void {
    this.#cache = null;
    if (this.#calls.size + this.#watchers.size === 0) return;
    const { cache } = this;
    for (const call of this.#calls) {
      if (
        call.cache.mask !== cache.mask ||
        call.cache.class !== cache.class ||
        call.cache.enforcement !== cache.enforcement
      )
        call.cache = least(call.cache, cache);
      call.sharers = Math.max(call.sharers, sharers);
    }
    for (const watcher of this.#watchers) watcher();
  }

  /** Marks the member as idle after `IDLE_MS` without a call. Call this once per maintenance round. */
  age(nowMs: number): void {
    if (this.#calls.size > 0 || this.#pending !== null) return;
    this.#idleSinceMs ??= nowMs;
    if (nowMs - this.#idleSinceMs >= IDLE_MS) this.isActive = false;
  }

  #beginGuaranteed(occupant: Occupant): CallSpan | Promise<CallSpan> {
    const { claim, written } = this.#host.claim(this, occupant);
    const open = (): CallSpan => {
      claim.start(occupant);
      const span = this.#open(() => claim.end(occupant));
      this.#host.onStart(this);
      return span;
    };
    if (written === null && this.#pending === null) return open();
    return Promise.all([this.#pending, written && this.#host.bounded(written)]).then(open);
  }

  /** @param onEnd present for a guaranteed call */
  #open(onEnd?: () => void): CallSpan {
    const { cache } = this;
    const call = {
      cache: onEnd === undefined ? unclaimed(cache) : cache,
      sharers: 0,
      end: (): FinishedCache => {
        this.#calls.delete(call);
        onEnd?.();
        return withSharers(call.cache, call.sharers);
      },
    };
    this.#calls.add(call);
    return call;
  }
}

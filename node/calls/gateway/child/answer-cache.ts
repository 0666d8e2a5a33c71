/**
 * A gateway's copy of the daemon's answers. The daemon pushes an invalidation whenever the cluster state changes, and
 * a short lease proves that none is still unread. Its pings renew the lease, so no call waits for one.
 * If the daemon grants none, every question goes to the daemon.
 */
import type { Clock } from '../../../base/lib/ports.ts';
import { NO_TENANT, TenantLru } from '../../../base/lib/tenant-shares.ts';

export const MAX_ANSWERS = 4096;

/** The gateway asks for a lease once this share of the last one has passed, by when a ping is overdue. */
const RENEWAL_SHARE = 0.9;

interface Entry {
  readonly value: Promise<unknown>;
  untilMs: number;
}

interface Dependencies {
  /** Resolves with the lease's `validMs`. */
  readonly askLease: () => Promise<number>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class AnswerCache {
  readonly #deps: Dependencies;
  #entries = new TenantLru<string, Entry>(MAX_ANSWERS);
  #lease = { renewAtMs: Number.NEGATIVE_INFINITY, untilMs: Number.NEGATIVE_INFINITY };
  #renewal: Promise<void> | null = null;
  #invalidations = 0;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Returns a promise if the lease has lapsed. The lease starts when it is requested, so a slow reply does not extend it. */
  confirm(): Promise<void> | undefined {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs < this.#lease.renewAtMs) return undefined;
    const invalidations = this.#invalidations;
    this.#renewal ??= this.#deps
      .askLease()
      .catch(() => 0)
      .then((validMs) => {
        this.#renewal = null;
        if (invalidations === this.#invalidations) this.renew(nowMs, validMs);
      });
    return nowMs < this.#lease.untilMs ? undefined : this.#renewal;
  }

  renew(fromMs: number, validMs: number): void {
    this.#lease = { renewAtMs: fromMs + RENEWAL_SHARE * validMs, untilMs: fromMs + validMs };
  }

  /**
   * Returns the cached answer, or asks. Call `confirm` first, or the question may go to the daemon needlessly.
   * Simultaneous callers share one question.
   * @param validMsOf for how long an answer may be reused; 0 for a refusal
   * @param ownerOf the tenant whose share of the cache holds an answer
   */
  get<Value>(
    key: string,
    ask: () => Promise<Value>,
    validMsOf: (value: Value) => number,
    ownerOf: (value: Value) => string,
  ): Promise<Value> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs >= this.#lease.untilMs) return ask();
    const known = this.#entries.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.value as Promise<Value>;
    const value = ask();
    const entry: Entry = { value, untilMs: Number.POSITIVE_INFINITY };
    this.#entries.set(NO_TENANT, key, entry);
    const keepFor = (validMs: number, owner: string): void => {
      if (this.#entries.peek(key) !== entry) return;
      entry.untilMs = nowMs + validMs;
      if (validMs > 0) this.#entries.set(owner, key, entry);
      else this.#entries.delete(key);
    };
    value.then(
      (answer) => keepFor(validMsOf(answer), ownerOf(answer)),
      () => keepFor(0, NO_TENANT),
    );
    return value;
  }

  /** Also forgets the questions in flight, because their answers may be from before the change. */
  invalidate(): void {
    // The lease carries state too.
    this.#invalidations += 1;
    this.#lease.untilMs = Number.NEGATIVE_INFINITY;
    this.#lease.renewAtMs = Number.NEGATIVE_INFINITY;
    this.#entries = new TenantLru(MAX_ANSWERS);
  }
}

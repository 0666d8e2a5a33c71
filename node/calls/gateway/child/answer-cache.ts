/**
 * A gateway's copy of the daemon's answers. The daemon pushes an invalidation whenever the cluster state changes, and
 * a short lease proves that none is still unread. Without a lease, every question goes to the daemon.
 */
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Lease } from '../messages.ts';

const MAX_ANSWERS = 4096;
/** Bounds the age of answers that do not come from the cluster state. */
export const MAX_AGE_MS = 30_000;

interface Entry {
  readonly value: Promise<unknown>;
  untilMs: number;
}

interface Dependencies {
  readonly askLease: () => Promise<Lease>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class AnswerCache {
  readonly #deps: Dependencies;
  readonly #entries = new LRUCache<string, Entry>({ max: MAX_ANSWERS });
  #lease = { untilMs: Number.NEGATIVE_INFINITY, featureLevel: 0 };
  #isRenewing = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** The cluster's feature level, or null without a lease. */
  get featureLevel(): number | null {
    return this.#deps.clock.monotonicMs() < this.#lease.untilMs ? this.#lease.featureLevel : null;
  }

  /** Call this several times per lease. The lease starts when it is requested, so a slow reply does not extend it. */
  async renew(): Promise<void> {
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    const askedAtMs = this.#deps.clock.monotonicMs();
    const lease = await this.#deps.askLease().catch(() => null);
    this.#isRenewing = false;
    if (lease !== null)
      this.#lease = { untilMs: askedAtMs + lease.validMs, featureLevel: lease.featureLevel };
  }

  /**
   * Returns the cached answer, or asks. Simultaneous callers share one question.
   * @param validMsOf for how long an answer may be reused; 0 for a refusal
   */
  get<Value>(key: string, ask: () => Promise<Value>, validMsOf: (value: Value) => number): Promise<Value> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs >= this.#lease.untilMs) return ask();
    const known = this.#entries.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.value as Promise<Value>;
    const value = ask();
    const entry: Entry = { value, untilMs: nowMs + MAX_AGE_MS };
    this.#entries.set(key, entry);
    const keepFor = (validMs: number): void => {
      entry.untilMs = Math.min(entry.untilMs, nowMs + validMs);
      if (validMs <= 0 && this.#entries.peek(key) === entry) this.#entries.delete(key);
    };
    value.then(
      (answer) => keepFor(validMsOf(answer)),
      () => keepFor(0),
    );
    return value;
  }

  /** Also forgets the questions in flight, because their answers may be from before the change. */
  invalidate(): void {
    this.#entries.clear();
  }
}

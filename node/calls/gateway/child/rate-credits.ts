/** A gateway's part of the node's rate limits: blocks of requests that the daemon has counted in advance. */
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../../base/lib/ports.ts';
import { type Credits, INVOCATION_FACTOR, type RateCounter, rateLimited } from '../../http/rate-limits.ts';

const MAX_CALLERS = 5_000;
/** The first block covers a page with its assets. The daemon may grant fewer. */
const BLOCK = { first: 16, largest: 1024 };
/** The daemon's window ends later than its credits, by the time that their query took. */
const QUERY_MS = 1000;

interface Account {
  credits: number;
  /** When the rate limit's window ends, and with it the credits. */
  untilMs: number;
  /** The next query asks for twice as many credits as were last granted, unless some expired unused. */
  block: number;
  /** The window's limit, once the daemon has no credits left in it. */
  exhaustedAt: number | null;
  renewal: Promise<void> | null;
}

interface Dependencies {
  readonly reserve: (counter: RateCounter, wanted: number) => Promise<Credits>;
  /** Whether the node has no other gateway, which could have used up a window. */
  readonly isAlone?: () => boolean;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class RateCredits {
  readonly #deps: Dependencies;
  readonly #accounts = new LRUCache<string, Account>({ max: MAX_CALLERS });

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Spends one credit. Returns a promise only if the daemon must decide. @throws ApiError RATE_LIMITED */
  count(counter: RateCounter): Promise<void> | void {
    let account = this.#accounts.get(counter.key);
    if (account === undefined) {
      account = { credits: 0, untilMs: Number.NEGATIVE_INFINITY, block: 0, exhaustedAt: null, renewal: null };
      this.#accounts.set(counter.key, account);
    }
    const nowMs = this.#deps.clock.monotonicMs();
    if (spend(account, nowMs)) return;
    const hasRoom = account.credits > 0 || nowMs >= account.untilMs + QUERY_MS;
    const isFirst = hasRoom && account.renewal === null && counter.factor === INVOCATION_FACTOR;
    const counted = this.#renewAndSpend(account, counter, nowMs);
    // The first call of a window is within any limit, so it is counted while it runs.
    return isFirst && this.#deps.isAlone?.() ? void counted.catch(() => undefined) : counted;
  }

  /** A request that was already waiting may use the credits even if the reply is late. */
  async #renewAndSpend(account: Account, counter: RateCounter, arrivedAtMs: number): Promise<void> {
    do {
      account.renewal ??= this.#renew(account, counter);
      await account.renewal;
    } while (!spend(account, arrivedAtMs));
  }

  async #renew(account: Account, counter: RateCounter): Promise<void> {
    const askedAtMs = this.#deps.clock.monotonicMs();
    const block = askedAtMs < account.untilMs ? 2 * account.block : account.block - account.credits;
    const wanted = Math.max(BLOCK.first, Math.min(BLOCK.largest, block));
    try {
      const { count, leftMs, max } = await this.#deps.reserve(counter, wanted);
      const exhaustedAt = count === 0 ? max : null;
      Object.assign(account, { credits: count, block: count, untilMs: askedAtMs + leftMs, exhaustedAt });
    } finally {
      account.renewal = null;
    }
  }
}

/** Returns false if the daemon must be asked. @throws ApiError RATE_LIMITED */
function spend(account: Account, atMs: number): boolean {
  if (atMs >= account.untilMs) return false;
  if (account.exhaustedAt !== null)
    throw rateLimited({ max: account.exhaustedAt, leftMs: account.untilMs - atMs });
  if (account.credits === 0) return false;
  account.credits -= 1;
  return true;
}

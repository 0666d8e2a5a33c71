/**
 * A gateway's copy of the token state: which credentials may call functions, and how many calls the rate limit still
 * allows for each.
 */
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../lib/ports.ts';
import type { Ask, Credentials } from '../messages.ts';

const MAX_CREDENTIALS = 1024;
const MAX_CREDITS = 1024;

interface Entry {
  tenant: string;
  validUntilMs: number;
  credits: number;
  creditsUntilMs: number;
  /**
   * The number of rate limit credits that the daemon last granted. The next query asks for twice as many, unless some
   * credits expired unused.
   */
  block: number;
  /** The query in flight. Resolves with false if the daemon refuses the credentials. */
  renewal: Promise<boolean> | null;
}

const keyOf = ({ authorization, tenantHeader }: Credentials): string =>
  tenantHeader === undefined ? authorization : `${authorization}\n${tenantHeader}`;

export class Grants {
  readonly #ask: Ask;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #entries = new LRUCache<string, Entry>({ max: MAX_CREDENTIALS });
  #invalidations = 0;

  constructor({ ask, clock }: { readonly ask: Ask; readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#ask = ask;
    this.#clock = clock;
  }

  /**
   * Spends one credit, which allows one call under the rate limit, and returns the caller's tenant. Returns null if
   * the daemon must be asked first.
   */
  spend(credentials: Credentials): string | null {
    const entry = this.#entries.get(keyOf(credentials));
    return entry === undefined ? null : this.#spend(entry, this.#clock.monotonicMs());
  }

  /** Like `spend`, but requests a new grant from the daemon first. Resolves with null if the daemon refuses. */
  async renew(credentials: Credentials): Promise<string | null> {
    const key = keyOf(credentials);
    const fresh = { tenant: '', validUntilMs: 0, credits: 0, creditsUntilMs: 0, block: 0, renewal: null };
    const entry: Entry = this.#entries.get(key) ?? fresh;
    this.#entries.set(key, entry);
    // The lifetime of a grant (the daemon's permission to serve calls) starts when the grant is requested, so that a
    // slow reply does not extend the lifetime. Calls that were already waiting for the grant are admitted even if the
    // reply is late.
    const arrivedAtMs = this.#clock.monotonicMs();
    for (;;) {
      entry.renewal ??= this.#fetch(entry, credentials);
      if (!(await entry.renewal)) return null;
      const tenant = this.#spend(entry, arrivedAtMs);
      if (tenant !== null) return tenant;
    }
  }

  /**
   * Invalidates all cached permissions (grants). Unspent rate limit credits are retained, because the daemon has
   * already counted those credits against the limit.
   */
  invalidate(): void {
    this.#invalidations += 1;
    for (const entry of this.#entries.values()) entry.validUntilMs = Number.NEGATIVE_INFINITY;
  }

  #spend(entry: Entry, atMs: number): string | null {
    if (entry.credits === 0 || atMs >= entry.validUntilMs || atMs >= entry.creditsUntilMs) return null;
    entry.credits -= 1;
    return entry.tenant;
  }

  async #fetch(entry: Entry, { authorization, tenantHeader }: Credentials): Promise<boolean> {
    const [askedAtMs, invalidations] = [this.#clock.monotonicMs(), this.#invalidations];
    if (askedAtMs >= entry.creditsUntilMs) {
      entry.block = (entry.block - entry.credits) / 2;
      entry.credits = 0;
    }
    const credits = entry.credits > 0 ? 0 : Math.max(1, Math.min(MAX_CREDITS, Math.floor(2 * entry.block)));
    const grant = await this.#ask('authorize', { authorization, tenantHeader, credits });
    entry.renewal = null;
    if (grant === null) return false;
    entry.tenant = grant.tenant;
    // Do not mark the grant as valid if an invalidation arrived meanwhile, for example in the same message batch as
    // the reply.
    if (invalidations === this.#invalidations) entry.validUntilMs = askedAtMs + grant.validMs;
    if (credits > 0)
      Object.assign(entry, {
        credits: grant.credits,
        block: grant.credits,
        creditsUntilMs: askedAtMs + grant.creditMs,
      });
    return true;
  }
}

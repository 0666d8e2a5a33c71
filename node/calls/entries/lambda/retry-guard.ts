/**
 * Prevents an SDK's retry from running a call twice. SDKs retry after a read timeout or a broken connection, and no
 * response status can prevent that. All attempts of a call carry the same invocation id, so this node can recognize a
 * call that may already have started. The guard lives in the daemon, because a retry may reach another gateway.
 */
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import type { ConnectionShares, Holder } from '../../http/connection-shares.ts';
import { ApiError } from '../../http/errors.ts';
import type { InvokeResult } from './invoke-result.ts';

export const MAX_REMEMBERED = 20_000;
const REMEDY = "set the client's read timeout above the function's time limit";

export interface Attempt {
  /** The same for all attempts of one call. */
  readonly key: string;
  readonly tenant: string;
  /** Whose connection a retry uses while it waits for the first attempt. Null if the response is a stream. */
  readonly waiter: (Holder & { readonly address: string }) | null;
}

/** How an attempt ended. `response` is for a retry that is waiting, and may be null if it is not at hand. */
export type AttemptEnd =
  | { readonly type: 'not-started' }
  | { readonly type: 'delivered' | 'abandoned'; readonly response: InvokeResult | null };

export interface Retries {
  /**
   * Resolves with null if the attempt may start its call; it must then be settled. A retry of a running call waits,
   * and resolves with that call's response.
   * @throws ApiError CONFLICT if the call may have started and its response is not available. A 429 would tell the SDK
   * that the call has not started.
   */
  claim(attempt: Attempt): Promise<InvokeResult | null>;
  settle(key: string, end: AttemptEnd): void;
}

const conflict = (problem: string): ApiError =>
  new ApiError('CONFLICT', `this is a retry of a call that ${problem}; ${REMEDY}`);

export class RetryGuard implements Retries {
  readonly #shares: Pick<ConnectionShares, 'take'>;
  /** For each running call, the retries that wait for it. */
  readonly #running = new Map<
    string,
    { readonly tenant: string; readonly retries: ((end: AttemptEnd) => void)[]; readonly onRetry: () => void }
  >();
  readonly #delivered = new TenantLru<string, true>(MAX_REMEMBERED);
  /**
   * The calls whose client disconnected and will probably retry. These calls have a separate cache, so that ordinary
   * traffic does not evict them.
   */
  readonly #abandoned = new TenantLru<string, true>(MAX_REMEMBERED);

  constructor(shares: Pick<ConnectionShares, 'take'>) {
    this.#shares = shares;
  }

  /** @param onRetry called when a retry begins to wait for this attempt's response */
  async claim(
    { key, tenant, waiter }: Attempt,
    onRetry: () => void = () => undefined,
  ): Promise<InvokeResult | null> {
    for (let waiting = this.#running.get(key); waiting !== undefined; waiting = this.#running.get(key)) {
      if (waiter === null) throw conflict('may have started, and a stream cannot be repeated');
      const release = this.#shares.take(waiter, waiter.address);
      if (release === null)
        throw conflict('may have started, and its function has too many requests in progress to wait for it');
      waiting.onRetry();
      const end = await new Promise<AttemptEnd>((resolve) => waiting.retries.push(resolve));
      release();
      if (end.type !== 'not-started' && end.response !== null) return end.response;
    }
    if (this.#delivered.peek(key) || this.#abandoned.peek(key))
      throw conflict('has already run, and its response was lost');
    this.#running.set(key, { tenant, retries: [], onRetry });
    return null;
  }

  settle(key: string, end: AttemptEnd): void {
    const { tenant = DEFAULT_TENANT, retries = [] } = this.#running.get(key) ?? {};
    if (end.type !== 'not-started')
      (end.type === 'abandoned' ? this.#abandoned : this.#delivered).set(tenant, key, true);
    for (const resolve of retries) resolve(end);
    this.#running.delete(key);
  }
}

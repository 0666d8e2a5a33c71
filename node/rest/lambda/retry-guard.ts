/**
 * SDKs also retry after a read timeout or a broken connection, which no status can prevent. All attempts of a call
 * carry the same invocation id, by which this node recognizes a call that it may already have started.
 */
import { LRUCache } from 'lru-cache';
import { type Answer, fail } from '../../../protocols/schema/outcome.ts';

const MAX_REMEMBERED = 20_000;

type IsAbandoned = () => boolean;

export class RetryGuard<T> {
  readonly #running = new Map<string, { readonly answer: Promise<Answer<T>>; isAbandoned: IsAbandoned }>();
  readonly #delivered = new LRUCache<string, true>({ max: MAX_REMEMBERED });
  /** Separate, so that ordinary traffic does not evict the calls whose retry is expected. */
  readonly #abandoned = new LRUCache<string, true>({ max: MAX_REMEMBERED });

  /** Whether an earlier attempt of this call may have started. */
  knows(key: string | null): boolean {
    return key !== null && (this.#running.has(key) || this.#delivered.has(key) || this.#abandoned.has(key));
  }

  /**
   * A retry joins the call while it runs, and fails with CONFLICT once it has finished.
   * @param start fails only if the call has not started
   */
  async once(
    key: string | null,
    isAbandoned: IsAbandoned,
    start: (isAbandoned: IsAbandoned) => Promise<Answer<T>>,
  ): Promise<Answer<T>> {
    if (key === null) return start(isAbandoned);
    const running = this.#running.get(key);
    if (running !== undefined) {
      running.isAbandoned = isAbandoned;
      return running.answer;
    }
    if (this.#delivered.has(key) || this.#abandoned.has(key))
      return fail({
        code: 'CONFLICT',
        message:
          "this is a retry of a call that has already run, and its response was lost; set the client's read timeout above the function's time limit",
      });
    const isLatestAbandoned = (): boolean => (this.#running.get(key)?.isAbandoned ?? isAbandoned)();
    const answer = start(isLatestAbandoned);
    this.#running.set(key, { answer, isAbandoned });
    try {
      if ((await answer).ok) (isLatestAbandoned() ? this.#abandoned : this.#delivered).set(key, true);
      return answer;
    } finally {
      this.#running.delete(key);
    }
  }
}

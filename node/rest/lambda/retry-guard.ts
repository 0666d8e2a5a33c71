/**
 * Prevents an SDK's retry from running a call twice. SDKs retry after a read timeout or a broken connection, and no
 * response status can prevent that. All attempts of a call carry the same invocation id, so this node can recognize a
 * call that may already have started.
 */
import { LRUCache } from 'lru-cache';
import { type Answer, fail } from '../../../protocols/schema/outcome.ts';

const MAX_REMEMBERED = 20_000;

type IsAbandoned = () => boolean;

export class RetryGuard<T> {
  readonly #running = new Map<string, { readonly answer: Promise<Answer<T>>; isAbandoned: IsAbandoned }>();
  readonly #delivered = new LRUCache<string, true>({ max: MAX_REMEMBERED });
  /**
   * The calls whose client disconnected and will probably retry. These calls have a separate cache, so that ordinary
   * traffic does not evict them.
   */
  readonly #abandoned = new LRUCache<string, true>({ max: MAX_REMEMBERED });

  /** Whether an earlier attempt of this call may have started. */
  knows(key: string | null): boolean {
    return key !== null && (this.#running.has(key) || this.#delivered.has(key) || this.#abandoned.has(key));
  }

  /**
   * Starts a call at most once per key. A retry waits for the result of a call that is still running, and fails with
   * CONFLICT if the call has finished.
   * @param start starts the call; must return a failure only if the call has not started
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

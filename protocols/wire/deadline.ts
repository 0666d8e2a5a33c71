import type { Stream } from '@libp2p/interface';
import { asWireError, WireError } from './error.ts';

/** The part of a clock that protocols need. `after` calls `task` once after a delay, and returns a cancel function. */
export interface Timers {
  after(delayMs: number, task: () => void): () => void;
}

/**
 * Creates the abort signal for one exchange. The caller must dispose of the result afterwards. The signal aborts with
 * a WireError: TIMEOUT after `limitMs`, or ABORTED as soon as `outer` aborts.
 */
export function deadline(
  limitMs: number,
  timers: Timers,
  outer?: AbortSignal,
): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  const onAbort = () => controller.abort(new WireError('ABORTED', 'the caller cancelled the request'));
  const cancel = timers.after(limitMs, () =>
    controller.abort(new WireError('TIMEOUT', `no response within ${Math.round(limitMs)} ms`)),
  );
  if (outer?.aborted) onAbort();
  outer?.addEventListener('abort', onAbort);
  return {
    signal: controller.signal,
    [Symbol.dispose]() {
      cancel();
      outer?.removeEventListener('abort', onAbort);
    },
  };
}

/**
 * Runs an exchange over `stream`, and aborts the stream if the exchange fails or takes longer than `limitMs`. @throws
 * WireError (TIMEOUT, or ABORTED if `outer` aborted), or the error of the exchange
 */
export async function within<T>(
  stream: Stream,
  limitMs: number,
  timers: Timers,
  exchange: () => Promise<T>,
  outer?: AbortSignal,
): Promise<T> {
  using limit = deadline(limitMs, timers, outer);
  const { signal } = limit;
  try {
    signal.throwIfAborted();
    const late = new Promise<never>((_resolve, reject) =>
      signal.addEventListener('abort', () => reject(signal.reason)),
    );
    return await Promise.race([exchange(), late]);
  } catch (cause) {
    stream.abort(asWireError(cause));
    throw cause;
  }
}

/** Aborts a stream that makes no progress for `limitMs`. */
export class IdleLimit {
  readonly #stream: Stream;
  readonly #limitMs: number;
  readonly #timers: Timers;
  #cancel: () => void = () => {};
  #touched = false;

  constructor(stream: Stream, limitMs: number, timers: Timers) {
    this.#stream = stream;
    this.#limitMs = limitMs;
    this.#timers = timers;
    this.#arm();
  }

  /** Records progress. This is cheap, because it does not reset the timer. */
  touch(): void {
    this.#touched = true;
  }

  stop(): void {
    this.#cancel();
  }

  #arm(): void {
    this.#touched = false;
    this.#cancel = this.#timers.after(this.#limitMs, () => {
      if (this.#touched) this.#arm();
      else this.#stream.abort(new WireError('TIMEOUT', `no progress for ${this.#limitMs} ms`));
    });
  }
}

/**
 * Disconnects clients that send a request body or read a response too slowly. Such a client could otherwise hold a
 * connection, a queue slot or an output stream indefinitely. Time counts only while the server is waiting for the
 * client.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Cancel, Clock } from '../../base/lib/ports.ts';

export interface SlowClientOptions {
  /** The window over which a request body must average `slowestBytesPerSecond`. */
  readonly requestRateWindowMs: number;
  /** The window for responses. It is longer, because a user may pause the terminal that displays the output. */
  readonly responseRateWindowMs: number;
  readonly slowestBytesPerSecond: number;
}

/** The number of bytes transferred in one direction at a point in time. */
interface Mark {
  readonly bytes: number;
  readonly atMs: number;
}

export interface Transfer {
  readonly request: Pick<IncomingMessage, 'socket' | 'complete' | 'readableLength'>;
  readonly response: Pick<ServerResponse, 'headersSent'>;
}

interface Exchange extends Transfer {
  read: Mark;
  taken: Mark;
}

export class SlowClientGuard {
  readonly #options: SlowClientOptions;
  readonly #clock: Clock;
  readonly #onSlow: (exchange: Transfer, what: 'body' | 'answer') => void;
  readonly #exchanges = new Set<Exchange>();
  #cancel: Cancel = () => {};

  constructor(
    options: SlowClientOptions,
    dependencies: {
      readonly clock: Clock;
      /** Called to abort an exchange that is too slow. */
      readonly onSlow: (exchange: Transfer, what: 'body' | 'answer') => void;
    },
  ) {
    this.#options = options;
    this.#clock = dependencies.clock;
    this.#onSlow = dependencies.onSlow;
  }

  start(): void {
    const { requestRateWindowMs, responseRateWindowMs } = this.#options;
    const periodMs = Math.min(requestRateWindowMs, responseRateWindowMs) / 4;
    let checkedAtMs = this.#clock.monotonicMs();
    this.#cancel = this.#clock.every(periodMs, () => {
      const nowMs = this.#clock.monotonicMs();
      this.#excuse(nowMs - checkedAtMs - periodMs, nowMs);
      checkedAtMs = nowMs;
      this.#check();
    });
  }

  /**
   * Watches the transfer rate of a request and its response, and returns a function that stops watching. Requests that
   * are not on a socket have no byte counts and are ignored.
   */
  watch(request: Transfer['request'], response: Transfer['response']): Cancel {
    const atMs = this.#clock.monotonicMs();
    const { bytesRead, bytesWritten } = request.socket;
    if (bytesRead === undefined) return () => {};
    const exchange = {
      request,
      response,
      read: { bytes: bytesRead, atMs },
      taken: { bytes: bytesWritten, atMs },
    };
    this.#exchanges.add(exchange);
    return () => void this.#exchanges.delete(exchange);
  }

  stop(): void {
    this.#cancel();
    this.#exchanges.clear();
  }

  /** A late check means that the event loop stalled. No socket was served meanwhile, which is not the client's fault. */
  #excuse(stalledMs: number, nowMs: number): void {
    if (stalledMs <= 0) return;
    const later = ({ bytes, atMs }: Mark): Mark => ({ bytes, atMs: Math.min(nowMs, atMs + stalledMs) });
    for (const exchange of this.#exchanges) {
      exchange.read = later(exchange.read);
      exchange.taken = later(exchange.taken);
    }
  }

  #check(): void {
    const { requestRateWindowMs, responseRateWindowMs } = this.#options;
    for (const exchange of this.#exchanges) {
      const { request, response } = exchange;
      const { socket } = request;
      // Buffered bytes mean that the server is the slow side, not the client.
      const reads = !request.complete && request.readableLength === 0;
      exchange.read = this.#move(exchange.read, socket.bytesRead, reads, requestRateWindowMs, () =>
        this.#onSlow(exchange, 'body'),
      );
      // `bytesWritten` includes bytes that are still buffered.
      const gone = socket.bytesWritten - socket.writableLength;
      const takes = response.headersSent && socket.writableLength > 0;
      exchange.taken = this.#move(exchange.taken, gone, takes, responseRateWindowMs, () =>
        this.#onSlow(exchange, 'answer'),
      );
    }
  }

  /**
   * Calls `slow` if a measurement window has ended with a transfer rate below the minimum. Returns the time and byte
   * count at which the current window started.
   */
  #move(mark: Mark, bytes: number, counts: boolean, windowMs: number, slow: () => void): Mark {
    const atMs = this.#clock.monotonicMs();
    if (!counts) return { bytes, atMs };
    const passedMs = atMs - mark.atMs;
    if (passedMs < windowMs) return mark;
    if (bytes - mark.bytes < (this.#options.slowestBytesPerSecond * passedMs) / 1000) slow();
    return { bytes, atMs };
  }
}

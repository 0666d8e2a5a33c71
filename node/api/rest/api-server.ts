/**
 * The daemon's HTTP server. It has no listening socket: it serves the streams on which gateways relay the requests of
 * their clients, and on which other members forward requests. Gateways apply the limits on connections and their pace.
 */

import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/lib/ports.ts';
import type { Endpoints } from '../../calls/http/client.ts';
import { respondAndClose } from '../../calls/http/errors.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import { framingError, isOversized, normalizeTarget } from '../../calls/http/request-target.ts';

/** A streamed response has more listeners than the ten above which Node warns of a leak. */
const MAX_RESPONSE_LISTENERS = 24;
/** The sender closes an idle stream, so that no request is lost in a race with this side. */
const KEEP_ALIVE_GRACE_MS = 3_600_000;

export class ApiServer {
  readonly server: Server;
  readonly #options: RestOptions;
  readonly #clock: Pick<Clock, 'after'>;
  readonly #withheld = new WeakSet<IncomingMessage>();
  readonly #streams = new Set<Duplex>();
  #inProgress = 0;
  #whenIdle = () => {};

  constructor(
    options: RestOptions,
    { handler, clock }: { handler: RequestListener; clock: Pick<Clock, 'after'> },
  ) {
    const serve = (request: IncomingMessage, response: ServerResponse): void => {
      const ambiguity = normalizeTarget(request) ?? framingError(request);
      if (ambiguity !== null) return void respondAndClose(request.socket, ambiguity);
      this.#inProgress += 1;
      response.setMaxListeners(MAX_RESPONSE_LISTENERS).once('close', () => {
        if (--this.#inProgress === 0) this.#whenIdle();
      });
      handler(request, response);
    };
    this.#options = options;
    this.#clock = clock;
    this.server = createServer(
      { keepAliveTimeout: options.keepAliveMs, keepAliveTimeoutBuffer: KEEP_ALIVE_GRACE_MS },
      serve,
    );
    // A client that sends `Expect: 100-continue` gets a 413 before it sends an oversized body.
    this.server.on('checkContinue', (request, response) => {
      if (isOversized(request, options)) this.#withheld.add(request);
      else response.writeContinue();
      serve(request, response);
    });
  }

  /** Serves the requests on a stream, and closes it on shutdown. */
  accept(stream: Duplex): void {
    this.#streams.add(stream);
    stream.once('close', () => this.#streams.delete(stream));
    this.server.emit('connection', stream);
  }

  /** Like `accept`, for the requests that a gateway relays for one client. */
  acceptRelayed(socket: Socket, client: Endpoints): void {
    // Rate limits and the trust in local users depend on the client's own addresses.
    for (const [key, value] of Object.entries(client)) Object.defineProperty(socket, key, { value });
    // Node calls this after a last response. The gateway would lose that response if its write of the body then failed.
    socket.destroySoon = () => {
      const cancel = this.#clock.after(this.#options.lingerMs, () => socket.destroy());
      socket.end().once('close', cancel);
    };
    this.accept(socket);
  }

  /**
   * Whether the request expected `100 Continue`, but was refused it. Its connection must close, because a body may or
   * may not follow.
   */
  isContinueWithheld(request: IncomingMessage): boolean {
    return this.#withheld.has(request);
  }

  /** Waits up to `stopTimeoutMs` for requests in progress, and for `others`. Then closes all streams. */
  async close(others: Promise<void>): Promise<void> {
    const idle = Promise.withResolvers<void>();
    const cancel = this.#clock.after(this.#options.stopTimeoutMs, idle.resolve);
    this.#whenIdle = idle.resolve;
    await Promise.all([this.#inProgress > 0 && idle.promise, others]);
    cancel();
    for (const stream of this.#streams) stream.destroy();
  }
}

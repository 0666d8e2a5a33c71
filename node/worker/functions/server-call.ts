/** One HTTP request or WebSocket that passes through to a web server, with its time limit and result. */
import { type ClientRequest, request as httpRequest, type IncomingMessage } from 'node:http';
import type { Duplex, Readable } from 'node:stream';
import type { CallStream, RequestHead, StreamProducer } from '../../../protocols/schema/call-stream.ts';
import { type CallResult, notStarted, STREAMED_VALUE } from '../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../lib/ports.ts';
import { endToEndPairs } from '../../net/hop-by-hop.ts';
import { type Fault, faultOf, serverDisconnected, serverFailed, timedOut } from '../handlers/faults.ts';
import type { HandlerProcess } from '../handlers/handler-process.ts';
import type { ServerPort } from '../handlers/process-port.ts';
import { type CallContext, isColdStart, LONGEST_TIMER_MS } from './direct-call.ts';
import { CANCEL_GRACE_MS } from './handler-stream.ts';

/**
 * How long to wait for the process to exit after a connection breaks. The exit is noticed slightly later, and explains
 * the failure better.
 */
const EXIT_WAIT_MS = 250;
const IDEMPOTENT = new Set(['GET', 'HEAD', 'OPTIONS']);

interface ServerRequest {
  readonly stream: CallStream;
  readonly head: RequestHead;
  readonly traceparent: string | undefined;
}

export class ServerCall implements StreamProducer {
  readonly #stream: CallStream;
  readonly #head: RequestHead;
  readonly #traceparent: string | undefined;
  readonly #process: HandlerProcess;
  readonly #context: CallContext;
  readonly #isCold: boolean;
  readonly #result = Promise.withResolvers<CallResult>();
  readonly #cleanups: Cancel[] = [];
  #state: 'waiting' | 'responding' | 'broken' | 'finished' = 'waiting';
  #request: ClientRequest | undefined;
  #body: Readable | undefined;
  #sentAtMs = 0;

  /** Reserves the process. The caller must call `start`. */
  constructor(call: ServerRequest, process: HandlerProcess, context: CallContext) {
    this.#stream = call.stream;
    this.#head = call.head;
    this.#traceparent = call.traceparent;
    this.#process = process;
    this.#context = context;
    this.#isCold = isColdStart(process, context);
    process.acquire('call');
  }

  start(): Promise<CallResult> {
    const { resident, state } = this.#process;
    const { clock, timeLimitMs } = this.#context;
    if (!resident?.server || state === 'killed' || state === 'ended') {
      this.#process.release('call');
      return Promise.resolve(notStarted("the server's process ended before it got the request"));
    }
    this.#sentAtMs = clock.monotonicMs();
    this.#process.countExecuting(1);
    this.#cleanups.push(() => this.#process.countExecuting(-1));
    this.#cleanups.push(clock.after(Math.min(timeLimitMs, LONGEST_TIMER_MS), () => this.#onTimeLimit()));
    const endPriority = resident.priority?.begin('call');
    if (endPriority) this.#cleanups.push(endPriority);
    this.#stream.attach(this);
    try {
      if (this.#state === 'waiting') this.#send(resident.server);
    } catch (error) {
      this.#finish(serverDisconnected(String(error)));
    }
    return this.#result.promise;
  }

  onDrain(): void {
    this.#body?.resume();
  }

  /** A client ends an event stream by disconnecting, so this is not an error. */
  onCancel(): void {
    this.#finish(null);
  }

  #send(server: ServerPort): void {
    const { method, target: path, input } = this.#head;
    const headers = wireHeaders(this.#head, this.#traceparent);
    const request = httpRequest({ agent: server.agent, method, path, headers });
    this.#request = request;
    request.on('error', (error) => {
      // The server has closed an idle connection just as the request was sent.
      const isStale = request.reusedSocket && input !== 'body' && IDEMPOTENT.has(method);
      if (this.#state !== 'waiting') return;
      if (isStale) this.#send(server);
      else this.#onBroken(error.message);
    });
    request.once('response', (response) => this.#onResponse(response));
    if (input === 'websocket') request.once('upgrade', (...upgraded) => this.#onUpgrade(...upgraded));
    if (input !== 'body') return void request.end();
    const body = this.#stream.openInput();
    // This sends the headers now. `flushHeaders` would encode their bytes as UTF-8 again.
    request.write('', 'latin1');
    body.pipe(request);
    this.#cleanups.push(() => body.unpipe(request));
  }

  #onResponse(response: IncomingMessage): void {
    const status = response.statusCode ?? 0;
    response.on('error', (error) => this.#onBroken(error.message));
    if (status < 200) this.#finish(serverDisconnected(`it sent the status ${status}`));
    else this.#relay(response, response, () => (status >= 500 ? serverFailed(status) : null));
  }

  #onUpgrade(response: IncomingMessage, socket: Duplex, early: Buffer): void {
    const input = this.#stream.openInput();
    const onLeft = (): void =>
      void this.#cleanups.push(this.#context.clock.after(CANCEL_GRACE_MS, () => this.#finish(null)));
    this.#cleanups.push(() => {
      input.off('end', onLeft).unpipe(socket);
      socket.destroy();
    });
    socket.on('error', (error) => this.#onBroken(error.message));
    if (early.length > 0) socket.unshift(early);
    this.#relay(response, socket, () => null);
    input.once('end', onLeft).pipe(socket);
  }

  #relay(response: IncomingMessage, body: Readable, faultAtEnd: () => Fault | null): void {
    this.#state = 'responding';
    this.#body = body;
    this.#stream.begin({ status: response.statusCode ?? 0, headers: endToEndPairs(response) });
    body.on('data', (chunk: Buffer) => {
      if (this.#state === 'responding' && !this.#stream.write(chunk)) body.pause();
    });
    body.once('end', () => {
      if (this.#state !== 'responding') return;
      // A body without a length ends with its connection, which also happens when the process is killed.
      const isFramed = response.headers['content-length'] ?? response.headers['transfer-encoding'];
      const { state } = this.#process;
      if (!isFramed && (state === 'killed' || state === 'ended')) return this.#onBroken('it was stopped');
      this.#stream.end();
      this.#finish(faultAtEnd());
    });
  }

  #onBroken(cause: string): void {
    if (this.#state === 'broken' || this.#state === 'finished') return;
    this.#state = 'broken';
    const explain = (): void => {
      const { fault, end } = this.#process;
      this.#finish(fault ?? (end === null ? serverDisconnected(cause) : faultOf(end)));
    };
    this.#cleanups.push(this.#context.clock.after(EXIT_WAIT_MS, explain));
  }

  #onTimeLimit(): void {
    // A server that does not respond to a complete request may be stuck, so retire its process. A long stream or a
    // slow upload is no sign of a stuck server.
    if (this.#state === 'waiting' && this.#request?.writableEnded) this.#process.retire();
    this.#finish(timedOut(this.#context.timeLimitMs));
  }

  #finish(fault: Fault | null): void {
    if (this.#state === 'finished') return;
    this.#state = 'finished';
    for (const cleanup of this.#cleanups) cleanup();
    // A connection is reused only after a whole request and a whole response.
    if (!this.#request?.writableEnded || !this.#body?.readableEnded) this.#request?.destroy();
    const { session, startupMs } = this.#process;
    session.served += 1;
    this.#process.release('call');
    this.#result.resolve({
      ...(fault === null ? { type: 'value', value: STREAMED_VALUE } : { type: 'error', ...fault }),
      durationMs: this.#context.clock.monotonicMs() - this.#sentAtMs,
      ...(this.#isCold && startupMs !== null && { coldStartMs: startupMs }),
    });
  }
}

/** Returns the headers to send: those of the request, plus the hop-by-hop headers of this connection. */
function wireHeaders({ method, headers, input }: RequestHead, traceparent: string | undefined): string[] {
  const wire: string[] = traceparent === undefined ? [] : ['traceparent', traceparent];
  let hasLength = false;
  for (const [spelling, value] of headers) {
    const name = spelling.toLowerCase();
    hasLength ||= name === 'content-length';
    if (name !== 'traceparent' || traceparent === undefined) wire.push(spelling, value);
  }
  if (input === 'websocket') wire.push('Connection', 'Upgrade', 'Upgrade', 'websocket');
  else if (!hasLength && input === 'body') wire.push('Transfer-Encoding', 'chunked');
  // Node would send an empty chunked body, which some servers cannot read.
  else if (!hasLength && /^P/.test(method)) wire.push('Content-Length', '0');
  return wire;
}

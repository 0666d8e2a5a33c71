/** One HTTP request or WebSocket that passes through to a web server, with its time limit and result. */

import type {
  CallStream,
  RequestHead,
  ResponseHead,
  StreamProducer,
} from '../../../protocols/schema/call-stream.ts';
import { type CallResult, notStarted, STREAMED_VALUE } from '../../../protocols/schema/invocation.ts';
import { afterUnpaused } from '../../base/lib/paused-time.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { Pace } from '../../base/lib/turns.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import {
  type Fault,
  faultOf,
  serverDisconnected,
  serverFailed,
  timedOut,
} from '../../worker/process/faults.ts';
import type { ResponseListener, ServerConnection, ServerPort } from '../../worker/process/process-port.ts';
import { type CallContext, type CallProcess, isColdStart } from './direct-call.ts';
import { CANCEL_GRACE_MS } from './handler-stream.ts';

/**
 * How long to wait for the process to exit after a connection breaks. The exit is noticed slightly later, and explains
 * the failure better.
 */
export const EXIT_WAIT_MS = 250;
/** A server that sends this much after its client has left writes often enough to notice a closed connection. */
export const MAX_DISCARDED_BYTES = 1024 ** 2;
export const MAX_INTERIM_RESPONSES = 8;
const IDEMPOTENT = new Set(['GET', 'HEAD', 'OPTIONS']);

interface ServerRequest {
  readonly stream: CallStream;
  readonly head: RequestHead;
  readonly traceparent: string | undefined;
}

/** The parts of a server's process that a request needs. A gateway implements them for the slots it has borrowed. */
export interface ServerProcess
  extends Omit<CallProcess, 'session' | 'resident'>,
    Pick<HandlerProcess, 'server' | 'beginRequest'> {
  readonly session: { readonly served: number };
  /** Whether the process was killed or has ended. */
  isStopped(): boolean | Promise<boolean>;
}

const isEndless = ({ status, headers }: ResponseHead): boolean =>
  status === 101 ||
  headers.some(([name, value]) => name === 'content-type' && /^text\/event-stream/i.test(value));

export class ServerCall implements StreamProducer, ResponseListener {
  readonly #request: ServerRequest;
  readonly #process: ServerProcess;
  readonly #context: CallContext;
  readonly #isCold: boolean;
  readonly #result = Promise.withResolvers<CallResult>();
  readonly #cleanups: Cancel[] = [];
  /** `concluding`: the connection has ended, and the result depends on the fate of the process. */
  #state: 'open' | 'concluding' | 'finished' = 'open';
  #connection: ServerConnection | undefined;
  #response: ResponseHead | undefined;
  /** The number of bytes received since the client left. Null while the client is connected. */
  #discardedBytes: number | null = null;
  /** Whether the client left before the server had its whole request. */
  #isBrokenOff = false;
  #sentAtMs = 0;
  #interims = 0;

  /** Reserves the process. The caller must call `start`. */
  constructor(request: ServerRequest, process: ServerProcess, context: CallContext) {
    this.#request = request;
    this.#process = process;
    this.#context = context;
    this.#isCold = isColdStart(process, context);
    process.acquire('call');
  }

  start(): Promise<CallResult> {
    const { server } = this.#process;
    const { clock, timeLimitMs } = this.#context;
    if (server === null) {
      this.#process.release('call');
      return Promise.resolve(notStarted("the server's process ended before it got the request"));
    }
    this.#sentAtMs = clock.monotonicMs();
    this.#cleanups.push(this.#process.beginRequest());
    this.#after(timeLimitMs, () => this.#onTimeLimit());
    this.#request.stream.attach(this);
    if (this.#state === 'open') this.#send(server);
    return this.#result.promise;
  }

  get pace(): Pace | undefined {
    return this.#context.pace;
  }

  onDrain(): void {
    if (this.#state === 'open') this.#connection?.resume();
  }

  /**
   * Most servers go on with a request whose connection has closed, so the call keeps its connection and its slot until
   * the server has responded.
   */
  onCancel(): void {
    if (this.#state !== 'open' || this.#discardedBytes !== null) return;
    this.#discardedBytes = 0;
    if (this.#connection === undefined) return void this.#finish(null);
    this.#isBrokenOff = !this.#connection.isRequestSent;
    if (this.#isBrokenOff) this.#connection.breakOffRequest();
    if (this.#response !== undefined) this.#discard(this.#response);
  }

  onHead(response: ResponseHead): void {
    if (response.status < 200 && response.status !== 101) return void this.#inform(response);
    this.#response = response;
    if (this.#discardedBytes !== null) return void this.#discard(response);
    const { stream } = this.#request;
    const input = response.status === 101 ? stream.openInput() : null;
    this.#context.onHead?.();
    stream.begin(response);
    if (input === null || this.#state !== 'open') return;
    const onLeft = (): void => this.#after(CANCEL_GRACE_MS, () => this.#finish(null));
    this.#cleanups.push(() => input.off('end', onLeft));
    this.#connection?.pipe(input.once('end', onLeft));
  }

  onData(chunk: Buffer): void {
    if (this.#discardedBytes !== null) {
      this.#discardedBytes += chunk.length;
      if (this.#discardedBytes > MAX_DISCARDED_BYTES) this.#finish(null);
    } else if (!this.#request.stream.write(chunk) && this.#discardedBytes === null) this.#connection?.pause();
  }

  onEnd(isByClose: boolean): void {
    if (!isByClose) return void this.#complete();
    // A body without a length ends with its connection, which also happens when the process is killed.
    this.#state = 'concluding';
    void Promise.resolve(this.#process.isStopped()).then((isStopped) => {
      if (this.#state === 'finished') return;
      if (isStopped) this.#onBroken('it was stopped');
      else this.#complete();
    });
  }

  onError(cause: string): void {
    if (this.#state !== 'open') return;
    if (this.#discardedBytes !== null) return void this.#finish(null);
    const { method, input } = this.#request.head;
    const { server } = this.#process;
    // The server has closed an idle connection just as the request was sent.
    const isStale =
      this.#connection?.isReused && !this.#response && input !== 'body' && IDEMPOTENT.has(method);
    if (isStale && server !== null) this.#send(server);
    else this.#onBroken(cause);
  }

  /** The node itself answers `Expect`. A server could otherwise send interim responses without end. */
  #inform(response: ResponseHead): void {
    if (response.status !== 100 && ++this.#interims <= MAX_INTERIM_RESPONSES)
      this.#request.stream.inform?.(response);
  }

  #send(server: ServerPort): void {
    const { stream, head, traceparent } = this.#request;
    try {
      this.#connection = server.take();
      const body = head.input === 'body' ? (stream.wholeInput?.() ?? null) : null;
      this.#connection.send(head, traceparent, this, body);
      if (!this.#connection.isRequestSent) this.#connection.pipe(stream.openInput());
    } catch (error) {
      this.#finish(serverDisconnected(String(error)));
    }
  }

  /** Lets the server finish a response that has no client. A client ends an event stream by disconnecting. */
  #discard(response: ResponseHead): void {
    if (isEndless(response)) return void this.#finish(null);
    this.#after(CANCEL_GRACE_MS, () => this.#finish(null));
    this.#connection?.resume();
  }

  #complete(): void {
    const status = this.#response?.status ?? 0;
    if (this.#discardedBytes === null) this.#request.stream.end();
    // Count an error even if the client has left. Otherwise clients that give up early would hide a sick node.
    this.#finish(status >= 500 && !this.#isBrokenOff ? serverFailed(status) : null);
  }

  #onBroken(cause: string): void {
    this.#state = 'concluding';
    this.#after(EXIT_WAIT_MS, () => {
      const { fault, end } = this.#process;
      this.#finish(fault ?? (end === null ? serverDisconnected(cause) : faultOf(end)));
    });
  }

  #onTimeLimit(): void {
    // A server that does not respond to a complete request may be stuck, so retire its process. A long stream or a
    // slow upload is no sign of a stuck server.
    const isStuck = this.#state === 'open' && !this.#response && this.#connection?.isRequestSent === true;
    if (isStuck) this.#process.retire();
    this.#finish(isStuck || this.#discardedBytes === null ? timedOut(this.#context.timeLimitMs) : null);
  }

  #after(delayMs: number, task: () => void): void {
    this.#cleanups.push(afterUnpaused(this.#context.clock, this.#context.pauses, delayMs, task));
  }

  #finish(fault: Fault | null): void {
    if (this.#state === 'finished') return;
    this.#state = 'finished';
    for (const cleanup of this.#cleanups) cleanup();
    this.#connection?.release();
    this.#process.release('call');
    const { startupMs } = this.#process;
    const durationMs = this.#context.clock.monotonicMs() - this.#sentAtMs;
    const result: CallResult =
      fault === null
        ? { type: 'value', value: STREAMED_VALUE, durationMs }
        : { type: 'error', ...fault, durationMs };
    this.#result.resolve(this.#isCold && startupMs !== null ? { ...result, coldStartMs: startupMs } : result);
  }
}

/** One HTTP request or WebSocket that passes through to a web server, with its time limit and result. */

import type { Readable } from 'node:stream';
import { isStrangersStatus } from '../../../../protocols/schema/call-outcomes.ts';
import {
  type CallStream,
  isEndless,
  type RequestHead,
  type ResponseHead,
  type StreamProducer,
} from '../../../../protocols/schema/call-stream.ts';
import { type CallResult, notStarted, STREAMED_VALUE } from '../../../../protocols/schema/invocation.ts';
import { afterUnpaused } from '../../../base/lib/paused-time.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import {
  type Fault,
  faultOf,
  serverDisconnected,
  serverFailed,
  stalled,
  timedOut,
} from '../../../worker/process/faults.ts';
import type {
  RequestFate,
  ResponseListener,
  ServerConnection,
  ServerPort,
} from '../../../worker/process/process-port.ts';
import type { CallContext, CallProcess } from '../../host/direct-call.ts';
import { CANCEL_GRACE_MS } from '../../host/handler-stream.ts';
import { ServerTimeLimit } from './server-time-limit.ts';

/**
 * How long to wait for the process to exit after a connection breaks. The exit is noticed slightly later, and explains
 * the failure better.
 */
export const EXIT_WAIT_MS = 250;
/** A server that sends this much after its client has left writes often enough to notice a closed connection. */
export const MAX_DISCARDED_BYTES = 1024 ** 2;
export const MAX_INTERIM_RESPONSES = 8;
/** A server that recycles closes its open connections and its port, in either order. A request can meet both. */
export const MAX_RESENDS = 2;
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS']);

interface ServerRequest {
  readonly stream: CallStream;
  readonly head: RequestHead;
  readonly traceparent: string | undefined;
  /** Whether the server takes a half-close to mean that the client has left. Others would drop their response. */
  readonly noticesAborts?: boolean;
}

/** The parts of a server's process that a request needs. */
export interface ServerProcess extends Omit<CallProcess, 'session'> {
  /** Null once the process has ended. */
  readonly server: ServerPort | null;
  /** Whether the process was killed or has ended. */
  isStopped(): boolean | Promise<boolean>;
}

/** Whether a request may be sent again although the server may have read it (RFC 9110, section 9.2). */
const isSafe = ({ method, input }: RequestHead): boolean => input !== 'body' && SAFE_METHODS.has(method);

export class ServerCall implements StreamProducer, ResponseListener {
  readonly #request: ServerRequest;
  readonly #process: ServerProcess;
  readonly #context: CallContext;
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
  /** Whether the client's input has been opened. The request cannot be sent again after that. */
  #hasInput = false;
  /** Whether the server has read an earlier copy of the request, which may have ended its process. */
  #wasRead = false;
  #resends = 0;
  #limit: ServerTimeLimit | undefined;
  #sentAtMs = 0;
  #interims = 0;

  constructor(request: ServerRequest, process: ServerProcess, context: CallContext) {
    this.#request = request;
    this.#process = process;
    this.#context = context;
  }

  start(): Promise<CallResult> {
    const { server } = this.#process;
    if (server === null)
      return Promise.resolve(notStarted("the server's process ended before it got the request"));
    this.#sentAtMs = this.#context.clock.monotonicMs();
    this.#limit = new ServerTimeLimit(this.#context, () => this.#onTimeLimit());
    this.#request.stream.attach(this);
    if (this.#state === 'open') this.#send(server);
    return this.#result.promise;
  }

  get pace(): Pace | undefined {
    return this.#context.pace;
  }

  onDrain(): void {
    if (this.#state === 'open') this.#hold(false);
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
    if (this.#isBrokenOff || this.#request.noticesAborts) this.#connection.breakOffRequest();
    if (this.#response !== undefined) this.#discard(this.#response);
  }

  onHead(response: ResponseHead): void {
    if (response.status < 200 && response.status !== 101) return void this.#inform(response);
    this.#response = response;
    this.#limit?.noteActivity();
    if (this.#discardedBytes !== null) return void this.#discard(response);
    const { stream } = this.#request;
    const input = response.status === 101 ? stream.openInput() : null;
    this.#context.onHead?.();
    stream.begin(response);
    if (input === null || this.#state !== 'open') return;
    const onLeft = (): void => this.#after(CANCEL_GRACE_MS, () => this.#finish(null));
    this.#cleanups.push(() => input.off('end', onLeft));
    this.#pipe(input.once('end', onLeft));
  }

  onData(chunk: Buffer): void {
    this.#limit?.noteActivity();
    if (this.#discardedBytes !== null) {
      this.#discardedBytes += chunk.length;
      if (this.#discardedBytes > MAX_DISCARDED_BYTES) this.#finish(null);
    } else if (!this.#request.stream.write(chunk) && this.#discardedBytes === null) this.#hold(true);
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

  onError(cause: string, fate: RequestFate): void {
    if (this.#state !== 'open') return;
    if (this.#discardedBytes !== null) return void this.#finish(null);
    const { server } = this.#process;
    const isUnanswered = this.#response === undefined && !this.#hasInput;
    // A call that has waited for this very process to start would start one after another.
    const isRefused = fate === 'refused' || (fate === 'gone' && !this.#context.isCold);
    if (isUnanswered && isRefused && !this.#wasRead) return void this.#decline();
    if (!isUnanswered || server === null || !this.#mayResend(fate)) return void this.#onBroken(cause);
    this.#wasRead ||= fate === 'unknown';
    this.#resends += 1;
    // The server has probably closed its other idle connections too.
    server.keepIdle(0);
    this.#send(server);
  }

  #mayResend(fate: RequestFate): boolean {
    if (this.#resends >= MAX_RESENDS) return false;
    if (fate === 'unread') return true;
    const isStale = fate === 'reset' || this.#connection?.isReused === true;
    return isStale && isSafe(this.#request.head);
  }

  /** The node itself answers `Expect`. A server could otherwise send interim responses without end. */
  #inform(response: ResponseHead): void {
    if (response.status !== 100 && ++this.#interims <= MAX_INTERIM_RESPONSES)
      this.#request.stream.inform?.(response);
  }

  #send(server: ServerPort): void {
    this.#connection = undefined;
    const idle = server.take();
    if (idle !== null) return void this.#write(idle);
    void server.open(!isSafe(this.#request.head)).then((opened) => {
      if (!opened.ok) this.onError(opened.error.cause, opened.error.fate);
      else if (this.#state === 'open') this.#write(opened.value);
      else opened.value.release();
    });
  }

  /** A body stays with its client until now, so that a request which the port refuses can go to another instance. */
  #write(connection: ServerConnection): void {
    const { stream, head, traceparent } = this.#request;
    this.#connection = connection;
    try {
      connection.send(
        head,
        traceparent,
        this,
        head.input === 'body' ? (stream.wholeInput?.() ?? null) : null,
      );
      if (!connection.isRequestSent) this.#pipe(stream.openInput());
    } catch (error) {
      this.#finish(serverDisconnected(String(error)));
    }
  }

  #pipe(input: Readable): void {
    const onData = (): void => this.#limit?.noteActivity();
    this.#hasInput = true;
    this.#connection?.pipe(input);
    input.on('data', onData);
    this.#cleanups.push(() => input.off('data', onData));
  }

  #hold(isHeld: boolean): void {
    this.#limit?.setHeld(isHeld);
    if (isHeld) this.#connection?.pause();
    else this.#connection?.resume();
  }

  /** Lets the server finish a response that has no client. A client ends an event stream by disconnecting. */
  #discard(response: ResponseHead): void {
    if (isEndless(response)) return void this.#finish(null);
    this.#after(CANCEL_GRACE_MS, () => this.#finish(null));
    this.#hold(false);
  }

  #complete(): void {
    const status = this.#response?.status ?? 0;
    if (this.#discardedBytes === null) this.#request.stream.end();
    // Count an error even if the client has left. Otherwise clients that give up early would hide a sick node.
    this.#finish(!isStrangersStatus(status) && !this.#isBrokenOff ? serverFailed(status) : null);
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
    const isStuck = this.#state === 'open' && !this.#response && this.#connection?.isRequestSent !== false;
    if (isStuck) this.#process.retire();
    const { timeLimitMs, limitsInactivity } = this.#context;
    // A quiet WebSocket or event stream, and a client that does not read, are no faults of the function.
    const isQuiet = this.#response !== undefined && (isEndless(this.#response) || this.#limit?.isHeld);
    if (!isStuck && (this.#discardedBytes !== null || (limitsInactivity && isQuiet))) this.#finish(null);
    else this.#finish(limitsInactivity && this.#response ? stalled(timeLimitMs) : timedOut(timeLimitMs));
  }

  #after(delayMs: number, task: () => void): void {
    this.#cleanups.push(afterUnpaused(this.#context.clock, this.#context.pauses, delayMs, task));
  }

  #decline(): void {
    this.#process.retire();
    this.#release();
    this.#result.resolve(notStarted('the server stopped listening before it got the request'));
  }

  #release(): void {
    this.#state = 'finished';
    this.#limit?.cancel();
    for (const cleanup of this.#cleanups) cleanup();
    this.#connection?.release();
  }

  #finish(fault: Fault | null): void {
    if (this.#state === 'finished') return;
    this.#release();
    const durationMs = this.#context.clock.monotonicMs() - this.#sentAtMs;
    const isNeutral = (this.#response?.status ?? 0) >= 400;
    this.#result.resolve(
      fault === null
        ? { type: 'value', value: STREAMED_VALUE, durationMs, ...(isNeutral && { isNeutral }) }
        : { type: 'error', ...fault, durationMs },
    );
  }
}

/** The HTTP client's end of a streamed call. Frames the response so that a failed response never looks complete. */

import type { Readable } from 'node:stream';
import {
  type CallStream,
  type Header,
  isEndless,
  type RequestHead,
  type ResponseHead,
  type StreamProducer,
} from '../../../../protocols/schema/call-stream.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { isJson } from '../../../base/lib/json.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Exchange } from '../../http/exchange.ts';
import { withCookieDomains } from './cookies.ts';
import {
  decodeStreamHead,
  frameStream,
  type HttpResponse,
  MAX_HEADER_BYTES,
  permittedHeaders,
} from './response.ts';
import type { BodyCopy } from './site-cache.ts';

export const PRELUDE_TYPE = 'application/vnd.awslambda.http-integration-response';
const DELIMITER = Buffer.alloc(8);

export interface ClientStreamOptions {
  readonly request: RequestHead | null;
  /** Adds the function URL listener's own headers to the function's response headers. */
  readonly decorate: (headers: readonly Header[]) => readonly Header[];
  /** See `SiteCache.copy`. It gets the headers before `decorate`. */
  readonly copy?: ((head: ResponseHead, length: number | null) => BodyCopy | null) | undefined;
  /** Called when a response without a length begins, which may go on for ever. */
  readonly onUnbounded?: (() => void) | undefined;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class ClientStream implements CallStream {
  readonly request: RequestHead | null;
  /**
   * When the response began. Undefined while nothing has been sent, so that a different response is still possible.
   */
  beganAtMs: number | undefined;
  /** What is wrong with the function's response. */
  problem: string | null = null;
  /** The status and headers that were sent. */
  #head: ResponseHead | null = null;
  readonly #exchange: Exchange;
  readonly #options: ClientStreamOptions;
  #state: 'new' | 'body' | 'bodiless' | 'tunnel' | 'ended' | 'cancelled' = 'new';
  #producer: StreamProducer | undefined;
  #prelude: PreludeReader | undefined;
  #copy: BodyCopy | null = null;
  /** The bytes that remain of the declared Content-Length. Null if none was declared. */
  #missingBytes: number | null = null;

  constructor(exchange: Exchange, options: ClientStreamOptions) {
    this.request = options.request;
    this.#exchange = exchange;
    this.#options = options;
  }

  get isEndless(): boolean {
    return this.#head !== null && isEndless(this.#head);
  }

  attach(producer: StreamProducer): void {
    if (this.#producer === undefined) {
      this.#exchange.onDrain(() => this.#producer?.onDrain());
      this.#exchange.onClose(() => this.#cancel());
    }
    this.#producer = producer;
    if (this.#state === 'cancelled') producer.onCancel();
    else if (this.#exchange.isClosed) this.#cancel();
  }

  openInput(): Readable {
    return this.#exchange.openInput();
  }

  wholeInput(): Uint8Array | null {
    return this.#exchange.wholeInput();
  }

  inform({ status, headers }: ResponseHead): void {
    if (this.#state === 'new')
      this.#exchange.inform(status, withCookieDomains(permittedHeaders(headers), []));
  }

  begin({ status, headers }: ResponseHead): void {
    if (this.#state !== 'new') return;
    if (this.request === null && headers[0]?.[1] === PRELUDE_TYPE) this.#prelude = new PreludeReader();
    else if (status === 101) this.#upgrade(permittedHeaders(headers));
    else this.#writeHead(status, permittedHeaders(headers));
  }

  write(chunk: Uint8Array): boolean {
    if (this.#state === 'tunnel') return this.#exchange.write(chunk);
    if (this.#state === 'new') return this.#readPrelude(chunk);
    if (this.#state !== 'body' || chunk.length === 0) return true;
    if (this.#missingBytes !== null) {
      this.#missingBytes -= chunk.length;
      // The client would read the surplus bytes as the response to its next request on this connection.
      if (this.#missingBytes < 0) return this.#refuse('the body is longer than its Content-Length');
    }
    this.#copy?.write(chunk);
    return this.#exchange.write(chunk);
  }

  end(): void {
    const state = this.#state;
    if (state === 'cancelled' || state === 'ended') return;
    if (state === 'new') this.#refuse('the stream ended before its status and headers were complete');
    else if (state === 'body' && (this.#missingBytes ?? 0) > 0)
      this.#refuse('the body is shorter than its Content-Length');
    else {
      this.#state = 'ended';
      this.#copy?.end();
      this.#exchange.end();
    }
  }

  /** Finishes a response that has begun. Call this once the function call has its result. */
  close(): void {
    if (this.#state === 'bodiless') this.#exchange.end();
    else if (this.#state !== 'ended') this.#exchange.breakOff();
    this.#state = 'ended';
  }

  #readPrelude(chunk: Uint8Array): boolean {
    const read = this.#prelude?.read(chunk) ?? null;
    if (read === null) return true;
    if (!read.ok) return this.#refuse(read.error);
    this.#writeHead(read.value.status, read.value.headers);
    return this.write(read.value.body);
  }

  #writeHead(status: number, given: readonly Header[]): void {
    const framing = frameStream(status, this.#options.decorate(given), this.#exchange.head.method);
    this.#state = framing.hasBody ? 'body' : 'bodiless';
    this.#missingBytes = framing.length;
    this.#send(status, framing.headers);
    if (framing.hasBody && framing.length === null) this.#options.onUnbounded?.();
    this.#copy =
      this.#options.copy?.({ status, headers: given }, framing.hasBody ? framing.length : 0) ?? null;
    // Do not flush the headers before a body of known length, so that a short body shares one packet with them.
    if (framing.length === null || !framing.hasBody) this.#exchange.flush();
  }

  #upgrade(given: readonly Header[]): void {
    const own = this.#options.decorate(given).filter(([name]) => name !== 'content-length');
    this.#state = 'tunnel';
    this.#send(101, [...own, ['connection', 'Upgrade'], ['upgrade', 'websocket']]);
    this.#options.onUnbounded?.();
    this.#exchange.flush();
  }

  #send(status: number, headers: readonly Header[]): void {
    this.beganAtMs = this.#options.clock.monotonicMs();
    this.#head = { status, headers };
    this.#exchange.begin(status, headers);
  }

  #refuse(problem: string): true {
    this.problem = problem;
    if (this.beganAtMs !== undefined) this.#exchange.breakOff();
    this.#cancel();
    return true;
  }

  #cancel(): void {
    if (this.#state === 'ended' || this.#state === 'cancelled') return;
    this.#state = 'cancelled';
    this.#producer?.onCancel();
  }
}

/**
 * A handler's stream may begin with the status, headers and cookies as JSON, followed by eight zero bytes. That is
 * what `awslambda.HttpResponseStream.from` writes. The bytes are untrusted.
 */
export class PreludeReader {
  #bytes = Buffer.alloc(0);

  /**
   * Adds a chunk. Returns null until the prelude is complete, and then a response whose body is the bytes received
   * after the prelude.
   */
  read(chunk: Uint8Array): Outcome<HttpResponse, string> | null {
    const from = Math.max(0, this.#bytes.length - DELIMITER.length);
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
    const end = this.#bytes.indexOf(DELIMITER, from);
    if ((end < 0 ? this.#bytes.length - DELIMITER.length : end) > MAX_HEADER_BYTES)
      return fail(`the stream must have its status and headers in the first ${MAX_HEADER_BYTES} bytes`);
    if (end < 0) return null;
    const json = this.#bytes.subarray(0, end);
    if (!isJson(json)) return fail('the status and headers at the start of the stream are not JSON');
    const head = decodeStreamHead(JSON.parse(json.toString()));
    return head.ok ? succeed({ ...head.value, body: this.#bytes.subarray(end + DELIMITER.length) }) : head;
  }
}

/** One HTTP request and its response, as the call path sees them. */

import type { IncomingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import type { Header } from '../../../protocols/schema/call-stream.ts';
import type { Pace } from '../../base/lib/turns.ts';
import type { Client } from './client.ts';

/** A request's line and headers, with the names and meanings of Node's `IncomingMessage`. */
export interface HttpHead {
  readonly method: string;
  /** The path and query, as the client sent them. */
  readonly url: string;
  readonly httpVersion: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
}

/**
 * A response is either one `send`, or `begin`, any number of `write`s, and then `end` or `breakOff`. All of these do
 * nothing once the exchange has closed. Header names are in lower case, and values hold one byte per character. The
 * exchange adds the headers that manage the connection, and honours `connection: close`.
 */
export interface Exchange {
  readonly head: HttpHead;
  readonly client: Client;
  /** All work for the request takes its turns through this. */
  readonly pace: Pace;
  /** Whether the whole request has arrived. */
  readonly isComplete: boolean;
  /** Whether the response is over, or the client has disconnected. */
  readonly isClosed: boolean;
  /** The status that was sent. Null while another response is still possible. */
  readonly status: number | null;
  /** Reads the whole body, up to the size limit of an event. Repeated calls return the same body. @throws ApiError */
  readBody(): Promise<Buffer>;
  /** Opens the body as a stream, also after `readBody`. For a WebSocket, opens what follows the handshake. */
  openInput(): Readable;
  /** See `CallStream.wholeInput`. */
  wholeInput(): Uint8Array | null;
  /** Sends an interim response, if the client can take one. */
  inform(status: number, headers: readonly Header[]): void;
  /** Sends a whole response; `headers` include its Content-Length. If a response has begun, breaks that off instead. */
  send(status: number, headers: readonly Header[], body: Uint8Array): void;
  /**
   * Begins a response. Without a Content-Length, the body is chunked. The status 101 turns the connection into a
   * WebSocket. The headers may wait for the first `write`, unless `flush` is called.
   */
  begin(status: number, headers: readonly Header[]): void;
  flush(): void;
  /** If this returns false, wait for `onDrain`. */
  write(chunk: Uint8Array): boolean;
  end(): void;
  /** Ends a response that has begun and cannot be completed, in a way that its client must notice. */
  breakOff(): void;
  /** Closes the connection at once, and drops what the client has not read. */
  abort(): void;
  onDrain(listener: () => void): void;
  /** The listener is called once, and never if the exchange has already closed. */
  onClose(listener: () => void): void;
}

/** Sends a whole response, and adds its Content-Length. */
export function sendBody(
  exchange: Exchange,
  status: number,
  headers: Readonly<Record<string, string>>,
  body: Uint8Array,
): void {
  const pairs: Header[] = [];
  for (const name in headers) pairs.push([name, headers[name] as string]);
  pairs.push(['content-length', String(body.length)]);
  exchange.send(status, pairs, body);
}

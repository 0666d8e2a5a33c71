/**
 * The request and response bodies that stream between a direct call's client and its process while the call executes.
 */
import type { Readable } from 'node:stream';
import Type from 'typebox';
import { listOf, whole } from './fields.ts';

/**
 * A field of an HTTP head, with its bytes decoded as Latin-1. Node's parser has already limited the whole head to 16
 * KiB.
 */
const Field = Type.String({ maxLength: 65_536 });
/** HTTP headers as name and value pairs, without hop-by-hop headers. */
const Headers = listOf(Type.Tuple([Field, Field]), 8192);
export type Header = readonly [name: string, value: string];

export interface RequestHead {
  readonly method: string;
  /** The path and query, as the client sent them. */
  readonly target: string;
  /** The node adds `Content-Length` if it knows the length of the input. */
  readonly headers: readonly Header[];
  /** With `websocket`, the input is what the client sends after a response with the status 101. */
  readonly input: 'none' | 'body' | 'websocket';
}
export const RequestHead = Type.Object({
  method: Field,
  target: Field,
  headers: Headers,
  input: Type.Enum(['none', 'body', 'websocket']),
});

/**
 * The status and headers of a response, with lower-case header names. A handler's response has the status 200 and only
 * a content type.
 */
export interface ResponseHead {
  readonly status: number;
  readonly headers: readonly Header[];
}
export const ResponseHead = Type.Object({ status: whole({ minimum: 101, maximum: 999 }), headers: Headers });

export interface StreamProducer {
  /** Called when the consumer can accept more data. */
  onDrain(): void;
  /** Called if the consumer disconnects before the end of the stream. The producer must then end the call soon. */
  onCancel(): void;
}

/**
 * The client's end of a streamed call. The producer calls `begin`, `write` and `end` in this order, and only before
 * the call's result. A handler that does not stream calls none of these methods, and returns its value in the result
 * as usual. A stream has failed if it began but did not end before the result. A call that never started has not used
 * its stream, so the call can be sent again.
 */
export interface CallStream {
  /** The HTTP request, which a web server function receives instead of an event. Null for a handler. */
  readonly request: RequestHead | null;
  /**
   * When the client got the head of the response, in monotonic time. Known only on the node that the client is
   * connected to.
   */
  readonly beganAtMs?: number | undefined;
  /**
   * Sets the stream's producer, replacing any previous producer. If the consumer has already disconnected, `onCancel`
   * is called at once.
   */
  attach(producer: StreamProducer): void;
  /** Opens the request body. The producer may call this at most once, and must not destroy the returned stream. */
  openInput(): Readable;
  /** Returns a small request body that has a Content-Length and has arrived whole, or else null. It can be read again. */
  wholeInput?(): Uint8Array | null;
  /** Passes on an interim response, such as 103 Early Hints. A stream may lack this, and so drop them. */
  inform?(head: ResponseHead): void;
  begin(head: ResponseHead): void;
  /** Sends a chunk of the response. If this returns false, wait for `onDrain`. The stream may retain the chunk. */
  write(chunk: Uint8Array): boolean;
  end(): void;
}

/** Whether the response is a WebSocket or an event stream, which only a disconnection or a time limit ends. */
export const isEndless = ({ status, headers }: ResponseHead): boolean =>
  status === 101 ||
  headers.some(([name, value]) => name === 'content-type' && /^text\/event-stream/i.test(value));

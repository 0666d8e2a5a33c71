/** The bodies of a direct call that pass between its client and its process while it executes. */
import type { Readable } from 'node:stream';
import Type from 'typebox';
import { listOf, whole } from './fields.ts';

/** HTTP's bytes as Latin-1. Node's parser has bounded a whole head to 16 KiB. */
const Field = Type.String({ maxLength: 65_536 });
/** End-to-end headers only. */
const Headers = listOf(Type.Tuple([Field, Field]), 8192);
export type Header = readonly [name: string, value: string];

export interface RequestHead {
  readonly method: string;
  /** The path and query, as the client sent them. */
  readonly target: string;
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

/** The status and headers of a response; for a handler, 200 and a content type. Header names are in lower case. */
export interface ResponseHead {
  readonly status: number;
  readonly headers: readonly Header[];
}
export const ResponseHead = Type.Object({ status: whole({ minimum: 101, maximum: 999 }), headers: Headers });

export interface StreamProducer {
  /** Called when the consumer can accept more data. */
  onDrain(): void;
  /** The consumer has gone before the end. The producer must end the call soon. */
  onCancel(): void;
}

/**
 * The client's end of a streamed call. The producer calls `begin`, `write` and `end` in this order, and none of them
 * after the call's result. A handler that does not stream calls none, and its result has the value as usual. A stream
 * that began and did not end before the result has failed. A call that did not start has not touched its stream, so it
 * can be sent again.
 */
export interface CallStream {
  /** For a web server, which gets this in place of the event. */
  readonly request: RequestHead | null;
  /**
   * When the client got the head of the response, in monotonic time. Known only on the node where the call entered.
   */
  readonly beganAtMs?: number | undefined;
  /** Replaces the previous producer. If the consumer has already gone, `onCancel` is called at once. */
  attach(producer: StreamProducer): void;
  /** At most once. The producer must not destroy it. */
  openInput(): Readable;
  begin(head: ResponseHead): void;
  /** False: wait for `onDrain`. The stream may retain the chunk. */
  write(chunk: Uint8Array): boolean;
  end(): void;
}

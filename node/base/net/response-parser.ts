/** Parses the HTTP/1.1 responses of one connection. */

import { maxHeaderSize } from 'node:http';
import type { ResponseHead } from '../../../protocols/schema/call-stream.ts';
import { endToEndPairs, hasOtherCoding } from './hop-by-hop.ts';
import type { ParsedHead } from './llhttp.ts';
import { BodyChunks, HTTPParser } from './llhttp.ts';

/** What the parser does after a head. */
const NEXT = { body: 0, noBody: 1, upgrade: 2 };
/** CGI scripts end lines without a CR, and some servers pad chunk sizes. Clients get the node's own framing. */
const LENIENCY = HTTPParser.kLenientOptionalCRBeforeLF | HTTPParser.kLenientSpacesAfterChunkSize;

export interface ParserEvents {
  /** Called for each head, also for an interim one such as 103. */
  onHead(head: ResponseHead): void;
  /** The chunk is a copy, and may be retained. */
  onData(chunk: Buffer): void;
  /** Called at the end of a response, but not at the end of an upgraded connection. */
  onComplete(): void;
}

export class ResponseParser {
  /** The kind of the current request, or null if no response is due. */
  expects: 'body' | 'head' | 'upgrade' | null = null;
  /** Whether the last response allows another request on its connection. */
  keepsAlive = false;
  isUpgraded = false;
  readonly #events: ParserEvents;
  readonly #parser = new HTTPParser();
  readonly #body = new BodyChunks();
  /** Whether the bytes so far end in a body without chunks. */
  #isPlain = false;
  /** The parser delivers long heads in parts. */
  #parts: string[] = [];
  #isInterim = false;
  #problem: string | null = null;

  constructor(events: ParserEvents) {
    this.#events = events;
    const parser = this.#parser;
    parser.initialize(HTTPParser.RESPONSE, {}, maxHeaderSize, LENIENCY);
    parser[HTTPParser.kOnMessageBegin] = () => {
      if (this.expects === null) this.#problem ??= 'it sent data without a request';
    };
    parser[HTTPParser.kOnHeaders] = (part: string[]) => void this.#parts.push(...part);
    parser[HTTPParser.kOnHeadersComplete] = (
      ...[, , headers, , , status, , isUpgrade, keepsAlive]: ParsedHead
    ) => this.#onHead(status, headers ?? this.#parts, isUpgrade, keepsAlive);
    parser[HTTPParser.kOnBody] = (chunk: Buffer) => {
      if (this.#problem === null) this.#body.add(chunk);
    };
    parser[HTTPParser.kOnMessageComplete] = () => {
      // Trailers are dropped.
      if (this.#parts.length > 0) this.#parts = [];
      if (this.#isInterim || this.isUpgraded || this.#problem !== null) return;
      this.#passBody();
      this.#isPlain = false;
      this.expects = null;
      events.onComplete();
    };
  }

  get sliceBytes(): number {
    return this.#body.sliceBytes;
  }

  /** Parses the next bytes. Returns what is wrong with them, or null. */
  read(bytes: Buffer): string | null {
    if (this.expects === null) return 'it sent data without a request';
    const parsed = this.isUpgraded ? 0 : this.#parser.execute(bytes);
    this.#passBody();
    this.#body.endSlice(bytes.length, !this.#isPlain);
    if (typeof parsed !== 'number')
      return this.#problem ?? `it sent invalid HTTP: ${parsed.reason ?? parsed.message}`;
    if (this.isUpgraded && parsed < bytes.length) this.#events.onData(Buffer.from(bytes.subarray(parsed)));
    return this.#problem;
  }

  /** Call this at the end of the connection, which completes a body that has neither a length nor chunks. */
  finish(): void {
    if (!this.isUpgraded) this.#parser.finish();
  }

  /** Frees the parser. Do not call this from one of its events. */
  close(): void {
    this.#parser.close();
  }

  #passBody(): void {
    const chunk = this.#body.take();
    if (chunk !== null) this.#events.onData(chunk);
  }

  #onHead(status: number, rawHeaders: string[], isUpgrade: boolean, keepsAlive: boolean): number {
    this.#parts = [];
    this.#isInterim = status >= 100 && status < 200 && status !== 101;
    if (this.#problem !== null) return NEXT.noBody;
    this.isUpgraded = status === 101 && isUpgrade && this.expects === 'upgrade';
    if (status < 200 && !this.isUpgraded && !this.#isInterim) {
      this.#problem = `it sent the status ${status}`;
      return NEXT.noBody;
    }
    this.keepsAlive = keepsAlive;
    const hasBody = this.expects !== 'head' && status >= 200 && status !== 204 && status !== 304;
    const codings = listOf('transfer-encoding', rawHeaders);
    this.#isPlain = this.isUpgraded || (hasBody && codings === '');
    if (hasBody && codings !== '' && hasOtherCoding(codings)) {
      this.#problem = 'it sent a transfer coding other than "chunked"';
      return NEXT.noBody;
    }
    const headers = { connection: listOf('connection', rawHeaders) };
    this.#events.onHead({ status, headers: endToEndPairs({ headers, rawHeaders }) });
    return this.isUpgraded ? NEXT.upgrade : hasBody ? NEXT.body : NEXT.noBody;
  }
}

function listOf(name: string, rawHeaders: readonly string[]): string {
  let options = '';
  for (let at = 0; at < rawHeaders.length; at += 2)
    if (rawHeaders[at]?.length === name.length && rawHeaders[at]?.toLowerCase() === name)
      options += `${options && ','}${rawHeaders[at + 1]}`;
  return options;
}

/**
 * Parses the HTTP/1.1 responses of one connection with llhttp, the parser inside node:http. Node's client around that
 * parser takes four times the CPU time per request, and undici's twice.
 */
import { createRequire } from 'node:module';
import type { ResponseHead } from '../../../../protocols/schema/call-stream.ts';
import { endToEndPairs, hasOtherCoding } from '../../../base/net/hop-by-hop.ts';

interface Llhttp {
  [callback: number]: unknown;
  initialize(type: number, resource: object): void;
  /** Returns the number of bytes that were parsed. */
  execute(bytes: Uint8Array): number | Error;
  finish(): Error | undefined;
  close(): void;
}

type Constant =
  | 'RESPONSE'
  | `kOn${'MessageBegin' | 'Headers' | 'HeadersComplete' | 'Body' | 'MessageComplete'}`;
/** Node does not document this module. The tests of server calls cover it for the Node release that fsched pins. */
const { HTTPParser } = createRequire(import.meta.url)('node:_http_common') as {
  readonly HTTPParser: (new () => Llhttp) & Readonly<Record<Constant, number>>;
};
/** What the parser does after a head. */
const NEXT = { body: 0, noBody: 1, upgrade: 2 };

export interface ParserEvents {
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
  /** The parser delivers long heads in parts. */
  #parts: string[] = [];
  #isInterim = false;
  #problem: string | null = null;

  constructor(events: ParserEvents) {
    this.#events = events;
    const parser = this.#parser;
    parser.initialize(HTTPParser.RESPONSE, {});
    parser[HTTPParser.kOnMessageBegin] = () => {
      if (this.expects === null) this.#problem ??= 'it sent data without a request';
    };
    parser[HTTPParser.kOnHeaders] = (part: string[]) => void this.#parts.push(...part);
    parser[HTTPParser.kOnHeadersComplete] = (...[, , headers, , , status, , isUpgrade, keepsAlive]: Head) =>
      this.#onHead(status, headers ?? this.#parts, isUpgrade, keepsAlive);
    parser[HTTPParser.kOnBody] = (chunk: Buffer) => {
      if (this.#problem === null) events.onData(chunk);
    };
    parser[HTTPParser.kOnMessageComplete] = () => {
      // Trailers are dropped.
      if (this.#parts.length > 0) this.#parts = [];
      if (this.#isInterim || this.isUpgraded || this.#problem !== null) return;
      this.expects = null;
      events.onComplete();
    };
  }

  /** Parses the next bytes. Returns what is wrong with them, or null. */
  read(bytes: Buffer): string | null {
    if (this.expects === null) return 'it sent data without a request';
    const parsed = this.isUpgraded ? 0 : this.#parser.execute(bytes);
    if (typeof parsed !== 'number') return this.#problem ?? `it sent invalid HTTP: ${reasonOf(parsed)}`;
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

  #onHead(status: number, rawHeaders: string[], isUpgrade: boolean, keepsAlive: boolean): number {
    this.#parts = [];
    this.#isInterim = status >= 100 && status < 200 && status !== 101;
    if (this.#isInterim || this.#problem !== null) return NEXT.noBody;
    this.isUpgraded = status === 101 && isUpgrade && this.expects === 'upgrade';
    if (status < 200 && !this.isUpgraded) {
      this.#problem = `it sent the status ${status}`;
      return NEXT.noBody;
    }
    this.keepsAlive = keepsAlive;
    const hasBody = this.expects !== 'head' && status !== 204 && status !== 304;
    if (hasBody && hasOtherCoding(listOf('transfer-encoding', rawHeaders))) {
      this.#problem = 'it sent a transfer coding other than "chunked"';
      return NEXT.noBody;
    }
    const headers = { connection: listOf('connection', rawHeaders) };
    this.#events.onHead({ status, headers: endToEndPairs({ headers, rawHeaders }) });
    return this.isUpgraded ? NEXT.upgrade : hasBody ? NEXT.body : NEXT.noBody;
  }
}

type Head = [
  major: number,
  minor: number,
  headers: string[] | undefined,
  method: undefined,
  url: undefined,
  status: number,
  message: string,
  isUpgrade: boolean,
  keepsAlive: boolean,
];

const reasonOf = (error: Error & { readonly reason?: string }): string => error.reason ?? error.message;

function listOf(name: string, rawHeaders: readonly string[]): string {
  let options = '';
  for (let at = 0; at < rawHeaders.length; at += 2)
    if (rawHeaders[at]?.length === name.length && rawHeaders[at]?.toLowerCase() === name)
      options += `${options && ','}${rawHeaders[at + 1]}`;
  return options;
}

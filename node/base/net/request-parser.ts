/** Parses the HTTP/1 requests of one connection. */
import type { IncomingHttpHeaders } from 'node:http';
import { BodyChunks, HTTPParser, METHODS, type ParsedHead, type ParseError } from './llhttp.ts';

/** A request's line and headers, with the names and meanings of Node's `IncomingMessage`. */
export interface ParsedRequest {
  readonly method: string;
  url: string;
  readonly httpVersion: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: string[];
  readonly keepsAlive: boolean;
}

export interface RequestEvents {
  /** Returns whether the connection may change its protocol. All further bytes are then data of this request. */
  onHead(head: ParsedRequest): boolean;
  /** The chunk is a copy, and may be retained. */
  onData(chunk: Buffer): void;
  onComplete(): void;
}

/** What the parser does after a head. */
const NEXT = { body: 0, error: -1 };

/** Of these headers, Node's server retains only the first. */
const SINGLE: ReadonlySet<string> = new Set([
  'authorization',
  'content-type',
  'host',
  'user-agent',
  'referer',
]);

function headersOf(rawHeaders: readonly string[]): IncomingHttpHeaders {
  const headers: Record<string, string> = {};
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase();
    const value = rawHeaders[at + 1] as string;
    if (!Object.hasOwn(headers, name)) headers[name] = value;
    else if (!SINGLE.has(name)) headers[name] += (name === 'cookie' ? '; ' : ', ') + value;
  }
  return headers;
}

export class RequestParser {
  /** The part of a request that the bytes so far end in. */
  state: 'between' | 'head' | 'body' | 'chunks' | 'upgraded' = 'between';
  readonly #events: RequestEvents;
  readonly #parser = new HTTPParser();
  readonly #body = new BodyChunks();
  #parts: string[] = [];
  #url = '';

  constructor(events: RequestEvents) {
    this.#events = events;
    const parser = this.#parser;
    parser.initialize(HTTPParser.REQUEST, {});
    // Empty lines between requests begin none (RFC 9112, section 2.2).
    parser[HTTPParser.kOnMessageBegin] = () => {
      this.state = 'head';
    };
    parser[HTTPParser.kOnHeaders] = (part: string[], url: string) => {
      this.#parts.push(...part);
      this.#url += url;
    };
    parser[HTTPParser.kOnHeadersComplete] = this.#onHead;
    parser[HTTPParser.kOnBody] = (chunk: Buffer) => this.#body.add(chunk);
    parser[HTTPParser.kOnMessageComplete] = () => {
      // Trailers are dropped.
      this.#dropParts();
      if (this.state === 'upgraded') return;
      this.#passBody();
      this.state = 'between';
      events.onComplete();
    };
  }

  get sliceBytes(): number {
    return this.#body.sliceBytes;
  }

  /** Parses the next bytes. Returns what is wrong with them, or null. */
  read(bytes: Buffer): ParseError | null {
    // The parser stops after each request for an upgrade, also if the connection goes on with HTTP.
    for (let rest = bytes; ; ) {
      if (this.state === 'upgraded') {
        this.#body.add(Buffer.from(rest));
        break;
      }
      const parsed = this.#parser.execute(rest);
      if (typeof parsed !== 'number') return parsed;
      if (parsed === rest.length) break;
      rest = rest.subarray(parsed);
    }
    this.#passBody();
    this.#body.endSlice(bytes.length, this.state !== 'body' && this.state !== 'upgraded');
    return null;
  }

  /** Frees the parser. Do not call this from one of its events. */
  close(): void {
    this.#parser.close();
  }

  readonly #onHead = (
    ...[major, minor, given, methodNumber, url, , , isUpgrade, keepsAlive]: ParsedHead
  ): number => {
    const method = METHODS.get(methodNumber);
    if (method === undefined) return NEXT.error;
    const rawHeaders = given ?? this.#parts;
    const headers = headersOf(rawHeaders);
    const head = {
      method,
      url: url ?? this.#url,
      httpVersion: major === 1 && minor === 1 ? '1.1' : `${major}.${minor}`,
      headers,
      rawHeaders,
      keepsAlive,
    };
    this.#dropParts();
    if (this.#events.onHead(head) && isUpgrade) this.state = 'upgraded';
    else this.state = headers['transfer-encoding'] === undefined ? 'body' : 'chunks';
    return NEXT.body;
  };

  #dropParts(): void {
    if (this.#parts.length > 0) this.#parts = [];
    this.#url = '';
  }

  #passBody(): void {
    const chunk = this.#body.take();
    if (chunk !== null) this.#events.onData(chunk);
  }
}

/**
 * Parses HTTP/1 messages with llhttp, the parser inside node:http. Node's server and client around that parser take
 * several times the CPU time per message, and read without regard to other connections.
 */
import { maxHeaderSize } from 'node:http';
import { createRequire } from 'node:module';
import { FIRST_SLICE_BYTES, MAX_SLICE_BYTES } from '../lib/paced-reader.ts';
import { ResponseChunks } from './response-chunks.ts';

interface Llhttp {
  [callback: number]: unknown;
  initialize(type: number, resource: object, maxHeadBytes: number, leniency: number): void;
  /** Returns the number of bytes that were parsed. */
  execute(bytes: Uint8Array): number | ParseError;
  close(): void;
}

export type ParseError = Error & { readonly code?: string; readonly reason?: string };

type Constant =
  | 'REQUEST'
  | 'RESPONSE'
  | 'kLenientOptionalCRBeforeLF'
  | `kOn${'MessageBegin' | 'Headers' | 'HeadersComplete' | 'Body' | 'MessageComplete'}`;

/** Node does not document this module. The tests of both parsers cover it for the Node release that fsched pins. */
const common = createRequire(import.meta.url)('node:_http_common') as {
  readonly HTTPParser: (new () => Llhttp) & Readonly<Record<Constant, number>>;
  readonly methods: readonly string[];
};
export const { HTTPParser } = common;

/** The methods of HTTP by llhttp's number. Node's list omits those of RTSP and HTTP/2, which come before QUERY. */
export const METHODS: ReadonlyMap<number, string> = new Map(
  common.methods.map((name, at) => [name === 'QUERY' ? 46 : at, name]),
);

export interface MessageHead {
  readonly httpVersion: string;
  readonly rawHeaders: string[];
  /** llhttp's number of a request's method. */
  readonly method: number;
  readonly url: string;
  readonly status: number;
  readonly isUpgrade: boolean;
  readonly keepsAlive: boolean;
}

/** The length of a body. It is infinite for a body that ends with the connection. */
export type Framing = number | 'chunks' | 'invalid';

export interface MessageEvents {
  onHead(head: MessageHead): Framing;
  /** The chunk is a copy, and may be retained. */
  onData(chunk: Buffer): void;
  onComplete(): void;
}

/** What llhttp does after a head. */
const NEXT = { body: 0, stop: 2, error: -1 };
/** The number of chunks that the parser reads in about half a turn. */
const CHUNKS_PER_SLICE = 128;
const MIN_SLICE_BYTES = 1024;
const isText = (byte: number | undefined): boolean => byte !== 0x0d && byte !== 0x0a;

/** llhttp reads heads and the chunks of requests. A body with a length is only counted, which saves callbacks from C++. */
export class MessageParser {
  /** The part of a message that the bytes so far end in. */
  state: 'between' | 'head' | 'body' | 'chunks' | 'invalid' = 'between';
  /** The most bytes that the next `read` should get. */
  sliceBytes = FIRST_SLICE_BYTES;
  readonly #parser = new HTTPParser();
  readonly #events: MessageEvents;
  readonly #reset: () => void;
  readonly #readsResponses: boolean;
  #responseChunks: ResponseChunks | null = null;
  /** The parts of a long head. */
  #parts: { readonly rawHeaders: string[]; url: string } | null = null;
  #missingBytes = 0;
  #chunks: Buffer[] = [];
  #chunksInSlice = 0;

  constructor(type: number, leniency: number, events: MessageEvents) {
    const parser = this.#parser;
    this.#events = events;
    this.#readsResponses = type === HTTPParser.RESPONSE;
    this.#reset = () => parser.initialize(type, events, maxHeaderSize, leniency);
    this.#reset();
    parser[HTTPParser.kOnHeaders] = (part: string[], url: string) => {
      this.#parts ??= { rawHeaders: [], url: '' };
      this.#parts.rawHeaders.push(...part);
      this.#parts.url += url;
    };
    parser[HTTPParser.kOnHeadersComplete] = this.#onHead;
    parser[HTTPParser.kOnBody] = this.#onChunk;
  }

  /** Parses the next bytes. Returns what is wrong with them, or null. */
  read(bytes: Buffer): ParseError | null {
    for (let rest = bytes; rest.length > 0;) {
      const parsed = this.state === 'body' ? this.#count(rest) : (this.#decode(rest) ?? this.#execute(rest));
      if (typeof parsed !== 'number') return parsed;
      if (this.state === 'body' && this.#missingBytes === 0) this.#complete();
      if (parsed === rest.length) break;
      rest = rest.subarray(parsed);
    }
    const count = this.#chunksInSlice;
    this.#chunksInSlice = 0;
    if (this.state === 'body') this.sliceBytes = MAX_SLICE_BYTES;
    else if (count === 0) this.sliceBytes = FIRST_SLICE_BYTES;
    else {
      const fitting = Math.floor((CHUNKS_PER_SLICE * bytes.length) / count);
      this.sliceBytes = Math.max(MIN_SLICE_BYTES, Math.min(MAX_SLICE_BYTES / 2, fitting));
    }
    return null;
  }

  /** Call this at the end of the connection, which completes a body that has neither a length nor chunks. */
  finish(): void {
    if (this.state === 'body' && this.#missingBytes === Number.POSITIVE_INFINITY) this.#complete();
  }

  /** Frees the parser. Do not call this from one of its events. */
  close(): void {
    this.#parser.close();
  }

  #count(bytes: Buffer): number {
    const length = Math.min(bytes.length, this.#missingBytes);
    this.#missingBytes -= length;
    this.#events.onData(Buffer.from(length < bytes.length ? bytes.subarray(0, length) : bytes));
    return length;
  }

  /** Returns null unless the bytes are chunks of a response. */
  #decode(bytes: Buffer): number | ParseError | null {
    const chunks = this.#responseChunks;
    if (chunks === null) return null;
    const parsed = chunks.read(bytes, this.#onChunk);
    if (chunks.isComplete) this.#complete();
    else this.#passChunks();
    return parsed;
  }

  #execute(bytes: Buffer): number | ParseError {
    // Empty lines between messages begin none (RFC 9112, section 2.2).
    if (this.state === 'between' && (isText(bytes[0]) || bytes.some(isText))) this.state = 'head';
    const parsed = this.#parser.execute(bytes);
    this.#passChunks();
    if (typeof parsed !== 'number') return parsed;
    const isUnfinished = this.state === 'head' || (this.state === 'chunks' && !this.#readsResponses);
    // After a stop or a request for an upgrade, Node reports an error only as a wrong count, until the parser is reset.
    if (this.state === 'invalid' || (isUnfinished && parsed !== bytes.length))
      return new Error('invalid message');
    if (!isUnfinished) this.#reset();
    return parsed;
  }

  readonly #onHead = (
    major: number,
    minor: number,
    headers: string[] | undefined,
    method: number,
    target: string | undefined,
    status: number,
    _reason: string,
    isUpgrade: boolean,
    keepsAlive: boolean,
  ): number => {
    const httpVersion = major === 1 && minor === 1 ? '1.1' : `${major}.${minor}`;
    const rawHeaders = headers ?? this.#parts?.rawHeaders ?? [];
    const url = target ?? this.#parts?.url ?? '';
    const framing = this.#events.onHead({
      httpVersion,
      rawHeaders,
      method,
      url,
      status,
      isUpgrade,
      keepsAlive,
    });
    this.#parts = null;
    if (framing === 'invalid') {
      this.state = 'invalid';
      return NEXT.error;
    }
    const isChunked = framing === 'chunks';
    const continues = isChunked && !this.#readsResponses;
    if (isChunked && this.#readsResponses) this.#responseChunks = new ResponseChunks();
    // llhttp cannot be stopped at the end of a chunked body.
    this.#parser[HTTPParser.kOnMessageComplete] = continues ? this.#onMessageComplete : null;
    this.#parser[HTTPParser.kOnMessageBegin] = continues ? this.#begin : null;
    this.state = isChunked ? 'chunks' : 'body';
    this.#missingBytes = isChunked ? 0 : framing;
    return continues ? NEXT.body : NEXT.stop;
  };

  readonly #onChunk = (chunk: Buffer): void => {
    this.#chunks.push(chunk);
    this.#chunksInSlice += 1;
  };

  readonly #begin = (): void => {
    this.state = 'head';
  };

  /** Node may retain this callback after a chunked request, and call it at the head of the next one. */
  readonly #onMessageComplete = (): void => {
    if (this.state === 'chunks') this.#complete();
  };

  readonly #complete = (): void => {
    // Trailers are dropped.
    this.#parts = null;
    this.#responseChunks = null;
    this.#passChunks();
    this.state = 'between';
    this.#events.onComplete();
  };

  /** The chunks of one slice are joined. Those of a request are already copies. */
  #passChunks(): void {
    const chunks = this.#chunks;
    if (chunks.length === 0) return;
    this.#chunks = [];
    const isCopy = chunks.length === 1 && !this.#readsResponses;
    this.#events.onData(isCopy ? (chunks[0] as Buffer) : Buffer.concat(chunks));
  }
}

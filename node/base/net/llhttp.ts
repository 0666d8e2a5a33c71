/**
 * llhttp, the HTTP parser inside node:http. Node's server and client around that parser take several times the CPU time
 * per message, and read without regard to other connections.
 */
import { createRequire } from 'node:module';
import { FIRST_SLICE_BYTES, MAX_SLICE_BYTES } from '../lib/paced-reader.ts';

export interface Llhttp {
  [callback: number]: unknown;
  initialize(type: number, resource: object, maxHeadBytes?: number, leniency?: number): void;
  /** Returns the number of bytes that were parsed. */
  execute(bytes: Uint8Array): number | ParseError;
  finish(): Error | undefined;
  close(): void;
}

export type ParseError = Error & { readonly code?: string; readonly reason?: string };

type Constant =
  | 'REQUEST'
  | 'RESPONSE'
  | `kLenient${'OptionalCRBeforeLF' | 'SpacesAfterChunkSize'}`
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

/** The arguments of `kOnHeadersComplete`. A long head has come through `kOnHeaders`, and has no `headers` here. */
export type ParsedHead = [
  major: number,
  minor: number,
  headers: string[] | undefined,
  method: number,
  url: string | undefined,
  status: number,
  message: string,
  isUpgrade: boolean,
  keepsAlive: boolean,
];

/** The number of chunks that the parser reads in about half a turn. */
const CHUNKS_PER_SLICE = 128;
const MIN_SLICE_BYTES = 1024;

/** Joins the chunks of a body that one slice contains, and chooses the size of the next slice from their number. */
export class BodyChunks {
  sliceBytes = FIRST_SLICE_BYTES;
  #chunks: Buffer[] = [];
  #count = 0;

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#count += 1;
  }

  /** Returns null if there is no chunk. */
  take(): Buffer | null {
    const chunks = this.#chunks;
    if (chunks.length <= 1) return chunks.pop() ?? null;
    this.#chunks = [];
    return Buffer.concat(chunks);
  }

  /** @param isChunked whether chunks or another message may follow; otherwise the rest of a plain body does */
  endSlice(bytes: number, isChunked: boolean): void {
    const count = this.#count;
    this.#count = 0;
    if (!isChunked) this.sliceBytes = MAX_SLICE_BYTES;
    else if (count === 0) this.sliceBytes = FIRST_SLICE_BYTES;
    else {
      const fitting = Math.floor((CHUNKS_PER_SLICE * bytes) / count);
      this.sliceBytes = Math.max(MIN_SLICE_BYTES, Math.min(MAX_SLICE_BYTES / 2, fitting));
    }
  }
}

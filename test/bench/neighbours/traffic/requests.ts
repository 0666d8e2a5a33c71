/** Writes the HTTP requests of the loads. */
import { type Signer, signedHeaders } from '../../../support/lambda/sign.ts';
import type { Load } from './loads.ts';

export const PROTECTED = 'a';
export const NEIGHBOUR = 'b';

/** Where the clients of both tenants connect. */
export interface Front {
  /** An origin with an IP address, such as `http://127.0.0.1:8200`. */
  readonly rest: string;
  readonly urls: string;
  /** The certificate authority of HTTPS origins. */
  readonly ca?: string | undefined;
  /** The neighbour's credentials. */
  readonly token: string;
  readonly signer: Signer;
}

export interface Request {
  readonly origin: string;
  readonly ca?: string | undefined;
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export const hostOf = (name: string, tenant: string): string => `${name}.${tenant}.localhost`;

/** Returns a JSON object of exactly `bytes` bytes that is mostly small objects, which are costly to parse. */
export function eventOf(bytes: number): string {
  const item = '{"a": 1234}, ';
  const items = item.repeat(Math.floor((bytes - '{"items": [0]}'.length) / item.length));
  return `${`{"items": [${items}0]`.padEnd(bytes - 1)}}`;
}

/** A function gets its order in the query at a URL, and otherwise as its event. */
export function requestOf({ entry, shape }: Load, front: Front): Request {
  const order = { ...shape.down, ...(shape.logLines && { lines: shape.logLines }) };
  const isUrl = entry.listener === 'urls';
  const query = Object.entries(order).map(([name, value]) => `${name}=${value}`);
  const url = isUrl && query.length > 0 ? `${entry.path}?${query.join('&')}` : entry.path;
  const smallBody = isUrl ? '' : JSON.stringify(order);
  const body = shape.up ? eventOf(shape.up.bytes) : smallBody;
  const method = body === '' ? 'GET' : 'POST';
  const plain = {
    host: isUrl ? hostOf(entry.name, NEIGHBOUR) : 'localhost',
    ...(body !== '' && { 'content-type': 'application/json' }),
    ...(entry.credentials === 'token' && { authorization: `Bearer ${front.token}` }),
    ...(shape.closes && { connection: 'close' }),
    ...entry.headers,
  };
  const headers =
    entry.credentials === 'signature'
      ? signedHeaders(front.signer, { method, url, headers: plain, body })
      : plain;
  return { origin: front[entry.listener], ca: front.ca, method, url, headers, body };
}

/** @param chunkBytes selects chunked transfer coding. The body must be ASCII. */
export function bytesOf({ method, url, headers, body }: Request, chunkBytes?: number): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = `${method} ${url} HTTP/1.1\r\n${lines.join('')}`;
  if (body === '') return `${head}\r\n`;
  if (chunkBytes === undefined) return `${head}content-length: ${body.length}\r\n\r\n${body}`;
  const chunks = piecesOf(body, chunkBytes).map((piece) => `${piece.length.toString(16)}\r\n${piece}\r\n`);
  return `${head}transfer-encoding: chunked\r\n\r\n${chunks.join('')}0\r\n\r\n`;
}

export const piecesOf = (text: string, size: number): string[] =>
  Array.from({ length: Math.ceil(text.length / size) }, (_, index) =>
    text.slice(index * size, (index + 1) * size),
  );

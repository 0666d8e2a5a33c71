/** Adds Vercel's helpers to Node's request and response. See https://vercel.com/docs/functions/runtimes/node-js. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { parse as parseQuery } from 'node:querystring';
import { parseCookie } from 'cookie';
import { BodyError, guarded, type Listener, peekBody } from './listener.ts';

/** Vercel's limit. A handler can still read a larger body from the stream. */
const MAX_BODY_BYTES = 4_500_000;

const fieldsOf = (text: string): object => ({ ...parseQuery(text, '&', '=', { maxKeys: 0 }) });

function parseJson(body: Buffer): unknown {
  try {
    return body.length === 0 ? {} : JSON.parse(body.toString());
  } catch {
    throw new BodyError(400, 'Invalid JSON');
  }
}

const PARSERS = new Map<string, (body: Buffer) => unknown>([
  ['application/json', parseJson],
  ['application/x-www-form-urlencoded', (body) => fieldsOf(body.toString())],
  ['application/octet-stream', (body) => body],
  ['text/plain', (body) => body.toString()],
]);

function defineLazily(target: object, name: string, compute: () => unknown): void {
  const set = (value: unknown): unknown =>
    Reflect.get(Object.defineProperty(target, name, { value, writable: true, enumerable: true }), name);
  Object.defineProperty(target, name, { configurable: true, get: () => set(compute()), set });
}

const RESPONSE_HELPERS = {
  status(this: ServerResponse, status: number): ServerResponse {
    this.statusCode = status;
    return this;
  },
  redirect(this: ServerResponse, ...given: [url: string] | [status: number, url: string]): ServerResponse {
    const [status, location] = given.length === 1 ? [307, given[0]] : given;
    return this.writeHead(status, { location }).end();
  },
  json(this: ServerResponse, value: unknown): ServerResponse {
    if (!this.hasHeader('content-type')) this.setHeader('content-type', 'application/json; charset=utf-8');
    return this.end(JSON.stringify(value));
  },
  send(this: ServerResponse, body: unknown): ServerResponse {
    if (body === undefined || body === null) return this.end();
    if (typeof body !== 'string' && !Buffer.isBuffer(body)) return RESPONSE_HELPERS.json.call(this, body);
    const type = String(
      this.getHeader('content-type') ?? (Buffer.isBuffer(body) ? 'application/octet-stream' : 'text/html'),
    );
    const needsCharset = typeof body === 'string' && !/charset=/i.test(type);
    return this.setHeader('content-type', needsCharset ? `${type}; charset=utf-8` : type).end(body);
  },
};

function addHelpers(incoming: IncomingMessage, outgoing: ServerResponse): void {
  Object.assign(outgoing, RESPONSE_HELPERS);
  defineLazily(incoming, 'query', () => fieldsOf(incoming.url?.split(/\?(.*)/s)[1] ?? ''));
  defineLazily(incoming, 'cookies', () => ({ ...parseCookie(incoming.headers.cookie ?? '') }));
}

/** @param awaitsStreams whether to wait for a body of unknown length too, which rules out streaming in both directions */
export const withHelpers =
  (listener: Listener, awaitsStreams: boolean): Listener =>
  (incoming, outgoing) => {
    addHelpers(incoming, outgoing);
    const {
      'content-type': type = '',
      'content-length': length,
      'transfer-encoding': coding,
    } = incoming.headers;
    const parse = PARSERS.get(type.split(';', 1).join().trim().toLowerCase());
    if (parse === undefined || (coding !== undefined && !awaitsStreams)) return listener(incoming, outgoing);
    const listen = (body: Buffer): Promise<void> => {
      defineLazily(incoming, 'body', () => {
        if (body.length > MAX_BODY_BYTES)
          throw new BodyError(413, `the body exceeds ${MAX_BODY_BYTES} bytes`);
        return parse(body);
      });
      return guarded(outgoing, () => listener(incoming, outgoing));
    };
    return coding === undefined && !Number(length)
      ? listen(Buffer.alloc(0))
      : peekBody(incoming, MAX_BODY_BYTES, listen);
  };

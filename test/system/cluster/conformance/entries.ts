/** The ways to call a function. Each entry writes a call as an HTTP request, and reads the result from the response. */
import { randomUUID } from 'node:crypto';
import { EventStreamCodec } from '@smithy/core/event-streams';
import { signedHeaders } from '../../../support/lambda/sign.ts';
import type { Response } from './connection.ts';
import type { Order, Program, Variant } from './programs.ts';

export const TENANT = 'shop';
/** Has functions and routes with the same names. Their marks start with this name. */
export const OTHER_TENANT = 'other';

/** A response of POST /tokens. */
export interface Token {
  readonly id: string;
  readonly token: string;
  readonly aws_access_key_id: string;
  readonly aws_secret_access_key: string;
}

export interface Request {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface Entry {
  readonly name: string;
  readonly listener: 'REST' | 'URL';
  readonly program: Program;
  readonly credentials: 'bearer' | 'signature' | 'local user';
  readonly response: 'value' | 'stream' | 'websocket';
  /** The label of its requests in metrics and spans. */
  readonly route: string;
  /** Replaces `route` in the spans of the main variant. */
  readonly routePath?: string;
  readonly requestIdHeader: string;
  /** The status of a call whose function throws. */
  readonly failedStatus: number;
  request(variant: Variant, order: Order): Request;
  /** Returns the function's output in a response with the status 200 or 101, or null if it reports a failure. */
  output(response: Response): Buffer | null;
}

export const nameOf = (program: Program, variant: Variant): string =>
  ({ main: program, alias: `${program}@live`, solo: `${program}-solo` })[variant];

const post = (url: string, headers: Request['headers'], order: Order): Request => ({
  method: 'POST',
  url,
  body: JSON.stringify(order),
  headers: { 'content-type': 'application/json', ...headers },
});
const hostOf = (label: string): string => `${label.replace('@', '--')}.${TENANT}.localhost`;
const API = { host: 'localhost', 'fsched-tenant': TENANT };

const INVOKE: Entry = {
  name: 'invoke',
  listener: 'REST',
  program: 'handler',
  credentials: 'bearer',
  response: 'value',
  route: '/functions/:name/invoke',
  requestIdHeader: 'fsched-request-id',
  failedStatus: 422,
  request: (variant, order) => post(`/functions/${nameOf('handler', variant)}/invoke`, API, order),
  output: ({ body }) => body,
};

const url = (name: string, program: Program): Entry => ({
  name,
  listener: 'URL',
  program,
  credentials: 'bearer',
  route: '/function-url',
  requestIdHeader: 'x-amzn-requestid',
  failedStatus: program === 'server' ? 500 : 502,
  response: program === 'handler' ? 'value' : 'stream',
  request: (variant, order) => post('/a%2Fb', { host: hostOf(nameOf(program, variant)) }, order),
  output: ({ body }) => body,
});

const WEBSOCKET: Entry = {
  ...url('WebSocket', 'server'),
  response: 'websocket',
  request: (variant, order) => ({
    method: 'GET',
    url: '/a%2Fb',
    body: '',
    headers: {
      host: hostOf(nameOf('server', variant)),
      connection: 'Upgrade',
      upgrade: 'websocket',
      'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
      'x-order': JSON.stringify(order),
    },
  }),
  output: ({ body }) => body.subarray(4, 4 + body.readUInt16BE(2)),
};

/** Like an SDK, the entry sends an invocation id with every call. */
const lambda = (name: string, program: Program, route: string): Omit<Entry, 'response' | 'output'> => ({
  name,
  listener: 'REST',
  program,
  credentials: 'signature',
  route,
  requestIdHeader: 'x-amzn-requestid',
  failedStatus: 200,
  request(variant, order) {
    const path = route.replace(':name', nameOf(program, variant).replace('@', '%3A'));
    return post(path, { ...API, 'amz-sdk-invocation-id': order.tag ?? randomUUID() }, order);
  },
});

const codec = new EventStreamCodec(
  (bytes) => Buffer.from(bytes).toString(),
  (text) => Buffer.from(text),
);

/** Joins the `PayloadChunk` events. The stream has failed unless it ends with an `InvokeComplete` without an error. */
function payloadOf({ body }: Response): Buffer | null {
  const events = [];
  for (let at = 0; at < body.length; at += body.readUInt32BE(at))
    events.push(codec.decode(body.subarray(at, at + body.readUInt32BE(at))));
  const last = events.pop();
  if (last?.headers[':event-type']?.value !== 'InvokeComplete') return null;
  return Buffer.from(last.body).includes('ErrorCode') ? null : Buffer.concat(events.map(({ body }) => body));
}

export const ENTRIES: readonly Entry[] = [
  INVOKE,
  { ...INVOKE, name: 'local invoke', credentials: 'local user' },
  url('handler URL', 'handler'),
  {
    ...url('route', 'handler'),
    routePath: '/main/{rest+}',
    request: (variant, order) => post(`/${variant}/a`, { host: hostOf('api') }, order),
  },
  url('server URL', 'server'),
  url('streaming handler', 'streamer'),
  WEBSOCKET,
  {
    ...lambda('Lambda Invoke', 'handler', '/2015-03-31/functions/:name/invocations'),
    response: 'value',
    output: ({ headers, body }) => (headers['x-amz-function-error'] === undefined ? body : null),
  },
  {
    ...lambda('Lambda stream', 'streamer', '/2021-11-15/functions/:name/response-streaming-invocations'),
    response: 'stream',
    output: payloadOf,
  },
];

/** Addresses a request to the function with the same name in another tenant. */
export const inTenant = (headers: Request['headers'], tenant: string): Request['headers'] =>
  'fsched-tenant' in headers
    ? { ...headers, 'fsched-tenant': tenant }
    : { ...headers, host: String(headers.host).replace(`.${TENANT}.`, `.${tenant}.`) };

export function withCredentials({ credentials }: Entry, request: Request, token: Token | null): Request {
  if (token === null || credentials === 'local user') return request;
  const headers =
    credentials === 'bearer'
      ? { ...request.headers, authorization: `Bearer ${token.token}` }
      : signedHeaders({ id: token.aws_access_key_id, secret: token.aws_secret_access_key }, request);
  return { ...request, headers };
}

export function bytesOf({ method, url, headers, body }: Request): string {
  const all = { ...headers, ...(body !== '' && { 'content-length': body.length }) };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return `${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n${body}`;
}

/** Turns a function of a `Request` into a request listener, which is what the router calls for every form of handler. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { fetchNodeHandler, NodeRequest, sendNodeResponse } from 'srvx/node';
import type { FetchPlan } from '../../../../protocols/schema/fetch.ts';
import { isResponse } from '../javascript/results.ts';
import type { Parameters } from './patterns.ts';

/** What all handlers of a process share. */
export interface Host extends Pick<FetchPlan, 'platform'> {
  readonly env: Record<string, unknown>;
  readonly waitUntil: (work: unknown) => void;
}

export type Listener = (
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  parameters?: Parameters,
) => unknown;
export type WebHandler = (request: Request, parameters: Parameters) => unknown;

/** The request that each connection has carried last. */
const REQUESTS = new WeakMap<Socket, Request>();

function removeHeader(incoming: IncomingMessage, name: string): void {
  if (incoming.headers[name] === undefined) return;
  incoming.rawHeaders = incoming.rawHeaders.filter(
    (_, at, all) => all[at - (at % 2)]?.toLowerCase() !== name,
  );
  delete incoming.headers[name];
}

/** A proxy appends to what the client has sent. */
export const clientAddressIn = (forwardedFor: string | null | undefined): string | undefined =>
  forwardedFor?.slice(forwardedFor.lastIndexOf(',') + 1).trim();

/** @param name the header that handlers trust, because their platform overwrites it */
export const withClientAddress =
  (listener: Listener, name: string): Listener =>
  (incoming, outgoing) => {
    const address = clientAddressIn(incoming.headers['x-forwarded-for']?.toString());
    removeHeader(incoming, name);
    if (address !== undefined) {
      incoming.rawHeaders.push(name, address);
      incoming.headers[name] = address;
    }
    return listener(incoming, outgoing);
  };

function requestOf(req: IncomingMessage, res: ServerResponse): Request {
  // `fetch` refuses this header, which a proxy would pass on.
  removeHeader(req, 'transfer-encoding');
  // Only the node can connect, and it has checked the forwarded headers.
  const request = new NodeRequest({ req, res, trustProxy: true });
  REQUESTS.set(req.socket, request);
  return request;
}

/**
 * The node half-closes a connection whose client has left, and counts the request until its response begins. So a
 * handler that ignores the signal still occupies one of the instance's slots.
 */
export function createFetchServer(listener: Listener): Server {
  const responses = new WeakMap<Socket, ServerResponse>();
  // The node limits requests. These timers would expire while the instance is frozen.
  const timeouts = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
  const server = createServer(timeouts, (incoming, outgoing) => {
    responses.set(incoming.socket, outgoing);
    void guarded(outgoing, () => listener(incoming, outgoing));
  });
  return Object.assign(server, { httpAllowHalfOpen: true }).on('connection', (socket: Socket) =>
    socket.on('end', () => {
      const outgoing = responses.get(socket);
      if (outgoing === undefined || outgoing.writableEnded) return;
      if (outgoing.headersSent) socket.destroy();
      else Object(REQUESTS.get(socket))._abortController?.abort();
    }),
  );
}

/** Copies an instance of a library's own class, such as GraphQL Yoga's. */
function standardResponse({ body, headers, status, statusText }: Response): Response {
  const cookies = headers.getSetCookie?.().map((cookie): [string, string] => ['set-cookie', cookie]);
  const others = [...headers].filter(([name]) => name !== 'set-cookie' || cookies === undefined);
  return new Response(body && ReadableStream.from(body), {
    headers: [...others, ...(cookies ?? [])],
    status,
    statusText,
  });
}

export function responseOf(returned: unknown): Response {
  if (returned instanceof Response) return returned;
  if (isResponse(returned)) return standardResponse(returned);
  throw new TypeError(
    `the handler must return a Response, but it returned ${returned === null ? null : typeof returned}`,
  );
}

export function sendResponse(outgoing: ServerResponse, returned: unknown): Promise<void> {
  const response = responseOf(returned);
  // As in workerd, the body decides. A handler that edits a fetched body copies the old length with the other headers.
  if (outgoing.req.method !== 'HEAD' && response.headers.has('content-length') && response.url === '')
    response.headers.delete('content-length');
  const sent = sendNodeResponse(outgoing, response);
  // The client of an event stream needs the head before the first event.
  if (!outgoing.writableEnded) setImmediate(() => outgoing.writableEnded || outgoing.flushHeaders());
  return sent;
}

export const listenerOf =
  (handler: WebHandler): Listener =>
  async (incoming, outgoing, parameters = {}) =>
    sendResponse(outgoing, await handler(requestOf(incoming, outgoing), parameters));

/** Calls a listener without a connection. */
export const responseFrom = (listener: Listener, request: Request): Promise<Response> =>
  fetchNodeHandler(
    (incoming: IncomingMessage, outgoing: ServerResponse) =>
      guarded(outgoing, () => listener(incoming, outgoing)),
    request,
  );

/** Reads up to `limit` + 1 bytes of a request's body, and leaves them in the stream. */
export function peekBody(incoming: IncomingMessage, limit: number, then: (body: Buffer) => void): void {
  const onReadable = (): void => {
    const body: Buffer | null = incoming.read(limit + 1);
    if (body === null && !incoming.complete) return;
    incoming.off('readable', onReadable);
    if (body !== null) incoming.unshift(body);
    // Without a delay, because an empty body ends in the next tick.
    then(body ?? Buffer.alloc(0));
  };
  incoming.on('readable', onReadable);
}

/** Runs a listener. Its error goes to the log, and never to the client. */
export async function guarded(outgoing: ServerResponse, listen: () => unknown): Promise<void> {
  try {
    await listen();
  } catch (error) {
    const { name, code } = Object(error);
    // Otherwise a client that leaves could make the function count as failing. The status is nginx's.
    const isAborted = outgoing.req.socket.readableEnded && (name === 'AbortError' || code === 'ECONNRESET');
    const status = error instanceof BodyError ? error.status : isAborted ? 499 : 500;
    if (status === 500) console.error(error);
    if (outgoing.writableEnded) return;
    if (outgoing.headersSent) return void outgoing.destroy();
    for (const name of outgoing.getHeaderNames()) outgoing.removeHeader(name);
    sendText(outgoing, status, error instanceof BodyError ? error.message : 'Internal Server Error');
  }
}

export function sendText(outgoing: ServerResponse, status: number, text: string, headers: object = {}): void {
  const own = { 'content-type': 'text/plain; charset=utf-8', 'content-length': Buffer.byteLength(text) };
  outgoing.writeHead(status, { ...own, ...headers }).end(text);
}

/** The client's body cannot be given to the handler. */
export class BodyError extends Error {
  readonly code = 'BAD_BODY';
  readonly status: 400 | 413;

  constructor(status: 400 | 413, message: string) {
    super(message);
    this.status = status;
  }
}

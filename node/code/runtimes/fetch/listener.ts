/** Turns a function of a `Request` into a request listener, which is what the router calls for every form of handler. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { fetchNodeHandler, NodeRequest } from 'srvx/node';
import type { FetchPlan } from '../../../../protocols/schema/fetch.ts';
import type { Parameters } from './patterns.ts';
import { sendResponse } from './send-response.ts';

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

/** The request that each connection has carried last. A `Request` follows its signal only while it is referenced. */
const REQUESTS = new WeakMap<Socket, { readonly adapted: Request; readonly request: Request }>();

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

/** Handlers never get the adapter's own class. Its shortcuts would forward an empty body in place of a used one. */
function requestOf(req: IncomingMessage, res: ServerResponse, redirect: Request['redirect']): Request {
  // `fetch` refuses this header, which a proxy would pass on.
  removeHeader(req, 'transfer-encoding');
  // Only the node can connect, and it has checked the forwarded headers.
  const adapted = new NodeRequest({ req, res, trustProxy: true });
  const { url, method, headers, body, signal } = adapted;
  const request = new Request(url, { method, headers, body, signal, redirect, duplex: 'half' });
  REQUESTS.set(req.socket, { adapted, request });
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
      else Object(REQUESTS.get(socket)?.adapted)._abortController?.abort();
    }),
  );
}

/** @param redirect what `fetch` does with a redirect if the handler passes its request on */
export const listenerOf =
  (handler: WebHandler, redirect: Request['redirect']): Listener =>
  async (incoming, outgoing, parameters = {}) =>
    // The Fetch standard has no `Request` with this method.
    incoming.method === 'TRACE'
      ? sendText(outgoing, 405, 'Method Not Allowed')
      : sendResponse(outgoing, await handler(requestOf(incoming, outgoing, redirect), parameters));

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

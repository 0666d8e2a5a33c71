/** A REST server on a stub of its node, over real HTTP on a free port of loopback. */

import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';
import { LocalCallers, trustedUsers } from '../../../../../node/api/rest/local-callers.ts';
import { createRestServer, type RestServer } from '../../../../../node/api/rest/server.ts';
import type { Authority } from '../../../../../node/api/service/local-node.ts';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { SocketOwners } from '../../../../../node/base/os/socket-owners.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import { permitFor } from '../../../../support/builders/permits.ts';
import { eventually } from '../../../../support/eventually.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { fakeGateways, type GatewayChanges } from './fake-gateways.ts';
import { StubNode } from './stub-node.ts';

export interface Reply {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
  // The parsed body. It is untyped, because the tests inspect responses of any shape.
  readonly json: Record<string, unknown>;
}

interface RestParts {
  readonly clock?: Clock;
  readonly gateways?: GatewayChanges;
  readonly trusts?: ReturnType<typeof localUser>;
}

export interface Rest extends AsyncDisposable {
  readonly server: RestServer;
  readonly stub: StubNode;
  readonly url: string;
  readonly port: number;
  call(method: string, path: string, body?: unknown, headers?: Record<string, string>): Promise<Reply>;
  form(form: FormData, path?: string): Promise<Reply>;
}

/** Trusts the user who runs the tests, like a node whose programs run as other users. */
export const localUser = (
  callers = new LocalCallers(
    { trusted: () => trustedUsers(process.geteuid?.() ?? -1, false) },
    { owners: new SocketOwners() },
  ),
) => callers.trusted.bind(callers);
/** Trusts no local user, so every request without a token is anonymous. */
export const nobodyTrusted = async (): Promise<null> => null;

export async function startRest(
  options: Partial<RestOptions> = {},
  stub = new StubNode(),
  { clock = systemClock, trusts = localUser(), gateways }: RestParts = {},
): Promise<Rest> {
  const createGateways = fakeGateways(stub, clock, gateways);
  const server = createRestServer(
    { port: 0, masterRetryMs: 5, electionGraceMs: 0, stopTimeoutMs: 200, lingerMs: 500, ...options },
    {
      permitFor,
      services: stub.services,
      logger: silentLogger,
      clock,
      random: systemRandom,
      localUser: trusts,
      createGateways,
    },
  );
  const { port } = await server.start();
  const send = (method: string, path: string, body: string | undefined, headers: Record<string, string>) =>
    new Promise<Reply>((resolve, reject) => {
      // Use node:http, because fetch does not let a test set Host or omit Content-Type.
      const request = httpRequest({ port, host: '127.0.0.1', method, path, headers, agent: false });
      request.on('error', reject);
      request.on('response', (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('error', reject);
        const answered = () => {
          const text = Buffer.concat(chunks).toString();
          const isJson = text !== '' && /json/.test(response.headers['content-type'] ?? '');
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            text,
            json: isJson ? JSON.parse(text) : {},
          });
        };
        response.on('end', answered);
        // An event stream never ends, so resolve on its first chunk.
        if (response.headers['content-type'] === 'text/event-stream')
          response.once('data', () => {
            answered();
            response.destroy();
          });
      });
      request.end(body);
    });
  return {
    server,
    stub,
    port,
    url: server.url,
    call: (method, path, body, headers = {}) => {
      if (body === undefined) return send(method, path, undefined, headers);
      if (typeof body === 'string') return send(method, path, body, headers);
      return send(method, path, JSON.stringify(body), { 'content-type': 'application/json', ...headers });
    },
    form: async (form, path = '/controller/task/new') => {
      const response = await fetch(`${server.url}${path}`, { method: 'POST', body: form });
      const text = await response.text();
      return {
        status: response.status,
        headers: Object.fromEntries(response.headers),
        text,
        json: JSON.parse(text) as Record<string, unknown>,
      };
    },
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

/** Sends raw bytes and returns everything received until the connection closes or `until` matches. */
export function sendRaw(port: number, bytes: string | Buffer, until?: RegExp): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(bytes));
    let received = '';
    socket.on('data', (chunk) => {
      received += chunk.toString('latin1');
      if (until?.test(received)) socket.destroy();
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(received));
  });
}

/** Opens connections that cannot be evicted, because each has a request whose body is due. */
export async function busyConnections({ port, stub }: Rest, count: number): Promise<Socket[]> {
  stub.addToken('busy', 'submit');
  const head =
    'POST /submit HTTP/1.1\r\nHost: n\r\nAuthorization: Bearer busy\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n';
  const sockets = Array.from({ length: count }, () => connect(port, '127.0.0.1').on('error', () => {}));
  for (const socket of sockets) socket.write(head);
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  return sockets;
}

export async function until(condition: () => boolean, what = 'condition'): Promise<void> {
  await eventually(what, condition);
}

/**
 * Returns the `Authority` value that makes a node forward its requests to the master `to`. A test can cut the streams
 * that are opened to that master.
 */
export function other(
  to: Rest,
  name = 'node-m',
  from = 'node-a',
): Extract<Authority, { kind: 'other' }> & { readonly streams: Duplex[] } {
  const streams: Duplex[] = [];
  return {
    kind: 'other',
    master: name,
    streams,
    open: async () => {
      const [near, far] = duplexPair();
      streams.push(near);
      // Closing either end closes the other, as on a real connection.
      near.once('close', () => far.destroy());
      far.once('close', () => near.destroy());
      to.server.acceptForwarded(far, from);
      return near;
    },
  };
}

/** Starts a node that forwards its requests to `master`. */
export async function startFollower(master: Rest, options: Partial<RestOptions> = {}): Promise<Rest> {
  const follower = await startRest(options);
  follower.stub.authorityNow = other(master);
  return follower;
}

export const noMasterAuthority: Authority = {
  kind: 'none',
  reason: 'An election is going on.',
  retryAfterSeconds: 1,
};

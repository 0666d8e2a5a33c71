/**
 * The HTTP proxy of one build (RFC 9110, sections 7.6 and 9.3.6). The proxy listens on a Unix socket, which is the
 * only way out of the build's network namespace. Neither the clients nor the servers that the clients connect to are
 * trusted.
 */
import { once } from 'node:events';
import { chown } from 'node:fs/promises';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { formatHostPort, parseHostPort } from '../../../base/net/addresses.ts';
import { endpointOf } from '../../../base/net/endpoints.ts';
import { ForbiddenHost } from '../../../base/net/permit.ts';
import { socketAddressOf } from '../../../base/os/presence.ts';
import type { Dialer } from './dialer.ts';
import { PROBLEMS_PATH } from './relay-address.ts';

/**
 * One more closes the connection that has been quiet for longest. Yarn 1 opens a tunnel for each package, and closes
 * none of them.
 */
export const MAX_CONNECTIONS = 512;
const MAX_PROBLEMS = 5;
const MAX_HOST_LENGTH = 255;
const HOP_BY_HOP = /^(?:connection|keep-alive|proxy-.*|te|trailer|upgrade|expect)$/;

const endToEnd = ({ headers }: IncomingMessage) =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !HOP_BY_HOP.test(name)));

function targetOf(text: string): URL | null {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.hostname.length <= MAX_HOST_LENGTH
    ? url
    : null;
}

function untilClosed(stream: Duplex | ServerResponse): AbortSignal {
  const closed = new AbortController();
  stream.once('close', () => closed.abort());
  return closed.signal;
}

export class BuildProxy implements Disposable {
  readonly #dialer: Dialer;
  readonly #resources = new DisposableStack();
  /**
   * Refused and failed connections. Installers hide proxy errors, so the build program fetches and prints this list.
   */
  readonly #problems = new Set<string>();
  /** The connection that has last received data is at the end. */
  readonly #clients = new Set<Duplex>();

  constructor(dialer: Dialer) {
    this.#dialer = dialer;
  }

  /**
   * Listens on the Unix socket `path`. The caller must ensure that only the daemon can access the socket's directory.
   */
  async listen(path: string, owner: { readonly uid: number; readonly gid: number } | null): Promise<void> {
    const address = this.#resources.use(socketAddressOf(path));
    const clients = this.#clients;
    const server = createServer((incoming, response) => void this.#forward(incoming, response));
    // Idle connections have no time limit, because an installer might be sending a request at that moment.
    server.keepAliveTimeout = 0;
    server.on('connect', ({ url = '' }, client, head) => void this.#tunnel(url, client, head));
    server.on('connection', (client) => {
      const [quietest] = clients;
      if (quietest && clients.size >= MAX_CONNECTIONS) clients.delete(quietest.destroy());
      clients.add(client);
      client.on('error', () => undefined).once('close', () => clients.delete(client));
    });
    this.#resources.defer(() => {
      server.close();
      for (const client of clients) client.destroy();
    });
    await once(server.listen(address.path), 'listening');
    server.on('error', () => undefined);
    if (owner !== null) await chown(path, owner.uid, owner.gid);
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }

  async #tunnel(authority: string, client: Duplex, head: Buffer): Promise<void> {
    const refuse = (status: string): void => {
      client.end(`HTTP/1.1 ${status}\r\ncontent-length: 0\r\n\r\n`, () => client.destroy());
    };
    const url = parseHostPort(authority).ok ? targetOf(`https://${authority}`) : null;
    if (url === null) return refuse('400 Bad Request');
    try {
      const remote = await this.#dialer.tunnel(url, untilClosed(client));
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      remote.write(head);
      remote.on('error', () => client.destroy());
      client.pipe(remote).pipe(client);
      remote.on('data', () => this.#touch(client));
    } catch (error) {
      if (!client.destroyed) this.#record(url, error);
      refuse(error instanceof ForbiddenHost ? '403 Forbidden' : '502 Bad Gateway');
    }
  }

  async #forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    if (incoming.url === PROBLEMS_PATH) return void response.end(JSON.stringify([...this.#problems]));
    const url = targetOf(incoming.url ?? '');
    if (url === null) return void response.writeHead(400).end();
    // A pipelined request has no socket yet. Serving it would evade the limit on connections.
    if (response.socket === null) return void incoming.socket.destroy();
    const signal = untilClosed(response);
    const client = incoming.socket;
    this.#touch(client);
    try {
      const { socket, path, headers } = await this.#dialer.http(url, signal);
      const outgoing = request({
        method: incoming.method,
        path,
        headers: { ...endToEnd(incoming), ...headers, host: url.host },
        createConnection: () => socket,
      });
      incoming.pipe(outgoing.on('error', () => undefined));
      const [answer] = (await once(outgoing, 'response', { signal })) as [IncomingMessage];
      answer.on('data', () => this.#touch(client));
      await pipeline(answer, response.writeHead(answer.statusCode ?? 502, endToEnd(answer)));
    } catch (error) {
      if (signal.aborted || response.headersSent) response.destroy();
      else response.writeHead(error instanceof ForbiddenHost ? 403 : 502).end(this.#record(url, error));
    }
  }

  #touch(client: Duplex): void {
    if (this.#clients.delete(client)) this.#clients.add(client);
  }

  #record(url: URL, error: unknown): string {
    const { message, code } = error as NodeJS.ErrnoException;
    const problem =
      error instanceof ForbiddenHost
        ? `a connection was refused: ${message}`
        : `the node cannot reach ${formatHostPort(endpointOf(url))}: ${message || code}`;
    if (this.#problems.size < MAX_PROBLEMS) this.#problems.add(problem);
    return problem;
  }
}

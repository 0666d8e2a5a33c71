/** Servers of tests, on ports of 127.0.0.1 that the kernel chooses. */
import { once } from 'node:events';
import type { Server as HttpServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';

/** Returns the port once the server listens. */
export async function listenOnFreePort(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Starts an HTTP or HTTPS server, for `await using`. Disposal also breaks the requests in progress. */
export async function serveLocally(
  server: Server & Pick<HttpServer, 'closeAllConnections'>,
  scheme = 'http',
) {
  const port = await listenOnFreePort(server);
  return {
    port,
    url: `${scheme}://127.0.0.1:${port}`,
    async [Symbol.asyncDispose](): Promise<void> {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

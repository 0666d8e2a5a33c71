/**
 * Relays connections from a build's proxy port to the daemon's Unix socket. The relay runs in a worker thread, because
 * the build program blocks its main thread.
 */
import { connect, createServer } from 'node:net';
import { parentPort } from 'node:worker_threads';
import { RELAY, SOCKET_PATH } from './relay-address.ts';

createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
  const proxy = connect({ path: SOCKET_PATH, allowHalfOpen: true });
  client.on('error', () => proxy.destroy());
  proxy.on('error', () => client.destroy());
  client.pipe(proxy).pipe(client);
}).listen(RELAY, () => parentPort?.postMessage('listening'));

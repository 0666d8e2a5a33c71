/** A function with one worker, whose copies can be counted: each holds a connection open for as long as it lives. */
import { createServer, type Socket } from 'node:net';
import { eventually } from './eventually.ts';
import type { FunctionUser } from './function-user.ts';
import { listenOnFreePort } from './local-server.ts';

/** Deploys the function, and waits for its worker. `copies` has a connection for each one that has ever started. */
export async function deployLoneWorker(user: FunctionUser) {
  const copies: Socket[] = [];
  const server = createServer((socket) => copies.push(socket.on('error', () => {}).resume())).unref();
  const port = await listenOnFreePort(server);
  user.write({
    'lone/worker.js': `require('node:net').connect(${port}, '127.0.0.1');`,
    'lone/Procfile': 'worker: node worker.js',
  });
  await user.ok('deploy', 'lone', '--network', '--scale', 'worker=1');
  await eventually('the worker', () => copies.length === 1);
  return {
    copies,
    [Symbol.dispose]() {
      server.close();
      for (const socket of copies) socket.destroy();
    },
  };
}

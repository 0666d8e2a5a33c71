/** A plain Node server that passes each call of `work.mjs` to a process for the function's name. Prints its port. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { handler } from './handlers/work.mjs';

if (process.send) {
  process.on('message', async (event) => process.send?.(await handler(/** @type {object} */ (event))));
} else {
  const processes = new Map();
  const server = createServer(async (request, response) => {
    if (!processes.has(request.url)) processes.set(request.url, fork(import.meta.filename));
    const child = processes.get(request.url);
    child.send(await json(request));
    const [result] = await once(child, 'message');
    response.setHeader('content-type', 'application/json').end(JSON.stringify(result));
  }).listen(0, '127.0.0.1', () =>
    console.log(String(/** @type {import('node:net').AddressInfo} */ (server.address()).port)),
  );
}

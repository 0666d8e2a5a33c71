/**
 * A plain Node reverse proxy to the port in its argument, or without an argument its backend, which waits for the
 * event's `wait_ms`. Prints its own port.
 */
import { createServer, request } from 'node:http';
import { json } from 'node:stream/consumers';

const port = process.argv[2];

/** @type {import('node:http').RequestListener} */
const proxy = (incoming, response) => {
  const { method, url: path, headers } = incoming;
  const outgoing = request({ host: '127.0.0.1', port, method, path, headers }, (reply) =>
    reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
  );
  incoming.pipe(outgoing.on('error', () => response.destroy()));
};

/** @type {import('node:http').RequestListener} */
const backend = async (incoming, response) => {
  const event = /** @type {{ wait_ms?: number }} */ (await json(incoming));
  const answer = () => response.setHeader('content-type', 'application/json').end('{}');
  if (event.wait_ms === undefined) answer();
  else setTimeout(answer, event.wait_ms);
};

const server = createServer(port === undefined ? backend : proxy).listen(
  Number(process.env.PORT ?? 0),
  '127.0.0.1',
  () => console.log(String(/** @type {import('node:net').AddressInfo} */ (server.address()).port)),
);

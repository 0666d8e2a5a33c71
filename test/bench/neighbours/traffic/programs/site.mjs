/**
 * The neighbour's web server. It reads any request, and responds with `bytes` bytes in pieces of `piece`, which are
 * `pause` ms apart. All three are query parameters. A WebSocket gets that response to each message.
 */
import { hash } from 'node:crypto';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

/** Ends each WebSocket message, and occurs nowhere else, so neither side parses frames. */
const NEWLINE = 10;
const replies = new Map();

function frame(payload, isFirst, isLast) {
  const head = Buffer.alloc(payload.length < 126 ? 2 : 10);
  head[0] = (isLast ? 0x80 : 0) | (isFirst ? 2 : 0);
  head[1] = Math.min(127, payload.length);
  if (head.length > 2) head.writeUInt32BE(payload.length, 6);
  return Buffer.concat([head, payload]);
}

const chunk = (payload, _, isLast) =>
  Buffer.from(`${payload.length.toString(16)}\r\n${payload}\r\n${isLast ? '0\r\n\r\n' : ''}`);

/** Encodes each reply once, so that the server costs little beside the proxy. */
function replyTo(url, encode) {
  const key = encode.name + url;
  if (replies.has(key)) return replies.get(key);
  const query = new URL(url, 'http://site').searchParams;
  const body = Buffer.alloc(Number(query.get('bytes') ?? 2), 'a');
  body[body.length - 1] = NEWLINE;
  const size = Number(query.get('piece') ?? body.length);
  const pauseMs = Number(query.get('pause'));
  const pieces = [];
  for (let at = 0; at < body.length; at += size)
    pieces.push(encode(body.subarray(at, at + size), at === 0, at + size >= body.length));
  const writes = pauseMs > 0 ? pieces : [Buffer.concat(pieces)];
  replies.set(key, { body, isWhole: pieces.length === 1, writes, pauseMs });
  return replies.get(key);
}

async function send(socket, { writes, pauseMs }) {
  for (const bytes of writes) {
    if (pauseMs > 0) await sleep(pauseMs);
    if (!socket.destroyed) socket.write(bytes);
  }
}

async function respond(request, response) {
  const reply = replyTo(request.url, chunk);
  if (reply.isWhole) return response.end(reply.body);
  // The chunks are already encoded, so they bypass Node's encoder.
  response.setHeader('transfer-encoding', 'chunked').flushHeaders();
  response.chunkedEncoding = false;
  await send(response, reply);
  response.end();
}

function upgrade(request, socket) {
  const key = `${request.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
  const accept = `Sec-WebSocket-Accept: ${hash('sha1', key, 'base64')}`;
  const reply = replyTo(request.url, frame);
  socket.write(`HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${accept}\r\n\r\n`);
  socket.on('data', (bytes) => bytes.at(-1) === NEWLINE && send(socket, reply));
  socket.on('error', () => {}).on('end', () => socket.destroy());
}

createServer({ keepAliveTimeout: 0 }, (request, response) =>
  request.resume().on('end', () => respond(request, response)),
)
  .on('upgrade', upgrade)
  .listen(process.env.PORT, '127.0.0.1');

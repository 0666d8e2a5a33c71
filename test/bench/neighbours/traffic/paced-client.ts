/** The clients that wrk cannot be: those that send or read slowly, and WebSockets. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Load, Shape } from './loads.ts';
import { piecesOf, type Request } from './requests.ts';

const READ_BYTES = 65_536;
/** Ends each WebSocket message, and occurs nowhere else, so neither side parses frames. */
const NEWLINE = 10;

/** The response has an error status, or reports that the function failed. */
export class Refusal extends Error {}

/** Sends one request or message, and reads its response. */
type Exchange = () => Promise<void>;

function open({ origin, ca, method, url, headers }: Request, more: object): http.ClientRequest {
  const options = { method, headers: { ...headers, ...more }, ca, servername: 'localhost' };
  return (ca === undefined ? http : https).request(origin + url, options);
}

async function write(stream: Writable, pieces: readonly Buffer[], pauseMs = 0): Promise<void> {
  for (const piece of pieces) {
    if (pauseMs > 0) await sleep(pauseMs);
    stream.write(piece);
  }
}

/** Counts what arrives, and pauses as the shape demands. */
function read(stream: Readable, { readPauseMs }: Shape, onBytes: (bytes: Buffer) => void): void {
  let unpausedBytes = 0;
  stream.on('data', (bytes: Buffer) => {
    onBytes(bytes);
    unpausedBytes += bytes.length;
    if (readPauseMs === undefined || unpausedBytes < READ_BYTES) return;
    unpausedBytes -= READ_BYTES;
    stream.pause();
    setTimeout(() => stream.resume(), readPauseMs);
  });
}

function httpExchange({ entry, shape }: Load, request: Request, count: (bytes: number) => void): Exchange {
  const { body } = request;
  const size = shape.up?.pause ? shape.up.piece : undefined;
  const pieces = (size === undefined ? [body] : piecesOf(body, size)).map((piece) => Buffer.from(piece));
  return async () => {
    const id = entry.credentials === 'signature' && { 'amz-sdk-invocation-id': randomUUID() };
    const outgoing = open(request, { ...id, ...(body !== '' && { 'content-length': body.length }) });
    const sent = write(outgoing, pieces, shape.up?.pause).then(() => outgoing.end());
    const [[response]] = await Promise.all([once(outgoing, 'response'), sent]);
    read(response, shape, ({ length }) => count(length));
    await once(response, 'end');
    if (response.statusCode >= 300 || 'x-amz-function-error' in response.headers)
      throw new Refusal(`${request.url} failed with status ${response.statusCode}`);
  };
}

/** Encodes a client's binary message with a mask of zeros (RFC 6455, 5.2). A frame has under 126 bytes, or over 64 KiB. */
function framesOf(bytes: number, frameBytes = bytes): Buffer[] {
  return piecesOf(`${'a'.repeat(bytes - 1)}\n`, frameBytes).map((payload, index, all) => {
    const head = Buffer.alloc(payload.length < 126 ? 6 : 14);
    head[0] = (index === all.length - 1 ? 0x80 : 0) | (index === 0 ? 2 : 0);
    head[1] = 0x80 | Math.min(127, payload.length);
    if (payload.length >= 126) head.writeUInt32BE(payload.length, 6);
    return Buffer.concat([head, Buffer.from(payload)]);
  });
}

function handshake(request: Request): Promise<Socket> {
  const outgoing = open(
    { ...request, method: 'GET' },
    {
      connection: 'Upgrade',
      upgrade: 'websocket',
      'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
      'sec-websocket-version': 13,
    },
  );
  return new Promise((resolve, reject) => {
    outgoing.on('upgrade', (_, socket) => resolve(socket)).on('error', reject);
    outgoing.on('response', (response) =>
      reject(new Refusal(`the handshake got status ${response.resume().statusCode}`)),
    );
    outgoing.end();
  });
}

function webSocketExchanges({ shape }: Load, request: Request, count: (bytes: number) => void) {
  const frames = framesOf(shape.up?.bytes ?? 2, shape.up?.piece);
  const writes = shape.up?.pause ? frames : [Buffer.concat(frames)];
  return (): Exchange => {
    let socket: Socket | undefined;
    let reply = Promise.withResolvers<void>();
    return async () => {
      if (socket === undefined || socket.destroyed) {
        socket = await handshake(request);
        socket.on('error', () => {}).on('close', () => reply.reject(new Error('the WebSocket closed')));
        read(socket, shape, (bytes) => {
          count(bytes.length);
          if (bytes.at(-1) === NEWLINE) reply.resolve();
        });
      }
      reply = Promise.withResolvers();
      await Promise.all([reply.promise, write(socket, writes, shape.up?.pause)]);
    };
  };
}

/**
 * Returns a factory of clients, each of which has one exchange at a time.
 * @param count receives the size of each piece of a response
 */
export function pacedClients(load: Load, request: Request, count: (bytes: number) => void): () => Exchange {
  if (load.entry.isWebSocket) return webSocketExchanges(load, request, count);
  const exchange = httpExchange(load, request, count);
  return () => exchange;
}

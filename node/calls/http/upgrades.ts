/**
 * Lets a WebSocket handshake pass as an ordinary request, with the same limits, authentication and error responses.
 */
import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { hasBody } from './http-headers.ts';

/** The TCP keep-alive delay, for detecting a WebSocket client that has vanished without closing its connection. */
export const WEBSOCKET_KEEP_ALIVE_MS = 60_000;

/** Other upgrades, such as h2c, are ignored, and their requests are served as HTTP/1.1. */
export const isWebSocketHandshake = (request: Pick<IncomingMessage, 'method' | 'headers'>): boolean =>
  request.method === 'GET' &&
  request.headers.upgrade?.toLowerCase() === 'websocket' &&
  /\bupgrade\b/i.test(request.headers.connection ?? '') &&
  !hasBody(request);

/**
 * Creates the response to a WebSocket handshake. Node no longer parses HTTP on the connection, so the connection
 * closes after this response. Returns null if an earlier response is still using the connection.
 * @param early the bytes that the client sent after its request
 */
export function responseToHandshake(request: IncomingMessage, early: Buffer): ServerResponse | null {
  const socket: Socket = request.socket.on('error', () => {});
  const response = new ServerResponse(request);
  try {
    response.assignSocket(socket);
  } catch {
    socket.destroy();
    return null;
  }
  response.shouldKeepAlive = false;
  if (early.length > 0) socket.unshift(early);
  // If the client disconnects before the server has responded, the request must be cancelled.
  socket
    .on('drain', () => response.emit('drain'))
    .once('end', () => response.headersSent || socket.destroy());
  return response.once('finish', () => socket.destroySoon());
}

/**
 * Lets a WebSocket handshake pass as an ordinary request, with the same limits, authentication and error responses.
 */
import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { hasBody } from './http-headers.ts';

/** Other upgrades, such as h2c, are ignored, and their requests are served as HTTP/1.1. */
export const isWebSocketHandshake = (request: IncomingMessage): boolean =>
  request.method === 'GET' &&
  request.headers.upgrade?.toLowerCase() === 'websocket' &&
  /\bupgrade\b/i.test(request.headers.connection ?? '') &&
  !hasBody(request);

/**
 * Node has given up the connection, so it ends with this response. Null: an earlier response is still using it.
 * @param early what the client sent after its request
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
  // A client that leaves before the server has answered must cancel its request.
  socket
    .on('drain', () => response.emit('drain'))
    .once('end', () => response.headersSent || socket.destroy());
  return response.once('finish', () => socket.destroySoon());
}

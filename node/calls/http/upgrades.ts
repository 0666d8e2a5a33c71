/** Recognizes WebSocket handshakes, which pass as ordinary requests with the same limits, authentication and errors. */
import type { IncomingMessage } from 'node:http';
import { hasBody } from './http-headers.ts';

/** Other upgrades, such as h2c, are ignored, and their requests are served as HTTP/1.1. */
export const isWebSocketHandshake = (request: Pick<IncomingMessage, 'method' | 'headers'>): boolean =>
  request.headers.upgrade?.toLowerCase() === 'websocket' &&
  request.method === 'GET' &&
  /\bupgrade\b/i.test(request.headers.connection ?? '') &&
  !hasBody(request);

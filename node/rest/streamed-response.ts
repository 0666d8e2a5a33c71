/** Helpers to begin and to abort a streamed response. */
import type { ServerResponse } from 'node:http';
import { TLSSocket } from 'node:tls';

/**
 * Sends the headers now. Header values hold one byte per character, so they must be written as Latin-1, but
 * `flushHeaders` uses the socket's default encoding.
 */
export function flushHead(response: ServerResponse): void {
  response.socket?.setDefaultEncoding('latin1');
  response.flushHeaders();
  response.socket?.setDefaultEncoding('utf8');
}

/** Ends a response that has begun and cannot be completed, in a way that its client must notice. */
export function breakOff(response: ServerResponse): void {
  const { socket, req: request } = response;
  if (socket === null || socket.destroyed || socket.writableEnded) return;
  // An HTTP/1.0 body may be ended by closing the connection. Such a client detects an incomplete body only from a TCP
  // reset, or from a TLS connection that ends without close_notify.
  if (request.httpVersion !== '1.0') {
    flushHead(response);
    // The client receives everything written so far, and then notices that the last chunk or the rest of the declared
    // length is missing.
    socket.destroySoon();
  } else if (socket instanceof TLSSocket) socket.destroy();
  else socket.resetAndDestroy();
}

/** Helpers to begin and to abort a streamed response. */
import type { ServerResponse } from 'node:http';
import { TLSSocket } from 'node:tls';

/** Header values are bytes as Latin-1, and `flushHeaders` writes them in the socket's default encoding. */
export function flushHead(response: ServerResponse): void {
  response.socket?.setDefaultEncoding('latin1');
  response.flushHeaders();
  response.socket?.setDefaultEncoding('utf8');
}

/** Ends a response that has begun and cannot be completed, in a way that its client must notice. */
export function breakOff(response: ServerResponse): void {
  const { socket, req: request } = response;
  if (socket === null || socket.destroyed || socket.writableEnded) return;
  // An HTTP/1.0 body may end with its connection. Only a reset, or TLS without close_notify, says that it is
  // incomplete.
  if (request.httpVersion !== '1.0') {
    flushHead(response);
    // The client gets all that was written, and then misses the last chunk or the rest of the declared length.
    socket.destroySoon();
  } else if (socket instanceof TLSSocket) socket.destroy();
  else socket.resetAndDestroy();
}

/**
 * Discards the rest of a request that was answered early, for at most `lingerMs`. Closing immediately would reset the
 * connection, and the client could lose the response.
 */
import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../base/lib/ports.ts';

export function drainRest(request: IncomingMessage, clock: Clock, lingerMs: number): void {
  if (request.complete) return;
  request.unpipe();
  request.resume();
  const cancel = clock.after(lingerMs, () => request.socket.destroy());
  request.once('end', cancel);
  request.once('close', cancel);
}

/**
 * Stale reads. A client allows them with `Cache-Control: max-stale[=SECONDS]` (RFC 9111), and the `Age` header bounds
 * their age. Any node can serve them, even while there is no master.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { isRead } from '../../calls/http/http-headers.ts';
import type { ApiServices } from '../service/services.ts';

/** The value for an age that cannot be represented (RFC 9111, section 1.2.2). */
const UNKNOWN_AGE = 2 ** 31;

/** The maximum staleness that the request accepts, or null if it accepts none. */
function maxStaleMs({ method, headers }: FastifyRequest): number | null {
  if (!isRead(method)) return null;
  for (const directive of headers['cache-control']?.split(',') ?? []) {
    const [, seconds] = /^\s*max-stale(?:="?(\d+)"?)?\s*$/i.exec(directive) ?? [null, null];
    if (seconds !== null) return seconds === undefined ? Number.POSITIVE_INFINITY : 1000 * Number(seconds);
  }
  return null;
}

/** Whether this node may serve the request from its local state. If so, also sets the response's `Age` header. */
export function mayServeStale(
  request: FastifyRequest,
  reply: FastifyReply,
  localNode: ApiServices['localNode'],
): boolean {
  const allowedMs = maxStaleMs(request);
  if (allowedMs === null) return false;
  const staleMs = localNode.staleMs();
  if ((staleMs ?? Number.POSITIVE_INFINITY) > allowedMs) return false;
  reply.header('age', staleMs === null ? UNKNOWN_AGE : Math.floor(staleMs / 1000));
  return true;
}

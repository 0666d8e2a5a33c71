/** A request's idempotency key, and whether its client is still there. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { ApiError } from '../../calls/http/errors.ts';

/** Returns a signal that aborts if the client disconnects before the response is complete. */
export function clientSignal(reply: FastifyReply): AbortSignal {
  if (reply.raw.destroyed) return AbortSignal.abort();
  const controller = new AbortController();
  reply.raw.once('close', () => {
    if (!reply.raw.writableFinished) controller.abort();
  });
  return controller.signal;
}

/** Validates and returns the request's Idempotency-Key. Null if it has none. */
export function idempotencyKey(request: FastifyRequest): string | null {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return null;
  if (typeof key === 'string' && /^[\x20-\x7e]{1,255}$/.test(key)) return key;
  throw new ApiError('BAD_REQUEST', 'Idempotency-Key must be 1 to 255 printable ASCII characters');
}

/** The limits on API requests that may last long: their share of the connections, and the life of their token. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { ApiError, failureToError, respondAndClose } from '../../calls/http/errors.ts';
import { isRead } from '../../calls/http/http-headers.ts';
import { isStillAuthenticated } from '../../calls/http/open-responses.ts';
import { tenantAccessOf } from '../../calls/http/tenancy.ts';
import type { RouteContext } from './routes/context.ts';
import { leaseRefusal } from './token-lease.ts';

/**
 * Counts a waiting request against its tenant's share of the connections. A forwarded request is skipped, because the
 * node that first received the request has already counted it.
 * @throws ApiError
 */
export function holdConnection(
  request: FastifyRequest,
  reply: FastifyReply,
  { shares, senderOf, clientOf }: RouteContext,
): void {
  const subject = request.routeOptions.config.waitsFor?.(request) ?? null;
  if (subject === null || senderOf(request) !== null) return;
  // A function's request may name another tenant.
  const headers = request.principal?.callers ? {} : request.headers;
  const refusal = shares.hold(
    reply,
    { tenant: tenantAccessOf({ headers, principal: request.principal }).own, subject },
    clientOf(request).address,
  );
  if (refusal !== null) throw refusal;
}

/**
 * Ends a request when its caller loses access. A quick change that has arrived whole gets its response, because it may
 * itself have revoked the caller's token.
 */
export function watchCaller(request: FastifyRequest, { raw }: FastifyReply, context: RouteContext): void {
  if (raw.destroyed) return;
  const { config } = request.routeOptions;
  const mayLast = isRead(request.method) || Boolean(config.waitsFor?.(request));
  const unwatch = context.responses.watch({
    isAllowed: async () =>
      (!mayLast && request.raw.complete) ||
      (leaseRefusal(request, context) === null &&
        isStillAuthenticated(
          request.headers.authorization,
          context.clientOf(request),
          context.authenticator,
        )),
    abort() {
      if (raw.headersSent) return void (config.isEndless ? raw.end() : raw.destroy());
      const refusal = leaseRefusal(request, context);
      if (refusal !== null) return respondAndClose(request.socket, failureToError(refusal));
      const message = 'the token was revoked or has expired; work that this request has started may continue';
      const challenge = { 'www-authenticate': 'Bearer realm="fsched", error="invalid_token"' };
      respondAndClose(request.socket, new ApiError('UNAUTHORIZED', message, challenge));
    },
  });
  raw.once('close', unwatch);
}

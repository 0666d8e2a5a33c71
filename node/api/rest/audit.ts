/** Records changes that need the `operate` or `admin` scope in the audit trail, before they are executed. */
import type { FastifyRequest, RouteOptions } from 'fastify';
import { printable } from '../../../protocols/schema/text.ts';
import { MAX_SUBJECT } from '../../../protocols/schema/token.ts';
import { unwrap } from '../../calls/http/errors.ts';
import { isRead } from '../../calls/http/http-headers.ts';
import type { Principal } from '../../calls/http/principal.ts';
import type { AuditEvent } from '../../master/requests.ts';
import type { App, RouteContext } from './routes/context.ts';

type AuditContext = Pick<RouteContext, 'backend' | 'clientOf'>;

/** Throws if a route omits its scope or audit subject, which would leave it unprotected or unaudited. */
export function checkConfig({ method, url, config: { scope, subject } = {} }: RouteOptions): void {
  if (scope === undefined) throw new Error(`${method} ${url} does not declare a scope`);
  const isAudited = (scope === 'operate' || scope === 'admin') && !isRead(String(method));
  if (isAudited !== (subject !== undefined))
    throw new Error(`${method} ${url} ${isAudited ? 'must' : 'must not'} declare an audit subject`);
}

/**
 * Adds the audit hook. The hook runs on the master after validation, and refuses a request that cannot be recorded.
 */
export function addAuditHook(app: App, context: AuditContext): void {
  app.addHook('preHandler', async (request) => {
    const { principal, routeOptions } = request;
    const subject = routeOptions.config.subject?.(request);
    if (subject === undefined || principal === null) return;
    unwrap(await context.backend.record(auditEventOf(request, principal, subject, context)));
  });
}

export function auditEventOf(
  request: FastifyRequest,
  { who, tokenId, tenant }: Principal,
  subject: string,
  { backend, clientOf }: AuditContext,
): AuditEvent {
  const { member, address, isProxied } = clientOf(request);
  return {
    who,
    tokenId,
    ...(tenant !== null && { tenant }),
    node: member ?? backend.localHealth().id,
    ...(isProxied && { clientAddress: address }),
    action: `${request.method} ${request.routeOptions.url}`,
    subject: printable(subject).slice(0, MAX_SUBJECT) || 'nothing',
  };
}

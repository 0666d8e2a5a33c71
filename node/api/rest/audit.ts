/** Records changes that need the `operate` or `admin` scope in the audit trail, before they are executed. */
import type { FastifyRequest, RouteOptions } from 'fastify';
import { fail, succeed } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { MAX_SUBJECT } from '../../../protocols/schema/token.ts';
import { scopeProblem } from '../../calls/http/auth.ts';
import { loggedAddress } from '../../calls/http/client.ts';
import { unwrap } from '../../calls/http/errors.ts';
import { isRead } from '../../calls/http/http-headers.ts';
import type { Principal } from '../../calls/http/principal.ts';
import { tenantAccessOf } from '../../calls/http/tenancy.ts';
import type { Authorize } from '../../master/access/effects.ts';
import type { AuditEvent } from '../../master/requests.ts';
import { auditSubject } from './routes/caller.ts';
import type { App, RouteContext } from './routes/context.ts';

const MAX_NAMED_EFFECTS = 5;

type AuditContext = Pick<RouteContext, 'master' | 'localNode' | 'clientOf' | 'stateStore'>;

/** Throws if a route omits its scope or audit subject, which would leave it unprotected or unaudited. */
export function checkConfig({ method, url, config: { scope, subject } = {} }: RouteOptions): void {
  if (scope === undefined) throw new Error(`${method} ${url} does not declare a scope`);
  const isAudited = (scope === 'operate' || scope === 'admin') && !isRead(String(method));
  if (scope !== 'deploy' && isAudited !== (subject !== undefined))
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
    const event = auditEventOf(request, principal, subject, context);
    unwrap(await context.master.run((role) => role.record(event)));
  });
}

/** @param name the object of the request, in `tenant` */
export function authorizerOf(
  request: FastifyRequest,
  name: string,
  context: AuditContext,
  tenant = tenantAccessOf(request).own,
): Authorize {
  const { principal } = request;
  if (principal === null) throw new Error(`${request.routeOptions.url} has no authenticated caller`);
  // A deployment outlives its request, whose socket then has no address.
  const event = auditEventOf(request, principal, name, context);
  const prefix = auditSubject(request, { name });
  // Whoever may delete a preview may also give it aliases and triggers.
  const isPreview = context.stateStore.tenants.get(tenant)?.stage?.branch !== undefined;
  const allowed = new Set<string>();
  return async (wanted) => {
    const effects = wanted.filter((effect) => !allowed.has(effect));
    if (effects.length === 0) return succeed(undefined);
    const problem = scopeProblem(principal, isPreview ? 'deploy' : 'operate');
    if (problem !== null) {
      const named = effects.slice(0, MAX_NAMED_EFFECTS).join(', ');
      const more = effects.length - MAX_NAMED_EFFECTS;
      const message = `this request would ${named}${more > 0 ? ` and make ${more} more changes` : ''}, which ${problem}`;
      return fail({ code: 'FORBIDDEN', message });
    }
    for (const subject of subjectsOf(prefix, effects)) {
      const entry = { ...event, subject: boundedSubject(subject) };
      const recorded = await context.master.run((role) => role.record(entry));
      if (!recorded.ok) return recorded;
    }
    for (const effect of effects) allowed.add(effect);
    return succeed(undefined);
  };
}

/** Divides the effects among as few audit entries as can hold them all. */
function subjectsOf(prefix: string, effects: readonly string[]): string[] {
  const subjects: string[] = [];
  for (const effect of effects) {
    const joined = `${subjects.at(-1)}, ${effect}`;
    if (subjects.length > 0 && joined.length <= MAX_SUBJECT) subjects[subjects.length - 1] = joined;
    else subjects.push(`${prefix}: ${effect}`);
  }
  return subjects;
}

const boundedSubject = (subject: string): string =>
  printable(subject).slice(0, MAX_SUBJECT).toWellFormed() || 'nothing';

export function auditEventOf(
  request: FastifyRequest,
  { who, tokenId, tenant }: Principal,
  subject: string,
  { localNode, clientOf }: AuditContext,
): AuditEvent {
  const client = clientOf(request);
  const clientAddress = loggedAddress(client);
  return {
    who,
    tokenId,
    ...(tenant !== null && { tenant }),
    node: client.member ?? localNode.health().id,
    ...(clientAddress !== undefined && { clientAddress }),
    action: `${request.method} ${request.routeOptions.url}`,
    subject: boundedSubject(subject),
  };
}

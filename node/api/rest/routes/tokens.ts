/** Routes for API tokens, join tokens and the audit trail. */
import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { withTenant } from '../../../../protocols/schema/callers.ts';
import { isWithin } from '../../../../protocols/schema/tenant.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { TokenRequest } from '../../../master/requests.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  AuditQuery,
  AuditTrail,
  DEFAULT_TTL,
  MadeAnswer,
  presentAudit,
  presentMade,
  presentToken,
  TokenAnswer,
  TokenBody,
  TokenList,
  TokenParams,
} from '../schemas/tokens.ts';
import { callerName } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const scope = 'admin';
/** Responses that contain a secret must not be cached. */
const NO_STORE = { 'cache-control': 'no-store' };

export function tokenRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'access');

  route('GET', '/tokens', {
    operationId: 'listTokens',
    summary: 'List the tokens',
    config: { scope },
    response: { 200: TokenList, ...masterErrors() },
    handler: async (request) => {
      const { within } = tenantAccessOf(request);
      const tokens = master.current?.tokens.list().map(presentToken) ?? [];
      return {
        tokens: tokens.filter(
          ({ tenant }) => within === null || (tenant !== null && isWithin(tenant, within)),
        ),
      };
    },
  });

  route('POST', '/tokens', {
    operationId: 'createToken',
    summary: 'Create a token',
    description: 'Not idempotent. If the response is lost, revoke the token and create another.',
    config: {
      scope,
      subject: (request) => {
        const { kind, name, scope: of, role, tenant } = withSelectedTenant(request);
        return [kind, of ?? role, tenant && `of ${tenant}`, name && JSON.stringify(name)]
          .filter(Boolean)
          .join(' ');
      },
    },
    body: TokenBody,
    response: { 201: MadeAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const wanted = toRequest(withSelectedTenant(request));
      const made = unwrap(
        await master.runAndPropagate(({ tokens }) => tokens.create(wanted, callerName(request))),
      );
      return reply.code(201).headers(NO_STORE).send(presentMade(made));
    },
  });

  route('POST', '/tokens/:id/rotate', {
    operationId: 'rotateToken',
    summary: 'Rotate a token',
    description:
      'Creates a token with the same properties and lifetime, counted from now, and revokes the old one immediately.',
    config: { scope, subject: ({ params }) => params.id },
    params: TokenParams,
    response: { 201: MadeAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const made = unwrap(
        await master.runAndPropagate(({ tokens }) => tokens.rotate(request.params.id, callerName(request))),
      );
      return reply.code(201).headers(NO_STORE).send(presentMade(made));
    },
  });

  route('POST', '/tokens/:id/confirm', {
    operationId: 'confirmToken',
    summary: 'Confirm a token after a restore',
    description:
      'A restored or recovered cluster refuses the API tokens of the original, which may have revoked them since. This accepts one again.',
    config: { scope, subject: ({ params }) => params.id },
    params: TokenParams,
    response: { 200: TokenAnswer, ...masterErrors(404, 409) },
    handler: async ({ params }) =>
      presentToken(unwrap(await master.runAndPropagate(({ tokens }) => tokens.confirm(params.id)))),
  });

  route('DELETE', '/tokens/:id', {
    operationId: 'revokeToken',
    summary: 'Revoke a token',
    description: 'Nodes reject the token once this request returns.',
    config: { scope, subject: ({ params }) => params.id },
    params: TokenParams,
    response: { 200: TokenAnswer, ...masterErrors(404) },
    handler: async ({ params }) =>
      presentToken(unwrap(await master.runAndPropagate(({ tokens }) => tokens.revoke(params.id)))),
  });

  route('GET', '/audit', {
    operationId: 'getAuditTrail',
    summary: 'Get the audit log',
    description:
      'Actions that need the operate or admin scope, each recorded before it executes. The latest 10000 are retained.',
    config: { scope },
    querystring: AuditQuery,
    response: { 200: AuditTrail, ...masterErrors() },
    handler: async ({ query }) => {
      const sinceMs = query.since === undefined ? null : Date.parse(query.since);
      if (Number.isNaN(sinceMs))
        throw new ApiError(
          'BAD_REQUEST',
          '"since" is not a valid time: use a time such as 2025-01-31T12:00:00Z',
        );
      const entries = stateStore.audit().filter(({ atMs }) => sinceMs === null || atMs >= sinceMs);
      return presentAudit(entries.reverse(), query);
    },
  });
}

type Body = Static<typeof TokenBody>;

/** Binds an API token to the tenant that the request acts for, unless the body names one within it. */
function withSelectedTenant(request: FastifyRequest<{ Body: Body }>): Body {
  const { body } = request;
  const { within } = tenantAccessOf(request);
  if (body.kind !== 'api' || within === null) return body;
  const { tenant = within } = body;
  if (isWithin(tenant, within)) return { ...body, tenant };
  throw new ApiError(
    'BAD_REQUEST',
    `"tenant" must be within ${within}, which the header Fsched-Tenant selects`,
  );
}

function toRequest({ kind, ttl_seconds: ttl, ...body }: Body): TokenRequest {
  const foreign = (
    kind === 'api' ? (['role', 'uses'] as const) : (['scope', 'tenant', 'calls', 'aws'] as const)
  ).find((key) => body[key] !== undefined);
  if (foreign !== undefined)
    throw new ApiError('BAD_REQUEST', `"${foreign}" does not apply to ${kind} tokens: omit it`);
  const seconds = ttl === undefined ? DEFAULT_TTL[kind] : ttl;
  const common = { name: body.name ?? 'unnamed', ttlMs: seconds === null ? null : seconds * 1000 };
  if (kind === 'api') {
    const { calls, scope: may = calls ? 'invoke' : 'submit', tenant } = body;
    if (calls && may !== 'invoke')
      throw new ApiError('BAD_REQUEST', '"calls" applies only to the scope invoke');
    const other = calls?.find((each) => !isWithin(withTenant(each, tenant ?? '').tenant, tenant ?? ''));
    if (tenant !== undefined && other !== undefined)
      throw new ApiError('BAD_REQUEST', `a token of tenant ${tenant} cannot call ${other}`);
    return {
      ...common,
      kind,
      scope: may,
      ...(tenant !== undefined && { tenant }),
      ...(calls && { calls }),
      ...(body.aws && { aws: true }),
    };
  }
  return { ...common, kind, role: body.role ?? 'voter', uses: body.uses === undefined ? 1 : body.uses };
}

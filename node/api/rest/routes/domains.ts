/** Routes for custom domains, which a tenant's operator manages, and for grants, which only an admin does. */

import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { parseTarget } from '../../../../protocols/schema/domain.ts';
import type { Outcome } from '../../../../protocols/schema/outcome.ts';
import { parseDomainName, parseDomainPattern, reservedBy } from '../../../base/net/domain-names.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { viewDomain } from '../../../master/functions/domain-targets.ts';
import { toJson } from '../json.ts';
import {
  DomainAnswer,
  DomainBody,
  DomainList,
  DomainParams,
  GrantAnswer,
  GrantBody,
  GrantParams,
  presentDomain,
  presentGrant,
  WithdrawalAnswer,
  WithdrawQuery,
} from '../schemas/domains.ts';
import { masterErrors } from '../schemas/fields.ts';
import { OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

function valid<T>(parsed: Outcome<T, string>): T {
  if (!parsed.ok) throw new ApiError('BAD_REQUEST', parsed.error);
  return parsed.value;
}

const nameOf = ({ params }: FastifyRequest): string =>
  valid(parseDomainName((params as Static<typeof DomainParams>).name));
const patternOf = ({ params }: FastifyRequest): string =>
  valid(parseDomainPattern((params as Static<typeof GrantParams>).pattern));

export function domainRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'domains');
  const { master, stateStore, options } = context;
  // The master knows that other nodes serve HTTPS only from the certificates that they have asked for.
  const hasHttps = (certificates: readonly unknown[]): boolean =>
    options.https !== null || certificates.length > 0;

  route('GET', '/domains', {
    operationId: 'listDomains',
    summary: 'List custom domains, and the names that tenants may use',
    config: { scope: 'read' },
    response: { 200: DomainList, ...masterErrors() },
    handler: async (request) => {
      const domains = stateStore.domains.all().map((domain) => viewDomain(stateStore, domain));
      const grants = stateStore.domains.grants();
      const certificates = master.current?.certificates.views() ?? [];
      const own = visibleTo(request, certificates, (each) => each);
      return {
        ...(own.length > 0 && { certificates: toJson(own) }),
        domains: visibleTo(request, domains, ({ domain }) => domain).map((view) =>
          presentDomain(view, context, hasHttps(certificates)),
        ),
        grants: visibleTo(request, grants, (grant) => grant).map(presentGrant),
      };
    },
  });

  route('PUT', '/domains/:name', {
    operationId: 'putDomain',
    summary: 'Add a custom domain or change its target',
    description:
      "The tenant needs a grant for the name. On a cluster without tenants, an admin's request adds that grant. The target's URL or routes decide who may call the domain.",
    config: {
      ...OPERATES_TENANT,
      subject: (request) =>
        `${nameOf(request)} to ${request.body.target} of tenant ${tenantAccessOf(request).own}`,
    },
    params: DomainParams,
    body: DomainBody,
    response: { 200: DomainAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const name = nameOf(request);
      const wanted = {
        name,
        tenant: tenantAccessOf(request).own,
        target: valid(parseTarget(request.body.target)),
      };
      const certificates = master.current?.certificates.views() ?? [];
      // A master without --https knows the API's name only from its certificate.
      const isApi =
        options.https === null && certificates.some((each) => each.name === name && each.kind === 'api');
      const flag = reservedBy(name, options) ?? (isApi ? '--api-domain' : null);
      if (flag !== null)
        throw new ApiError('CONFLICT', `${name} is reserved by ${flag}; choose another name`);
      const mayGrant = request.principal?.scope === 'admin' && request.principal.tenant === null;
      const added = await master.runAndPropagate(({ domains }) => domains.put(wanted, mayGrant));
      return presentDomain(unwrap(added), context, hasHttps(certificates));
    },
  });

  route('DELETE', '/domains/:name', {
    operationId: 'deleteDomain',
    summary: 'Remove a custom domain',
    description: 'Its target remains.',
    config: { ...OPERATES_TENANT, subject: nameOf },
    params: DomainParams,
    response: { 200: DomainAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = nameOf(request);
      const reach = tenantAccessOf(request);
      const removed = await master.runAndPropagate(({ domains }) =>
        domains.delete(name, (each) => sees(reach, each)),
      );
      return presentDomain(unwrap(removed), context);
    },
  });

  route('PUT', '/domain-grants/:pattern', {
    operationId: 'putDomainGrant',
    summary: 'Allow a tenant to use host names',
    description: 'The grants of two tenants may not match the same name.',
    config: {
      scope: 'admin',
      subject: (request) => `${patternOf(request)} to tenant ${request.body.tenant}`,
    },
    params: GrantParams,
    body: GrantBody,
    response: { 200: GrantAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const pattern = patternOf(request);
      const { tenant } = request.body;
      return presentGrant(
        unwrap(await master.runAndPropagate(({ domains }) => domains.grant(pattern, tenant))),
      );
    },
  });

  route('DELETE', '/domain-grants/:pattern', {
    operationId: 'deleteDomainGrant',
    summary: 'Withdraw a grant',
    description: 'Without `force`, the request is refused while a domain needs the grant.',
    config: { scope: 'admin', subject: patternOf },
    params: GrantParams,
    querystring: WithdrawQuery,
    response: { 200: WithdrawalAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const pattern = patternOf(request);
      const { force = false } = request.query;
      const { grant, removed } = unwrap(
        await master.runAndPropagate(({ domains }) => domains.withdraw(pattern, force)),
      );
      return { grant: presentGrant(grant), removed_domains: [...removed] };
    },
  });
}

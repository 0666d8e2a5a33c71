/** Custom domains and their grants as JSON. */
import Type, { type Static } from 'typebox';
import { type DomainGrant, formatTarget } from '../../../../protocols/schema/domain.ts';
import { name, nullable, oneOf } from '../../../../protocols/schema/fields.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import { cookieDomainsAt, reservedBy } from '../../../base/net/domain-names.ts';
import type { DomainView } from '../../../master/functions/domain-targets.ts';
import { timestamp, toJson } from '../json.ts';
import type { RouteContext } from '../routes/context.ts';
import { documented, flag, named, Timestamp, text, textList } from './fields.ts';

export const HostName = name(255, {
  description: 'Host name. It is stored in lower-case ASCII (Punycode), without a final dot.',
  examples: ['shop.example.com'],
});
const Pattern = name(255, {
  description: 'A host name, or `*.SUFFIX` for all names below SUFFIX.',
  examples: ['*.example.com'],
});
const Target = name(512, {
  description: 'FUNCTION, FUNCTION@ALIAS, or routes:NAME for the routes of a project or a route set.',
  examples: ['routes:shop'],
});

export const DomainParams = Type.Object({ name: HostName });
export const DomainBody = documented('CustomDomainRequest', {
  properties: { target: Target },
  examples: [{ target: 'routes:shop' }],
});
export const GrantParams = Type.Object({ pattern: Pattern });
export const GrantBody = documented('DomainGrantRequest', {
  properties: { tenant: TenantName },
  examples: [{ tenant: 'acme' }],
});
export const WithdrawQuery = Type.Object({
  force: Type.Optional(flag('Also delete the domains that need the grant.')),
});

const DomainObject = named('CustomDomain', {
  name: HostName,
  tenant: TenantName,
  target: Target,
  status: oneOf(['active', 'no_url', 'target_deleted', 'reserved'], {
    description:
      'Only an `active` domain is served. `no_url`: the target has lost its URL. `target_deleted`: the domain must be added again. `reserved`: the responding node uses the name for its API or its function URLs.',
  }),
  target_url: nullable(
    text(
      "The target's own URL, whose access rules apply. Null if it has none, or if the responding node serves no function URLs.",
    ),
  ),
  cookie_domains: textList('The values that the Domain attribute of a cookie may have.'),
  updated_at: Timestamp,
  https: Type.Optional(
    flag(
      'Present if nodes with `--https` serve the domain. `GET /domains` has the state of its certificate.',
    ),
  ),
});
const GrantObject = named('DomainGrant', { pattern: Pattern, tenant: TenantName, created_at: Timestamp });

const CertificateObject = named('Certificate', {
  name: HostName,
  kind: oneOf(['domain', 'function_url', 'api']),
  tenant: TenantName,
  state: oneOf(['pending', 'valid', 'failed', 'expired'], {
    description: '`pending`: the first certificate is being ordered. `failed`: it could not be obtained yet.',
  }),
  expires_at: nullable(Timestamp),
  error: nullable(text('Why the latest order or renewal has failed, or has to wait.')),
  retry_at: nullable(Timestamp),
});

const domain = {
  name: 'shop.example.com',
  tenant: 'acme',
  target: 'routes:shop',
  status: 'active',
  target_url: 'http://shop.acme.localhost:8400',
  cookie_domains: ['shop.example.com', 'example.com'],
  updated_at: '2025-01-31T12:00:00.000Z',
};
const grant = { pattern: '*.example.com', tenant: 'acme', created_at: '2025-01-31T12:00:00.000Z' };

export const DomainAnswer = { ...DomainObject, description: 'The domain.', examples: [domain] };
export const GrantAnswer = { ...GrantObject, description: 'The grant.', examples: [grant] };
export const DomainList = documented('CustomDomainList', {
  description: 'Domains and grants, oldest first.',
  properties: {
    domains: Type.Array(DomainObject),
    grants: Type.Array(GrantObject),
    certificates: Type.Optional(
      Type.Array(CertificateObject, {
        description:
          'The certificates for nodes with `--https`. Absent if there are none, or unless the master responds.',
      }),
    ),
  },
  examples: [{ domains: [domain], grants: [grant] }],
});
export const WithdrawalAnswer = documented('DomainWithdrawal', {
  description: 'The withdrawn grant, and the domains that were deleted with it.',
  properties: { grant: GrantObject, removed_domains: Type.Array(HostName) },
  examples: [{ grant, removed_domains: [domain.name] }],
});

export function presentDomain(
  { domain, host, cookieDomains }: DomainView,
  { options, functionUrlOf }: Pick<RouteContext, 'options' | 'functionUrlOf'>,
  hasHttps = false,
): Static<typeof DomainObject> {
  const ofTarget = domain.detached ? 'target_deleted' : host === null ? 'no_url' : 'active';
  return {
    name: domain.name,
    tenant: domain.tenant,
    target: formatTarget(domain.target),
    status: reservedBy(domain.name, options) === null ? ofTarget : 'reserved',
    target_url: host && functionUrlOf(host),
    cookie_domains: cookieDomainsAt(cookieDomains, options),
    updated_at: timestamp(domain.updatedAtMs),
    ...(hasHttps && { https: true }),
  };
}

export const presentGrant = ({ pattern, tenant, createdAtMs }: DomainGrant): Static<typeof GrantObject> =>
  toJson({ pattern, tenant, createdAtMs });

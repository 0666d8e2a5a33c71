/**
 * Determines which tenants a request can access. A token may be restricted to one tenant. Other callers can select a
 * tenant with the `Fsched-Tenant` header; without the header they see all tenants and create objects in the default
 * tenant.
 */

import type { IncomingHttpHeaders } from 'node:http';
import { expected, isValid } from '../../../protocols/schema/check.ts';
import {
  DEFAULT_TENANT,
  isWithin,
  type QualifiedName,
  TenantName,
  tenantOf,
} from '../../../protocols/schema/tenant.ts';
import { ApiError } from './errors.ts';
import type { Principal, RouteScope } from './principal.ts';

export const TENANT_HEADER = 'fsched-tenant';

interface Caller {
  readonly headers: IncomingHttpHeaders;
  readonly principal: Principal | null;
}

export interface TenantAccess {
  /** The tenant that owns what the request creates. */
  readonly own: string;
  /** The request sees only this tenant and its sub-tenants. Null means all tenants. */
  readonly within: string | null;
}

/** @throws ApiError if the header has an invalid name, or a tenant that the token cannot access */
export function tenantAccessOf({ headers, principal }: Caller): TenantAccess {
  const asked = headers[TENANT_HEADER];
  const bound = principal?.tenant ?? null;
  if (asked === undefined) return { own: bound ?? DEFAULT_TENANT, within: bound };
  if (!isValid(TenantName, asked))
    throw new ApiError('BAD_REQUEST', `the header Fsched-Tenant must be ${expected(TenantName)}`);
  if (bound !== null && !isWithin(asked, bound))
    throw new ApiError(
      'FORBIDDEN',
      `the token is restricted to tenant ${bound} and cannot access tenant ${asked}`,
    );
  return { own: asked, within: asked };
}

/** Qualifies a name with the tenant that the request acts for, even if the caller can also see other tenants. */
export const qualify = (request: Caller, name: string): QualifiedName => ({
  tenant: tenantAccessOf(request).own,
  name,
});

export const sees = ({ within }: TenantAccess, entity: { readonly tenant?: string }): boolean =>
  within === null || isWithin(tenantOf(entity), within);

/** @throws ApiError FORBIDDEN if a token that is restricted to a tenant attempts a cluster-wide operation */
export function checkTenant({ tenant }: Principal, scope: RouteScope, isOfTenants: boolean): void {
  if (tenant === null || isOfTenants || (scope !== 'operate' && scope !== 'admin')) return;
  throw new ApiError(
    'FORBIDDEN',
    `this is a cluster-wide operation, but the token is restricted to tenant ${tenant}: use a token without a tenant`,
  );
}

/** What the caller of a route may see, and how records name the caller and the objects of its tenant. */
import type { FastifyRequest } from 'fastify';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';

/**
 * Returns the items of the tenants that the caller may see.
 * @param entityOf returns the part of an item that has its tenant
 */
export function visibleTo<T>(
  request: FastifyRequest,
  items: readonly T[],
  entityOf: (item: T) => { readonly tenant?: string },
): T[] {
  const access = tenantAccessOf(request);
  return items.filter((item) => sees(access, entityOf(item)));
}

export const callerName = ({ principal }: FastifyRequest): string => principal?.who ?? 'nobody';

/** Names an object of the caller's tenant in the audit trail. */
export function auditSubject(request: FastifyRequest, { name }: { readonly name: string }): string {
  const { own } = tenantAccessOf(request);
  return own === DEFAULT_TENANT ? name : `${own}/${name}`;
}

/** The configuration of a change that needs the `operate` scope, and that a tenant's own token may make. */
export const OPERATES_TENANT = { scope: 'operate', isTenantScoped: true } as const;

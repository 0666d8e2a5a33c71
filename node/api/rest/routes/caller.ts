/** What the caller of a route may see, and how records name the caller and the objects of its tenant. */
import type { FastifyRequest } from 'fastify';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { Trust } from '../../../../protocols/schema/trust.ts';
import { calleeOf, checkConsent, needsConsent } from '../../../calls/http/callees.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { SubmitRequest } from '../../../master/requests.ts';
import type { RestBackend } from '../backend.ts';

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

/** Returns the fields of a submission that say what is called, and by whom. @throws ApiError if that is not allowed */
export async function admittedCallee(
  request: FastifyRequest,
  reference: string,
  backend: Pick<RestBackend, 'functionNamed' | 'endedReferences'>,
): Promise<Pick<SubmitRequest, 'functionName' | 'callers'> & { readonly tenant: string }> {
  const { principal } = request;
  const callee = calleeOf(request, reference);
  if (needsConsent(principal, callee))
    await checkConsent(principal, callee, {
      find: (wanted) => {
        const found = backend.functionNamed(wanted);
        return found.ok ? succeed(found.value.task) : found;
      },
      endedOf: (caller) => succeed(backend.endedReferences(caller)),
    });
  const callers = request.principal?.callers;
  return { tenant: callee.tenant, functionName: callee.name, ...(callers && { callers }) };
}

export const callerName = ({ principal }: FastifyRequest): string => principal?.who ?? 'nobody';

/** Belongs in every request that can choose what a node executes. */
export const trustOf = ({ principal }: FastifyRequest): Trust =>
  principal?.scope === 'admin' ? {} : { untrusted: true };

/** Names an object of the caller's tenant in the audit trail. */
export function auditSubject(request: FastifyRequest, { name }: { readonly name: string }): string {
  const { own } = tenantAccessOf(request);
  return own === DEFAULT_TENANT ? name : `${own}/${name}`;
}

/** The configuration of a change that needs the `operate` scope, and that a tenant's own token may make. */
export const OPERATES_TENANT = { scope: 'operate', isTenantScoped: true } as const;

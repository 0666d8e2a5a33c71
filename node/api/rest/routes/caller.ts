/** What the caller of a route may see, and how records name the caller and the objects of its tenant. */
import type { FastifyRequest } from 'fastify';
import { supports } from '../../../../protocols/schema/features.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { Trust } from '../../../../protocols/schema/trust.ts';
import { calleeOf, checkConsent, needsConsent } from '../../../calls/http/callees.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { functionIdOf } from '../../../cluster/state/function-ids.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { SubmitRequest } from '../../../master/requests.ts';
import { findFunction } from '../../service/task-views.ts';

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
  stateStore: StateStore,
): Promise<Pick<SubmitRequest, 'functionName' | 'callers' | 'startedBy'> & { readonly tenant: string }> {
  const { principal } = request;
  const callee = calleeOf(request, reference);
  if (needsConsent(principal, callee))
    await checkConsent(principal, callee, {
      find: (wanted) => findFunction(stateStore, wanted),
      endedOf: (caller) => succeed(stateStore.endedReferences.of(caller)),
    });
  const callers = request.principal?.callers;
  const startedBy = callingFunctionId(request, stateStore);
  return {
    tenant: callee.tenant,
    functionName: callee.name,
    ...(callers && { callers }),
    ...(startedBy && { startedBy }),
  };
}

/** Returns nothing unless the request is a function's, and all members can record who has started a run. */
export const callingFunctionId = (
  { principal }: FastifyRequest,
  stateStore: StateStore,
): string | undefined =>
  principal?.callers && supports(stateStore.featureLevel, 'startedRuns')
    ? functionIdOf(stateStore, principal.who)
    : undefined;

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

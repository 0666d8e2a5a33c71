/** Which function a call is for, whether its caller may call it, and what that caller may see of the result. */
import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import {
  acceptsCaller,
  callerOf,
  listsCallee,
  type References,
  withTenant,
} from '../../../protocols/schema/callers.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, type QualifiedName } from '../../../protocols/schema/tenant.ts';
import { ApiError, failureToError, unwrap } from './errors.ts';
import type { Principal } from './principal.ts';
import { TENANT_HEADER, tenantAccessOf } from './tenancy.ts';

interface Caller {
  readonly headers: IncomingHttpHeaders;
  readonly principal: Principal | null;
}

type Found = Answer<Pick<Task, 'name' | 'settings'>>;

/**
 * Returns the function that a request names. This looks nothing up, so a refusal does not show whether it exists.
 * @throws ApiError
 */
export function calleeOf({ headers, principal }: Caller, reference: string): QualifiedName {
  // An AWS client can name a tenant only as a part of the function's name.
  const callee = principal?.callers
    ? withTenant(reference, String(headers[TENANT_HEADER] ?? principal.tenant))
    : { tenant: tenantAccessOf({ headers, principal }).own, name: reference };
  if (!principal?.callers && principal?.calls?.includes(reference) && reference.includes('/'))
    throw new ApiError(
      'FORBIDDEN',
      `give the tenant with --tenant or the header ${TENANT_HEADER}, and not in the function's name`,
    );
  checkListed(principal, callee);
  return callee;
}

/** @throws ApiError FORBIDDEN if the caller has a list of functions that lacks this one */
export function checkListed(principal: Principal | null, callee: QualifiedName): void {
  if (principal?.calls === undefined) return;
  const { calls, callers, who } = principal;
  const home = principal.tenant ?? DEFAULT_TENANT;
  if (listsCallee(calls, home, callee)) return;
  const wanted = JSON.stringify(
    `${callee.tenant === home ? '' : `${callee.tenant}/`}${callee.name}`.slice(0, 512),
  );
  const remedy = callers ? 'deploy it with that in --calls' : 'use a token with that in --calls';
  const subject = callers ? `the function ${who}` : `the token "${who}"`;
  throw new ApiError(
    'FORBIDDEN',
    `${subject} may call only ${calls.join(', ')}, and not ${wanted}: ${remedy}`,
  );
}

/** Whether the call is from a function of another tenant. */
export const needsConsent = (
  principal: Principal | null,
  { tenant }: QualifiedName,
): principal is Principal => principal?.callers !== undefined && principal.tenant !== tenant;

/** Where `checkConsent` reads the state. */
export interface ConsentSources {
  /** Returns the newest version of a function. */
  find(callee: QualifiedName): Promise<Found> | Found;
  /** Returns the entries of a function's lists whose tenant was deleted. */
  endedOf(caller: string): Promise<Answer<References>> | Answer<References>;
}

const without = (entries: readonly string[] = [], ended: readonly string[]): string[] =>
  entries.filter((entry) => !ended.includes(entry));

/**
 * The newest version decides, so that a deploy withdraws the consent of all versions.
 * @throws ApiError NOT_FOUND, which is the same for a function that does not exist, or FORBIDDEN if the caller's own
 * entry has ended
 */
export async function checkConsent(
  { who, calls }: Principal,
  callee: QualifiedName,
  { find, endedOf }: ConsentSources,
): Promise<void> {
  const name = callee.name.replace(/@[\w-]+$/, '');
  const found = await find({ tenant: callee.tenant, name });
  if (!found.ok && found.error.code === 'UNAVAILABLE') throw failureToError(found.error);
  if (!listsCallee(without(calls, unwrap(await endedOf(who)).calls), '', callee))
    throw new ApiError(
      'FORBIDDEN',
      `the function ${who} may no longer call into tenant ${callee.tenant}, which was deleted: allow a new tenant of that name with "fsched update NAME --calls LIST"`,
    );
  // The lookup also takes the id of an old version.
  if (found.ok && found.value.name === name) {
    const ended = unwrap(await endedOf(callerOf({ tenant: callee.tenant, name })));
    if (acceptsCaller(without(found.value.settings?.callers, ended.callers), who)) return;
  }
  throw new ApiError(
    'NOT_FOUND',
    `tenant ${callee.tenant} has no function ${JSON.stringify(name)} that was deployed with --callers ${who}`,
  );
}

/** Whether the caller may see logs and stack traces. A function may, within its own tenant. */
export const seesOutput = (principal: Principal | null, tenant: string): boolean =>
  principal?.scope !== 'invoke' || (principal.callers !== undefined && principal.tenant === tenant);

export const outputRefused = (): ApiError =>
  new ApiError(
    'FORBIDDEN',
    'this caller may only invoke the function, and not read its logs: do not ask for them',
  );

/** Keeps a caller that may only invoke from fetching the result of another caller's key. */
export function ownKeyOf(principal: Principal | null, key: string | null): string | null {
  if (key === null || principal?.scope !== 'invoke') return key;
  return hash('sha256', `${principal.tokenId ?? principal.who} ${key}`);
}

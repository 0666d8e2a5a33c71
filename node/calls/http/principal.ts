/** The authenticated caller of a request and its permissions. */
import { type CallChain, tenantOfCaller } from '../../../protocols/schema/callers.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import { SCOPES, type Scope, type TokenId } from '../../../protocols/schema/token.ts';

export interface Principal {
  readonly scope: Scope;
  /** The id of the presented token. Null for a trusted local user or a member, which need none. */
  readonly tokenId: TokenId | null;
  /** The display name of the token, user or node. */
  readonly who: string;
  /**
   * Whether this node vouches for the caller, because the caller is a trusted local user or presented the node's own
   * token. Such requests are forwarded under the node's identity, without a token.
   */
  readonly trusted: boolean;
  /** The tenant that the caller is restricted to, or null if it may access all tenants. */
  readonly tenant: string | null;
  /** The only functions that the caller may invoke, if there is such a list. */
  readonly calls?: readonly string[];
  /** Present if the caller is a function, which is the last of these. */
  readonly callers?: CallChain;
}

/**
 * Why a token was rejected. Telling the caller leaks nothing, because a token's id can be derived only from the whole
 * token. `UNDECIDED`: the token may be too new to have replicated, and too many requests are already waiting.
 */
export type TokenRejection = 'UNKNOWN_TOKEN' | 'REVOKED' | 'EXPIRED' | 'UNCONFIRMED' | 'UNDECIDED';

/**
 * The scope that a route requires. `anyone` needs no token but rejects an invalid one. `probe` skips authentication
 * entirely, so that health checks succeed whatever headers they send.
 */
export type RouteScope = Scope | 'anyone' | 'probe';

export const includes = (scope: Scope, needed: Scope): boolean =>
  needed === 'invoke' ? scope !== 'read' : SCOPES.indexOf(scope) >= SCOPES.indexOf(needed);

/** What a gateway knows of a request that has arrived at a process's own endpoint. */
export type FunctionClaim = Required<Pick<Principal, 'calls' | 'callers'>>;

export function principalOfFunction({ calls, callers }: FunctionClaim): Principal {
  const caller = callers.at(-1) ?? '';
  return {
    scope: 'invoke',
    tokenId: null,
    who: caller,
    trusted: false,
    tenant: tenantOfCaller(caller),
    calls,
    callers,
  };
}

/** Finds the principal behind a credential. */
export interface Principals {
  /**
   * Authenticates a bearer token.
   * @param mayWait called before waiting for an unknown token to replicate; its exceptions propagate
   */
  bearer(token: string, mayWait: () => Promise<void>): Promise<Outcome<Principal, TokenRejection>>;
  /**
   * Authenticates an AWS access key id, as `bearer` does for a token. The caller must still verify the request's
   * signature with `secret`.
   */
  accessKey(
    id: string,
    mayWait: () => Promise<void>,
  ): Promise<Outcome<{ principal: Principal; secret: string }, TokenRejection>>;
  /**
   * Returns the principal for requests that carry no token and that the member `id` vouches for. A null `id` means
   * this node. Returns null if `id` is not a member.
   */
  nodePrincipal(id: NodeId | null): Principal | null;
}

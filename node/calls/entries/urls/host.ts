/** What a host name serves. It is plain data, which the daemon finds and gateways cache. */
import type { Cors } from '../../../../protocols/schema/cors.ts';
import type { ApiFailure } from '../../../../protocols/schema/outcome.ts';
import type { Route, RouteSet } from '../../../../protocols/schema/route-set.ts';
import type { ResolvedTask } from '../../routing/types.ts';

interface Named {
  readonly tenant: string;
  /** The part of the host name before the listener's domain. */
  readonly urlId: string;
  /** Present if the host name is a custom domain, with the values that a cookie's Domain attribute may have. */
  readonly domain?: { readonly name: string; readonly cookieDomains: readonly string[] } | undefined;
}

export interface FunctionHost extends Named {
  readonly type: 'function';
  readonly access: Route['access'];
  readonly cors: Cors | undefined;
  /** The function to call. Null if its alias was deleted, or if it no longer has a handler. */
  readonly task: ResolvedTask | null;
}

export type Host =
  | FunctionHost
  | (Named & { readonly type: 'routes'; readonly set: RouteSet })
  | { readonly type: 'refused'; readonly cors: Cors | undefined; readonly failure: ApiFailure };

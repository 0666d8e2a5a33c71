/**
 * What the call path needs from its node. A gateway provides it through messages to the daemon, and caches the answers
 * (../gateway/child/).
 */

import { hostNameOf } from '../../../protocols/schema/function-url.ts';
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { TraceParent } from '../../../protocols/schema/trace.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import type { Tracing } from '../../base/tracing/tracing.ts';
import { type Authenticator, bearerTokenOf, type TrustOptions } from '../http/auth.ts';
import { checkConsent, needsConsent } from '../http/callees.ts';
import type { Exchange, HttpHead } from '../http/exchange.ts';
import type { OpenResponses } from '../http/open-responses.ts';
import type { Principal } from '../http/principal.ts';
import type { RateCounter } from '../http/rate-limits.ts';
import type { OnFollow } from '../routing/successor.ts';
import type { LoggedRequest, Refusal, ResolvedTask } from '../routing/types.ts';
import type { AbandonedCalls } from './abandoned-calls.ts';
import type { Authorizers } from './authorizers/authorizers.ts';
import type { Retries } from './lambda/retry-guard.ts';
import type { LookUp } from './lookups.ts';
import type { SiteCache } from './urls/site-cache.ts';

/** Who pays for a piece of work. */
export interface Payer {
  readonly tenant: string;
  /** Whether the work is for a function with a slowdown target. */
  readonly hasTarget: boolean;
}

export const payerOf = (task: Pick<Task, 'tenant' | 'settings'>): Payer => ({
  tenant: tenantOf(task),
  hasTarget: task.settings?.maxSlowdown !== undefined,
});

/** Looks up the function that `calleeOf` has returned. @throws ApiError if it does not accept the caller */
export function lookUpCallee(
  { lookUp }: Pick<Control, 'lookUp'>,
  principal: Principal | null,
  callee: QualifiedName,
): Promise<Answer<ResolvedTask>> {
  const find = ({ name, tenant }: QualifiedName): Promise<Answer<ResolvedTask>> =>
    lookUp('function', name, tenant);
  return needsConsent(principal, callee)
    ? checkConsent(principal, callee, { find, endedOf: (caller) => lookUp('endedReferences', caller) }).then(
        () => find(callee),
      )
    : find(callee);
}

/** Returns null for a name that belongs to no tenant. Never rejects. */
export async function payerOfHost({ lookUp }: Pick<Control, 'lookUp'>, name: string): Promise<Payer | null> {
  const found = await lookUp('host', hostNameOf(name)).catch(() => null);
  if (!found?.ok || found.value.type === 'refused') return null;
  const host = found.value;
  return host.type === 'function' && host.task
    ? payerOf(host.task)
    : { tenant: host.tenant, hasTarget: false };
}

/** Returns null unless the header has a tenant's bearer token that this node knows now. Never rejects. */
export async function payerOfToken(
  { authenticator }: Pick<Control, 'authenticator'>,
  authorization = '',
): Promise<Payer | null> {
  const token = bearerTokenOf(authorization);
  const known =
    token === undefined
      ? null
      : await authenticator.bearer(token, () => Promise.reject(new Error('not known yet'))).catch(() => null);
  return known?.ok && known.value.tenant !== null ? { tenant: known.value.tenant, hasTarget: false } : null;
}

export interface Served {
  readonly route: string;
  readonly status: number;
  readonly seconds: number;
  readonly traceparent: TraceParent | null;
  readonly refusal?: Refusal | undefined;
}

export interface EndedRequest extends Pick<LoggedRequest, 'requestId' | 'status' | 'durationMs' | 'failed'> {
  /** Undefined if the request ended before a version was selected. */
  readonly task: Pick<Task, 'id' | 'tenant'> | undefined;
  readonly refusal: Pick<Refusal, 'tenant' | 'reference'> | undefined;
  readonly monotonicMs: number;
}

/** One per listener, because each listener has its own rate limits and connection shares. */
export interface Control<Own extends Exchange = Exchange> {
  readonly options: TrustOptions;
  /** It throws ApiError UNAVAILABLE once the node's lease for `tokens` has ended. */
  readonly authenticator: Authenticator;
  readonly lookUp: LookUp;
  readonly responses: Pick<OpenResponses, 'watch'>;
  readonly retries: Retries;
  readonly authorizers: Authorizers;
  readonly abandoned: Pick<AbandonedCalls, 'watch'>;
  readonly sites: Pick<SiteCache, 'get' | 'copy'>;
  /** Counts a request against a rate limit. @throws ApiError RATE_LIMITED */
  count(counter: RateCounter): Promise<void> | void;
  /** Charges the exchange's further work to a tenant, or with null to none. Returns a promise if it must wait for a turn. */
  charge(exchange: Own, payer: Payer | null): Promise<void> | undefined;
  /**
   * Counts the exchange against its function's share of the connections until it closes. Idempotent.
   * @throws ApiError QUEUE_FULL
   */
  hold(exchange: Own, task: ResolvedTask): void;
  /** See `Invoker.invoke`. A queued call is dropped once its exchange has closed. @throws ApiError QUEUE_FULL */
  invoke(task: ResolvedTask, call: Call, exchange: Own, onFollow?: OnFollow): Promise<Answer<ExecutedCall>>;
  /** Counts a finished request in the metrics, and a refusal in its function's statistics. */
  observe(exchange: Exchange, served: Served): void;
  /** Offers a request to its function's request log. */
  logRequest(head: HttpHead, request: EndedRequest): void;
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Pick<Logger, 'error'>;
}

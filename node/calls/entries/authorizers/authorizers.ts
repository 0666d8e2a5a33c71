/**
 * Admits the requests of routes that have an authorizer. The daemon and each gateway have one instance per listener,
 * which holds the caches. Everything else comes through the ports of each request.
 */

import { hash } from 'node:crypto';
import { verifiesJwts } from '../../../../protocols/schema/authorizer.ts';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { linearPattern } from '../../../../protocols/schema/linear-pattern.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import { type Clock, type Random, systemMs } from '../../../base/lib/ports.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import { unwrap } from '../../http/errors.ts';
import { drawVersion } from '../../routing/resolver.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import type { LookUp } from '../lookups.ts';
import { type Decision, decisionOf } from './decision.ts';
import type { Grant } from './grant.ts';
import { JwtVerifier } from './jwt.ts';
import { allows } from './policy.ts';
import { authorizerFailed, denied, invalidToken } from './refusals.ts';
import { authorizerEventOf, type GuardedRequest, identityOf, resourceOf } from './request.ts';

export const MAX_CACHED_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 1024;
const REGION_VARIABLES = ['AWS_REGION', 'AWS_DEFAULT_REGION'];

export interface AuthorizerPorts {
  readonly lookUp: LookUp;
  readonly invoke: (task: ResolvedTask, call: Call) => Promise<Answer<ExecutedCall>>;
  /** Counts the request against its client's address. @throws ApiError RATE_LIMITED */
  readonly countAnonymous: () => Promise<void>;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly random: Random;
}

interface RegionalDecision extends Decision {
  /** The regions in the function's environment, from which it may have built its policy. */
  readonly regions: readonly string[];
}

export class Authorizers {
  readonly #jwts = new JwtVerifier();
  readonly #decisions = new TenantLru<string, RegionalDecision & { readonly expiresAtMs: number }>(
    MAX_CACHED_BYTES,
  );

  /** Resolves only if the authorizer admits the request. @throws ApiError */
  async admit(request: GuardedRequest, ports: AuthorizerPorts): Promise<Grant> {
    const { authorizer, match, otherMatches } = request;
    const grant = await this.#admitToRoute(request, ports);
    // An authorizer's decision can depend on the route, so it must hold for each route that a server could mean.
    for (const other of otherMatches)
      if (other.route.authorizer !== undefined && authorizer.type !== 'token')
        await this.#admitToRoute({ ...request, match: { ...match, ...other } }, ports);
    return grant;
  }

  async #admitToRoute(request: GuardedRequest, ports: AuthorizerPorts): Promise<Grant> {
    const { authorizer, match } = request;
    const identity = identityOf(request);
    const [token = ''] = identity;
    if (verifiesJwts(authorizer))
      return this.#jwts.verify(token, {
        tenant: match.set.tenant,
        authorizer,
        scopes: match.route.scopes,
        nowMs: systemMs(ports.clock),
        keysOf: (issuer, kid) =>
          ports.lookUp('signingKeys', { tenant: match.set.tenant, issuer, jwksUri: authorizer.jwksUri }, kid),
      });
    if (authorizer.pattern !== undefined && !linearPattern(authorizer.pattern)?.test(token))
      throw invalidToken('it does not have the expected form');
    const resource = resourceOf(request);
    const { verdict, principalId, context, regions, latencyMs } = await this.#decide(
      request,
      identity,
      resource.arn,
      ports,
    );
    if (!(typeof verdict === 'boolean' ? verdict : allows(verdict, resource, regions))) throw denied();
    return { type: 'function', principalId, context, latencyMs };
  }

  async #decide(
    request: GuardedRequest,
    identity: readonly string[],
    arn: string,
    ports: AuthorizerPorts,
  ): Promise<RegionalDecision & { readonly latencyMs: number }> {
    const { authorizer, match, urlId, requestId } = request;
    const { clock, lookUp } = ports;
    const { functionName = '', ttlSeconds = 0 } = authorizer;
    const found = await lookUp('function', functionName, match.set.tenant);
    if (!found.ok && found.error.code !== 'UNAVAILABLE')
      throw authorizerFailed('was deleted or is not a handler; deploy it, or change the routes');
    const task = drawVersion(unwrap(found), ports.random);
    // A change of the routes or a new version of the function makes earlier results unreachable.
    // The method ARN lacks the custom domain, so a policy could not limit itself to the one that the function saw.
    const site = [urlId, request.domain?.name];
    const key = hash('sha256', JSON.stringify([site, match.set.updatedAtMs, authorizer, task.id, identity]));
    const cached = this.#decisions.get(key);
    if (cached !== undefined && clock.monotonicMs() < cached.expiresAtMs) return { ...cached, latencyMs: 0 };
    await ports.countAnonymous();
    const event = Buffer.from(JSON.stringify(authorizerEventOf(request, identity, arn, clock.nowMs())));
    const startedAtMs = clock.monotonicMs();
    const answer = await ports.invoke(task, { requestId, event });
    // The version was deleted while the call was queued.
    if (!answer.ok && answer.error.code === 'NOT_FOUND') throw authorizerFailed('was replaced; try again');
    const result = unwrap(answer);
    const regions = (task.environment ?? []).flatMap(({ name, value }) =>
      REGION_VARIABLES.includes(name) ? value : [],
    );
    const decision = { ...decisionOf(result, authorizer, requestId), regions };
    if (ttlSeconds > 0 && result.type === 'value')
      this.#decisions.set(
        match.set.tenant,
        key,
        { ...decision, expiresAtMs: startedAtMs + ttlSeconds * 1000 },
        ENTRY_BYTES + result.value.length,
      );
    return { ...decision, latencyMs: Math.round(clock.monotonicMs() - startedAtMs) };
  }
}

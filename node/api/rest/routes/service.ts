/** Routes that every node serves locally: health, metrics, the OpenAPI document and an index. */

import Type from 'typebox';
import { concerns } from '../../../../protocols/schema/problem.ts';
import { VERSION } from '../../../base/lib/version.ts';
import { needsToken } from '../../../calls/http/auth.ts';
import { ApiError, noMaster } from '../../../calls/http/errors.ts';
import { CALLS_PROBE } from '../../../calls/http/http-headers.ts';
import { whyNotServing } from '../control/readiness.ts';
import { localErrors, RawBody } from '../schemas/fields.ts';
import {
  Caller,
  HealthAnswer,
  Index,
  ProbeAnswer,
  presentBriefly,
  presentCaller,
  presentHealth,
} from '../schemas/service.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const links = {
  dashboard: '/ui',
  openapi: '/openapi.json',
  health: '/healthz',
  metrics: '/metrics',
  cluster: '/cluster',
  workers: '/cluster/workers',
  tasks: '/tasks',
  runs: '/runs',
  events: '/events',
  model: '/predictor/model',
};

/** The lines that a token still gets after `--trust-tokens-for`. The alerts for a missing master need them. */
const MASTER_METRICS = /^(?:# \w+ )?fsched_(?:is_master|master_known) .*\n/gm;

export function serviceRoutes(app: App, context: RouteContext): void {
  const { localNode, metrics, nextMaster } = context;
  const route = routeGroup(app, 'node');
  const config = { local: true, scope: 'read' } as const;
  const forProbes = { local: true, scope: 'probe' } as const;
  const forAnyone = { local: true, scope: 'anyone' } as const;

  route('GET', '/', {
    operationId: 'getIndex',
    summary: 'List the main endpoints',
    config,
    response: { 200: Index, ...localErrors() },
    handler: async () => ({ name: 'fsched', version: VERSION, links }),
  });

  route('GET', '/healthz', {
    operationId: 'getHealth',
    summary: "Get this node's health",
    description:
      'Always returns 200 while the node is up, with or without a master. Unauthenticated callers receive only `status`.',
    config: forAnyone,
    response: { 200: HealthAnswer, ...localErrors() },
    handler: async ({ principal }) => {
      const health = localNode.health();
      if (principal === null) return presentBriefly(health);
      const { tenant } = principal;
      if (tenant === null) return presentHealth(health);
      // The advice after a removal names the volumes of all tenants.
      const removed = health.removed && 'this node was removed from its cluster';
      return presentHealth({
        ...health,
        troubles: health.troubles.filter((each) => concerns(tenant, each)),
        removed,
      });
    },
  });

  route('GET', '/livez', {
    operationId: 'getLiveness',
    summary: 'Liveness probe',
    description:
      'Succeeds whenever the node responds, whatever its health. Use it to decide when to restart the node.',
    config: forProbes,
    response: { 200: ProbeAnswer, ...localErrors() },
    handler: async () => ({ status: 'ok' }) as const,
  });

  route('GET', '/readyz', {
    operationId: 'getReadiness',
    summary: 'Readiness probe',
    description:
      'Succeeds if the node is serving, knows a master, and is not drained, stalled or stopping. During an election the request waits briefly for the new master.',
    config: forProbes,
    response: { 200: ProbeAnswer, ...localErrors(503) },
    handler: async (_request, reply) => {
      const { leaving } = localNode.health();
      if (leaving !== null) throw new ApiError('UNAVAILABLE', leaving);
      const authority = await nextMaster.known(reply);
      if (authority.kind === 'none') throw noMaster(authority.reason, authority.retryAfterSeconds);
      return { status: 'ok' } as const;
    },
  });

  route('GET', CALLS_PROBE, {
    operationId: 'getCallReadiness',
    summary: 'Readiness probe for function URLs',
    description:
      'Succeeds if the node serves calls that need no fsched token, with or without a master, and is not drained, stalled or stopping. The function URL listener also answers it.',
    config: forProbes,
    response: { 200: ProbeAnswer, ...localErrors(503) },
    handler: async () => {
      const error = whyNotServing(context);
      if (error !== null) throw error;
      return { status: 'ok' } as const;
    },
  });

  route('GET', '/whoami', {
    operationId: 'getCaller',
    tags: ['access'],
    summary: "Get the caller's identity and permissions",
    config,
    response: { 200: Caller, ...localErrors() },
    handler: async ({ principal }) => {
      if (principal === null) throw needsToken();
      return presentCaller(principal);
    },
  });

  route('GET', '/metrics', {
    operationId: 'getMetrics',
    summary: "Get this node's Prometheus metrics",
    config,
    response: {
      200: RawBody('text/plain', 'Prometheus text format.', 'fsched_is_master 1\n'),
      ...localErrors(),
    },
    handler: async ({ principal }, reply) => {
      const text = await metrics.scrape(principal?.tenant === null);
      return reply
        .type(metrics.contentType)
        .send(principal === null ? (text.match(MASTER_METRICS) ?? []).join('') : text);
    },
  });

  route('GET', '/openapi.json', {
    operationId: 'getOpenApi',
    summary: 'Get this OpenAPI document',
    config: forAnyone,
    response: {
      200: Type.Object(
        { openapi: Type.String() },
        { description: 'OpenAPI 3.1.', examples: [{ openapi: '3.1.0' }] },
      ),
      ...localErrors(),
    },
    handler: async (_request, reply) => reply.send(app.swagger() as { openapi: string }),
  });
}

/** Serves each tenant's requests, and reads and writes their JSON bodies, at a pace that the tenant has for itself. */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { decodeUtf8, readJson, type Shape } from '../../base/lib/json-reader.ts';
import { writeJson } from '../../base/lib/json-writer.ts';
import { Pacer } from '../../base/lib/pacer.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Steps } from '../../base/lib/steps.ts';
import { checkJsonType, readJsonBody } from '../../calls/http/json-body.ts';
import { NO_KEYS } from './key-hooks.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Runs work at the pace of the caller's tenant. */
    paced<Result>(steps: Steps<Result>): Promise<Result>;
  }
}

/** An occasional large request, such as a page of the dashboard, is sliced but not slowed down. */
const BURST_MS = 100;
const ANONYMOUS = '';

function* readBody(request: FastifyRequest, body: Buffer): Steps<unknown> {
  const { config, schema } = request.routeOptions;
  const json = yield* readJsonBody(body);
  const text = json && (yield* decodeUtf8(json));
  if (config.repeatable) request.bodyText = text;
  return text === null ? undefined : yield* readJson(text, (schema?.body ?? NO_KEYS) as Shape);
}

/** Call it after adding all other `onRequest` and `preSerialization` hooks. */
export function addJsonBodies(app: FastifyInstance, clock: Clock): void {
  const pacer = new Pacer(BURST_MS, clock);
  app.decorateRequest('paced', function (steps) {
    return pacer.run(this.principal ? this.principal.tenant : ANONYMOUS, steps);
  });
  app.addHook('onRequest', async ({ principal }) => {
    if (principal?.tenant) await pacer.turn(principal.tenant);
  });
  app.addContentTypeParser('*', { parseAs: 'buffer' }, async (request: FastifyRequest, body: Buffer) => {
    if (request.is404) return undefined;
    checkJsonType(request.headers);
    return request.paced(readBody(request, body));
  });
  app.addHook('preSerialization', (request, reply, payload) => {
    reply.serializer((json: string) => json);
    return request.paced(writeJson(payload));
  });
}

/** Serves each tenant's requests, and reads and writes their JSON bodies, at a pace that the tenant has for itself. */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { parseRequest, type VerbatimParts } from '../../base/lib/json.ts';
import { writeJson } from '../../base/lib/json-writer.ts';
import { Pacer } from '../../base/lib/pacer.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { readWhole } from '../../base/lib/read-whole.ts';
import { NO_TENANT } from '../../base/lib/tenant-shares.ts';
import { MAX_INLINE_BYTES, runJob } from '../../base/os/payload-thread.ts';
import { checkJsonType, unreadable } from '../../calls/http/json-body.ts';
import type { Described } from '../../calls/http/unknown-keys.ts';
import { VERBATIM } from './schemas/fields.ts';

/** An occasional large request, such as a page of the dashboard, is sliced but not slowed down. */
const BURST_MS = 100;

/** Returns undefined for a schema without any. */
function verbatimPartsOf(schema: Described): VerbatimParts | undefined {
  if (VERBATIM in schema) return { isWhole: true };
  const items = schema.items && verbatimPartsOf(schema.items);
  const properties = new Map<string, VerbatimParts>();
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    const parts = verbatimPartsOf(property);
    if (parts) properties.set(name, parts);
  }
  return items ? { items } : properties.size > 0 ? { properties } : undefined;
}

/** Call it after adding all other `onRequest` and `preSerialization` hooks. */
export function addJsonBodies(app: FastifyInstance, clock: Clock): void {
  const pacer = new Pacer(BURST_MS, clock);
  const verbatimParts = new Map<Described | undefined, VerbatimParts | undefined>();
  const payerOf = ({ principal }: FastifyRequest): string | null =>
    principal ? principal.tenant : NO_TENANT;
  app.addHook('onRequest', async ({ principal }) => {
    if (principal?.tenant) await pacer.turn(principal.tenant);
  });
  app.addContentTypeParser('*', { parseAs: 'buffer' }, async (request: FastifyRequest, body: Buffer) => {
    if (request.is404) return undefined;
    checkJsonType(request.headers);
    const { config, schema } = request.routeOptions;
    const described = schema?.body as Described | undefined;
    const verbatim = verbatimParts.getOrInsertComputed(described, () => verbatimPartsOf(described ?? {}));
    const parsed = await runJob({ tenant: payerOf(request) ?? NO_TENANT }, parseRequest, body, verbatim);
    if (!parsed.ok) throw unreadable(parsed.error);
    // The validation of a large body takes time on the event loop too.
    if (body.length > MAX_INLINE_BYTES) await pacer.turn(payerOf(request));
    if (config.repeatable) request.bodyText = parsed.value?.text ?? null;
    return parsed.value?.value;
  });
  app.addHook('preSerialization', async (request, reply, payload) => {
    reply.serializer((json: string) => json);
    const json = await pacer.run(payerOf(request), writeJson(payload));
    return typeof json === 'string' ? json : readWhole(json);
  });
}

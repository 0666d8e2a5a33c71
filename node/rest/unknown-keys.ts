/**
 * Detects unknown keys in requests, so that a misspelt key is never ignored silently. Routes that have always accepted
 * unknown keys return a warning. All other routes refuse the request.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify';

export interface Described {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Described>>;
  readonly required?: readonly string[];
  readonly items?: Described;
  readonly additionalProperties?: unknown;
}

/** The routes that accept unknown keys with a warning: all routes of the first release that take a body or a query. */
const TOLERANT = new Set([
  'POST /submit',
  'POST /controller/task/run',
  'POST /controller/task/benchmark',
  'POST /controller/task/new',
  'POST /cluster/worker/add',
  'POST /predictor/model/select',
  'POST /predictor/model/train',
  'DELETE /cluster/workers/:id',
  'DELETE /runs/:run_id',
  'GET /cluster',
  'GET /cluster/worker/list',
  'GET /cluster/workers',
  'GET /predictor/explain',
  'GET /predictor/model',
  'GET /runs',
  'GET /runs/:run_id',
  'GET /runs/:run_id/output',
  'GET /scheduler/generosity',
  'GET /tasks',
  'GET /tasks/:task_id',
]);
/** Limits the warnings, so that the `Fsched-Warning` header fits into a proxy's default buffer. */
const MAX_WARNINGS = 8;

export const toleratesUnknownKeys = (method: string, url: string): boolean =>
  TOLERANT.has(`${method === 'HEAD' ? 'GET' : method} ${url}`);

/**
 * Yields each key of `value` that the schema lacks, quoted and shortened, together with the valid keys of the same
 * object.
 */
export function* unknownKeys(
  schema: Described,
  value: unknown,
): Generator<{ key: string; known: readonly string[] }> {
  const { items, properties, additionalProperties } = schema;
  if (Array.isArray(value)) {
    if (items !== undefined) for (const item of value) yield* unknownKeys(items, item);
    return;
  }
  if (properties === undefined || typeof value !== 'object' || value === null) return;
  for (const [key, part] of Object.entries(value)) {
    if (Object.hasOwn(properties, key)) yield* unknownKeys(properties[key] ?? {}, part);
    else if (additionalProperties === undefined)
      yield { key: JSON.stringify(key.slice(0, 64)), known: Object.keys(properties) };
  }
}

function* warningsOf({ routeOptions: { schema }, query, body }: FastifyRequest): Generator<string> {
  for (const { key } of unknownKeys(schema?.querystring ?? {}, query))
    yield `ignored unknown key ${key} in the query`;
  for (const { key } of unknownKeys(schema?.body ?? {}, body)) yield `ignored unknown key ${key} in the body`;
}

/** Reports ignored keys in the `Fsched-Warning` header, and as `warnings` in a JSON object. */
export function warnOfUnknownKeys(app: FastifyInstance): void {
  const found = new WeakMap<FastifyRequest, readonly string[]>();
  app.addHook('preHandler', (request, reply, done) => {
    const isTolerant = toleratesUnknownKeys(request.method, request.routeOptions.url ?? '');
    const warnings: string[] = [];
    for (const warning of isTolerant ? warningsOf(request) : []) {
      if (warnings.push(warning) === MAX_WARNINGS) break;
    }
    if (warnings.length > 0) {
      found.set(request, warnings);
      reply.header('fsched-warning', warnings.join('; ').replace(/[^ -~]/g, '?'));
    }
    done();
  });
  app.addHook('preSerialization', (request, _reply, payload, done) => {
    const warnings = found.get(request);
    done(null, warnings === undefined || Array.isArray(payload) ? payload : { ...Object(payload), warnings });
  });
}

/**
 * Detects unknown keys in requests, so that a misspelt key is never ignored silently. Routes that have always accepted
 * unknown keys return a warning. All other routes refuse the request.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { ApiError } from './errors.ts';
import { toleranceOf } from './tolerant-routes.ts';

export interface Described {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Described>>;
  readonly required?: readonly string[] | undefined;
  readonly items?: Described;
  readonly additionalProperties?: unknown;
}

/** Limits the warnings, so that the `Fsched-Warning` header fits into a proxy's default buffer. */
const MAX_WARNINGS = 8;

const NO_KEYS: Described = { properties: {} };
/** Stands for the empty list of allowed keys in an error. */
export const NONE = 'none';

/**
 * Yields each key of `value` that the schema lacks, quoted and shortened, together with the valid keys of the same
 * object.
 */
function* unknownKeys(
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

const refusalOf = (key: string, known: readonly string[], part: string): ApiError =>
  new ApiError('BAD_REQUEST', `unknown key ${key} in the ${part}; allowed keys: ${known.join(', ') || NONE}`);
const warningOf = (key: string, part: string): string => `ignored unknown key ${key} in the ${part}`;
const headerOf = (warnings: readonly string[]): string => warnings.join('; ').replace(/[^ -~]/g, '?');

/** Checks a query outside of Fastify. @throws ApiError */
export function refuseUnknownKeys(schema: Described, query: unknown): void {
  for (const { key, known } of unknownKeys(schema, query)) throw refusalOf(key, known, 'query');
}

/** Returns the `Fsched-Warning` header for a query that may have unknown keys. Empty if it has none. */
export const unknownKeyWarning = (schema: Described, query: unknown): string =>
  headerOf([...unknownKeys(schema, query).take(MAX_WARNINGS)].map(({ key }) => warningOf(key, 'query')));

/**
 * Yields a warning for each unknown key that the route accepts.
 * @throws ApiError for any other unknown key
 */
function* checkKeys(request: FastifyRequest, part: 'query' | 'body'): Generator<string> {
  const { url = '', schema, config } = request.routeOptions;
  // AWS clients add query keys over time. Lambda's operations check their own bodies.
  const isLambda = config.signedBody !== undefined;
  if (request.is404 || (isLambda && part === 'body')) return;
  const described = part === 'query' ? schema?.querystring : schema?.body;
  const isNeedlessBody = part === 'body' && described === undefined;
  for (const { key, known } of unknownKeys(described ?? NO_KEYS, request[part])) {
    const tolerance = toleranceOf(request.method, url);
    if (tolerance !== 'everywhere' && tolerance !== part && !isLambda && !isNeedlessBody)
      throw refusalOf(key, known, part);
    yield warningOf(key, part);
  }
}

/**
 * Checks the keys of every request, whether or not its route has a schema. Ignored keys are reported in the
 * `Fsched-Warning` header and, on the routes of the first release, as `warnings` in a JSON object.
 */
export function addKeyHooks(app: FastifyInstance): void {
  const found = new WeakMap<FastifyRequest, readonly string[]>();
  const check =
    (part: 'query' | 'body') => (request: FastifyRequest, reply: FastifyReply, done: () => void) => {
      const added = checkKeys(request, part).take(MAX_WARNINGS);
      const warnings = [...(found.get(request) ?? []), ...added].slice(0, MAX_WARNINGS);
      if (warnings.length > 0) {
        found.set(request, warnings);
        // Set the header on the raw response, because routes that stream write their own head.
        reply.raw.setHeader('fsched-warning', headerOf(warnings));
      }
      done();
    };
  app.addHook('preValidation', check('query'));
  app.addHook('preHandler', check('body'));
  app.addHook('preSerialization', (request, _reply, payload, done) => {
    const ignored = found.get(request);
    if (ignored === undefined || Array.isArray(payload)) return done(null, payload);
    if (toleranceOf(request.method, request.routeOptions.url ?? '') !== 'everywhere')
      return done(null, payload);
    const { warnings = [], ...fields } = Object(payload);
    done(null, { ...fields, warnings: [...warnings, ...ignored] });
  });
}

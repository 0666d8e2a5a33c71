/** The original Fsched's routes warn of unknown keys. All other routes refuse the request. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import {
  type Described,
  headerOf,
  MAX_WARNINGS,
  refusalOf,
  unknownKeys,
  warningOf,
} from '../../calls/http/unknown-keys.ts';

export const NO_KEYS: Described = { properties: {} };

/** The routes of the original Fsched, which ignores unknown keys. */
const ORIGINAL = new Set([
  'POST /submit',
  'POST /controller/task/new',
  'POST /controller/task/run',
  'POST /controller/task/benchmark',
  'POST /cluster/worker/add',
  'GET /cluster/workers',
]);

const isOriginal = ({ method, routeOptions }: FastifyRequest): boolean =>
  ORIGINAL.has(`${method} ${routeOptions.url}`);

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
  // Monitors add a key to get past caches, and links to the dashboard collect keys for tracking.
  const isVisited = config.scope === 'probe' || /^\/(?:ui.*|healthz|metrics|openapi\.json)?$/.test(url);
  const isTolerant = isLambda || isVisited || isOriginal(request);
  for (const { key, known } of unknownKeys(described ?? NO_KEYS, request[part])) {
    if (!isTolerant) throw refusalOf(key, known, part);
    yield warningOf(key, part);
  }
}

/**
 * Checks the keys of every request, whether or not its route has a schema. Ignored keys are reported in the
 * `Fsched-Warning` header and, on the original routes, as `warnings` in a JSON object.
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
    if (ignored === undefined || Array.isArray(payload) || !isOriginal(request)) return done(null, payload);
    const { warnings = [], ...fields } = Object(payload);
    done(null, { ...fields, warnings: [...warnings, ...ignored] });
  });
}

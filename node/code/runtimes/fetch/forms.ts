/** Finds the handler among a module's exports, and calls each form with the arguments that it expects. */
import { isResponse } from '../javascript/results.ts';
import { isUsedAsResponse, METHODS, RESPONSE_PARAMETER } from './export-names.ts';
import { type Host, type Listener, listenerOf, type WebHandler } from './listener.ts';
import { fromLambda, inBackground, withContext } from './netlify.ts';
import { withHelpers } from './node-helpers.ts';
import { sendResponse } from './send-response.ts';

type Callable = (...values: unknown[]) => unknown;
type Exports = Readonly<Record<string, unknown>>;

export interface Loaded {
  /** Absent if the module only has `scheduled`. */
  readonly listener: Listener | undefined;
  readonly scheduled: ((controller: object, waitUntil: Host['waitUntil']) => unknown) | undefined;
  /** Its export `config`. */
  readonly config: Exports;
}

const CONTEXT_PARAMETER = /^_?(?:\{|c$|ctx|context|env|event)/;

const isCallable = (value: unknown): value is Callable => typeof value === 'function';

/** A compiler or a bundler may wrap the default export in further ones. */
function defaultOf(exported: Exports): unknown {
  let value: unknown = exported;
  // A router can be a proxy that has every property, but not as its own.
  for (let depth = 0; depth < 4 && Object.hasOwn(Object(value), 'default'); depth++)
    value = Object(value).default;
  return value;
}

/** Whether a function takes Node's request and response. If its parameters do not tell, its platform does. */
function isOfNode(handler: Callable, { platform }: Host, config: Exports): boolean {
  const [, list = ''] = /^[^(=]*\(([^)]*)/.exec(String(handler)) ?? [];
  const [, second = ''] = list
    .replace(/^\s*\{[^}]*\}/, '')
    .split(',')
    .map((each) => each.trim());
  if (RESPONSE_PARAMETER.test(second) || isUsedAsResponse(String(handler), second)) return true;
  const isEdge = String(config.runtime).includes('edge');
  return platform === 'vercel' && !isEdge && handler.length !== 1 && !CONTEXT_PARAMETER.test(second);
}

/** Express, Connect, Koa and Node's own server read the body themselves. */
function applicationOf(main: unknown): Listener | undefined {
  const { listen, callback, emit } = Object(main);
  if (!isCallable(listen)) return undefined;
  const listener = isCallable(main) ? main : isCallable(callback) ? callback.call(main) : undefined;
  if (isCallable(listener)) return (incoming, outgoing) => listener(incoming, outgoing);
  return isCallable(emit)
    ? (incoming, outgoing) => emit.call(main, 'request', incoming, outgoing)
    : undefined;
}

function byMethod(exported: Exports, host: Host): WebHandler | undefined {
  const handlers = new Map(
    METHODS.flatMap((name) =>
      isCallable(exported[name]) ? [[name, withContext(exported[name], host)] as const] : [],
    ),
  );
  if (handlers.size === 0) return undefined;
  const get = handlers.get('GET');
  if (get !== undefined && !handlers.has('HEAD')) handlers.set('HEAD', get);
  const allow = [...handlers.keys()].join(', ');
  return (request, parameters) => {
    const handler = handlers.get(request.method);
    return handler ? handler(request, parameters) : new Response(null, { status: 405, headers: { allow } });
  };
}

/** Returns a method of a Worker, which is an object, or a class with an instance for each call. */
function methodOf(worker: unknown, name: string, { env }: Host) {
  const { prototype } = Object(worker);
  const isClass = isCallable(worker) && isCallable(prototype?.[name]);
  if (!isClass && !isCallable(Object(worker)[name])) return undefined;
  return (subject: object, waitUntil: Host['waitUntil']): unknown => {
    const context = { waitUntil, passThroughOnException: () => {}, props: {} };
    const owner = isClass ? Reflect.construct(worker, [context, env]) : worker;
    return owner[name](subject, env, context);
  };
}

function webHandlerOf(exported: Exports, main: unknown, host: Host): WebHandler | undefined {
  const worker = methodOf(main, 'fetch', host);
  if (worker === undefined) return byMethod(exported, host) ?? byMethod(Object(main), host);
  return host.platform === 'netlify'
    ? withContext((request, context) => Object(main).fetch(request, context), host)
    : (request) => worker(request, host.waitUntil);
}

/**
 * @param role on Netlify, a `background` function responds before it runs, and a `job` need not return a response
 * @throws if the module exports no handler
 */
export function handlerIn(file: string, exported: Exports, host: Host, role?: 'background' | 'job'): Loaded {
  const main = defaultOf(exported);
  const config: Exports = Object(exported.config ?? Object(main).config);
  const scheduled = methodOf(main, 'scheduled', host);
  const isBackground = host.platform === 'netlify' && (role === 'background' || config.background === true);
  const redirect = host.platform === 'cloudflare' ? 'manual' : 'follow';
  const loaded = (handler: WebHandler): Loaded => ({
    listener: listenerOf(isBackground ? inBackground(handler, host) : handler, redirect),
    scheduled,
    config,
  });
  const web = webHandlerOf(exported, main, host);
  if (web !== undefined) return loaded(web);
  const application = applicationOf(main);
  if (application !== undefined) return { listener: application, scheduled, config };
  if (scheduled !== undefined) return { listener: undefined, scheduled, config };
  const named = exported.handler ?? Object(main).handler;
  if (host.platform === 'netlify' && isCallable(named)) return loaded(fromLambda(named, role === undefined));
  const handler = isCallable(main) ? main : named;
  if (!isCallable(handler))
    throw new Error(
      `${file} exports no handler: export default { fetch }, a default function, or functions such as GET`,
    );
  if (!isOfNode(handler, host, config)) return loaded(withContext(handler, host));
  const listener: Listener = async (incoming, outgoing) => {
    const returned = await handler(incoming, outgoing);
    if (isResponse(returned)) await sendResponse(outgoing, returned);
  };
  return { listener: withHelpers(listener, host.platform === 'vercel'), scheduled, config };
}

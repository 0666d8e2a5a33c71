/** Gives handlers the globals and modules through which their platforms pass variables and background work. */
import { readFileSync } from 'node:fs';
import Module from 'node:module';
import { fileURLToPath } from 'node:url';
import type { Host } from './listener.ts';
import { NULL_BODY_STATUSES } from './send-response.ts';

const WORKERS_MODULE = 'cloudflare:workers';
const SHARED = 'fsched.workers';
const WORKERS_SOURCE = `const shared = globalThis[Symbol.for('${SHARED}')];
exports.env = shared.env;
exports.waitUntil = shared.waitUntil;
exports.WorkerEntrypoint = class { constructor(ctx, env) { this.ctx = ctx; this.env = env; } };`;
/** Wrangler's default rules. A module's default export is the expression, of the file's `bytes`. */
const FILE_MODULES = new Map([
  ['html', 'bytes.toString()'],
  ['txt', 'bytes.toString()'],
  ['sql', 'bytes.toString()'],
  ['bin', 'new Uint8Array(bytes).buffer'],
  ['wasm', 'new WebAssembly.Module(bytes)'],
]);

const HAS_ZSTD = (process.versions.undici ?? '').localeCompare('7.11', 'en', { numeric: true }) >= 0;
const DECODED = ['gzip', 'x-gzip', 'deflate', 'br', ...(HAS_ZSTD ? ['zstd'] : [])];

/** Only Node demands `duplex` beside a body that is a stream. */
const withDuplex = (init: RequestInit | undefined): RequestInit | undefined =>
  init?.body && init.duplex === undefined ? Object.create(init, { duplex: { value: 'half' } }) : init;

/** Node's `fetch` decompresses a body but keeps its headers, which `new Response(body, fetched)` would pass on. */
function asDecoded(response: Response): Response {
  const codings = (response.headers.get('content-encoding') ?? '').toLowerCase().split(',');
  if (response.body === null || !codings.every((each) => DECODED.includes(each.trim()))) return response;
  const headers = new Headers(response.headers);
  for (const name of ['content-encoding', 'content-length']) headers.delete(name);
  const clone = (): Response => asDecoded(Object.getPrototypeOf(response).clone.call(response));
  return Object.defineProperties(response, { headers: { value: headers }, clone: { value: clone } });
}

/** Node's own classes, which also accept the arguments that workerd does. */
function adaptFetch(): void {
  const { fetch: nativeFetch } = globalThis;
  globalThis.Request = new Proxy(Request, {
    construct: (target, [input, init], subclass) =>
      Reflect.construct(target, [input, withDuplex(init)], subclass),
  });
  globalThis.Response = new Proxy(Response, {
    construct: (target, [body, init], subclass) =>
      Reflect.construct(
        target,
        [body === '' && NULL_BODY_STATUSES.includes(init?.status) ? null : body, init],
        subclass,
      ),
  });
  globalThis.fetch = (input, init) => nativeFetch(input, withDuplex(init)).then(asDecoded);
}

function addWorkerModules({ env, waitUntil }: Host): void {
  Reflect.set(globalThis, Symbol.for(SHARED), { env, waitUntil });
  Module.registerHooks?.({
    resolve(specifier, context, next) {
      if (specifier === WORKERS_MODULE) return { url: specifier, format: 'commonjs', shortCircuit: true };
      if (!specifier.startsWith('cloudflare:')) return next(specifier, context);
      throw new Error(`${specifier} exists only on Cloudflare: use Node's modules instead`);
    },
    load(url, context, next) {
      if (url === WORKERS_MODULE) return { format: 'commonjs', source: WORKERS_SOURCE, shortCircuit: true };
      const value = url.startsWith('file:') && FILE_MODULES.get(url.slice(url.lastIndexOf('.') + 1));
      if (!value) return next(url, context);
      const bytes = `Buffer.from('${readFileSync(fileURLToPath(url), 'base64')}', 'base64')`;
      return {
        format: 'commonjs',
        source: `const bytes = ${bytes}; module.exports = ${value};`,
        shortCircuit: true,
      };
    },
  });
}

export function defineGlobals(host: Host): void {
  const { env } = process;
  adaptFetch();
  if (host.platform === 'cloudflare') addWorkerModules(host);
  // `waitUntil` of @vercel/functions reads this.
  Reflect.set(globalThis, Symbol.for('@vercel/request-context'), {
    get: () => ({ waitUntil: host.waitUntil }),
  });
  Reflect.set(globalThis, 'Netlify', {
    env: {
      get: (name: string) => env[name],
      has: (name: string) => name in env,
      set: (name: string, value: string) => void Reflect.set(env, name, value),
      delete: (name: string) => void Reflect.deleteProperty(env, name),
      toObject: () => ({ ...env }),
    },
  });
}

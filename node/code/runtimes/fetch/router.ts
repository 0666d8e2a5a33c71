/**
 * Decides who gets a request of a project with several functions or with files. The order is that of its platform:
 *
 * 1. Functions that precede everything: Netlify's with their own paths, and a Worker that runs first.
 * 2. The first rule that matches. One that is not forced gives way to a file or function with that path.
 * 3. Vercel's functions at their files' paths, then files, then Netlify's functions that prefer files.
 * 4. The other functions: Vercel's with parameters, and a Worker.
 * 5. The page for missing files.
 *
 * A forced rule, a header rule or a Netlify function's own path also covers the other paths of its file or function.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import type { FetchPlan, FetchRule } from '../../../../protocols/schema/fetch.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Found } from '../static/site-server.ts';
import type { AddedHeaders, Assets, HeadersFor } from './assets.ts';
import { type Listener, sendText } from './listener.ts';
import {
  type Aliases,
  aliasesOf,
  canonicalPath,
  decoded,
  escapedPath,
  filledIn,
  isRedirect,
  type Matcher,
  matcherOf,
  type Parameters,
  referencesIn,
} from './patterns.ts';

export interface Route {
  readonly stage: 'first' | 'file' | 'spare' | 'last';
  /** @param requested the visitor's own spelling, if `path` is an alias of it */
  readonly matches: (path: string, incoming: IncomingMessage, requested?: string) => Parameters | null;
  readonly listener: Listener;
}

type Target = Found | { readonly route: Route; readonly parameters: Parameters };

type Rule = FetchRule & { readonly matches: Matcher };

interface RouterDependencies {
  readonly routes: readonly Route[];
  readonly assets: Assets;
  readonly headersFor: HeadersFor;
}

const ORIGIN = 'http://origin.invalid';
/** A whole host that a parameter follows directly, as in `https://example.com:splat`. */
const OPEN_HOST = /^(?:\w+:)?\/\/[\w.-]+\.\w+(?::\d+)?(?=:[a-z_]|\$\d)/i;
const ABSOLUTE = /^(?:[a-z][\w+.-]*:|\/\/)/i;

export class Router {
  readonly #platform: FetchPlan['platform'];
  readonly #rules: readonly Rule[];
  readonly #deps: RouterDependencies;

  constructor({ platform, rules }: Pick<FetchPlan, 'platform' | 'rules'>, dependencies: RouterDependencies) {
    this.#platform = platform;
    this.#rules = rules.map((rule) => ({
      ...rule,
      ...(platform === 'cloudflare' && isSinglePageRule(rule) && { isForced: false }),
      matches: matcherOf(rule.source),
    }));
    this.#deps = dependencies;
  }

  readonly listener: Listener = async (incoming, outgoing) => {
    const { assets, headersFor } = this.#deps;
    const url = new URL(ORIGIN + (incoming.url?.startsWith('/') ? incoming.url : '/'));
    // A function of Node's objects must not see `/admin/../a`, which the rules take for `/a`.
    incoming.url = (incoming.url ?? '').replace(/^[^?]*/, () => url.pathname);
    const path = canonicalPath(url.pathname);
    const first = this.#route('first', path, incoming);
    if (first !== null) return this.#serve(first, incoming, outgoing, {});
    const exact = await this.#exact(path, incoming, this.#platform === 'vercel' ? undefined : url);
    const usual = exact ?? this.#route('last', path, incoming);
    // On Cloudflare, the Worker that gets a path without a file is no resource that a rule could hide.
    const aliases = this.#aliasesOf(path, this.#platform === 'cloudflare' ? exact : usual, incoming);
    const headers = await headersFor(path, aliases);
    // Only Vercel adds them to every response, and not only to files.
    if (this.#platform === 'vercel') outgoing.setHeaders(new Map(Object.entries(headers)));
    for (const alias of this.#platform === 'netlify' ? aliases.paths : [])
      if (this.#route('first', alias, incoming, path) !== null && (await aliases.leadsThere(alias)))
        return redirect(outgoing, 307, alias + url.search);
    for (const rule of this.#rules) {
      if (!rule.isForced && exact !== null) continue;
      const mayHide = rule.isForced && aliases.paths.some(rule.matches);
      const parameters = rule.matches(path) ?? (mayHide ? await matchAlias(rule, aliases, incoming) : null);
      if (parameters === null) continue;
      if (!isRedirect(rule)) return this.#rewrite(rule, parameters, url, incoming, outgoing, headers);
      const location = locationOf(rule, parameters, url.search);
      // Netlify skips a rule that only adds a final slash, where it has done that.
      if (location !== path + url.search) return redirect(outgoing, rule.status, location);
    }
    return usual === null
      ? assets.sendMissing(incoming, outgoing, headers)
      : this.#serve(usual, incoming, outgoing, headers);
  };

  #aliasesOf(path: string, target: Target | null, incoming: IncomingMessage): Aliases {
    return {
      paths: target === null || 'location' in target ? [] : aliasesOf(path),
      leadsThere: async (other) =>
        isDeepStrictEqual(
          target,
          (await this.#exact(other, incoming)) ?? this.#route('last', other, incoming),
        ),
    };
  }

  async #rewrite(
    rule: FetchRule,
    parameters: Parameters,
    url: URL,
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    headers: AddedHeaders,
  ): Promise<unknown> {
    const { assets } = this.#deps;
    const path = canonicalPath(url.pathname);
    // Otherwise a rule from `/a*` to `/public/:splat` would lead from `/a../admin` to `/admin`.
    if (Object.values(parameters).some((value) => /(?:^|\/)\.\.?(?:\/|$)/.test(value)))
      return assets.sendMissing(incoming, outgoing, headers);
    const isOfCloudflare = this.#platform === 'cloudflare';
    // A Worker's guard may know only the usual spelling of the rule's path.
    if (isOfCloudflare && url.pathname !== path) return redirect(outgoing, 307, path + url.search);
    const rewritten = new URL(ORIGIN + filledIn(rule.destination, parameters));
    const isFilled = referencesIn(rule.destination).some((name) => name in parameters);
    if (this.#platform === 'vercel' && !isFilled) setParameters(incoming, parameters);
    addQuery(incoming, rewritten.searchParams);
    const wanted = canonicalPath(rewritten.pathname);
    const requested =
      isOfCloudflare && isFilled ? new URL(ORIGIN + escapedPath(wanted) + url.search) : undefined;
    const target =
      this.#route('first', wanted, incoming) ??
      (await this.#exact(wanted, incoming, requested)) ??
      this.#route('last', wanted, incoming);
    return target === null
      ? assets.sendMissing(incoming, outgoing, headers)
      : this.#serve(target, incoming, outgoing, headers, rule.status);
  }

  /** @param requested absent if a file is to be served at this path, although it has another address */
  async #exact(path: string, incoming: IncomingMessage, requested?: URL): Promise<Target | null> {
    return (
      this.#route('file', path, incoming) ??
      (await this.#deps.assets.find(path, requested)) ??
      this.#route('spare', path, incoming)
    );
  }

  #route(stage: Route['stage'], path: string, incoming: IncomingMessage, requested?: string): Target | null {
    for (const route of this.#deps.routes) {
      const parameters = route.stage === stage ? route.matches(path, incoming, requested) : null;
      if (parameters !== null) return { route, parameters };
    }
    return null;
  }

  #serve(
    target: Target,
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    headers: AddedHeaders,
    status = 200,
  ): unknown {
    if (!('route' in target)) return this.#deps.assets.send(incoming, outgoing, target, headers, status);
    if (this.#platform === 'vercel') setParameters(incoming, target.parameters);
    return target.route.listener(incoming, outgoing, target.parameters);
  }
}

/** Netlify's `/* /index.html 200`. Wrangler skips it, so a project that has it still expects its scripts to be served. */
const isSinglePageRule = ({ source, destination, status }: FetchRule): boolean =>
  status === 200 && source.startsWith('{/:splat') && destination === '/index.html';

async function matchAlias(
  rule: Rule,
  aliases: Aliases,
  incoming: IncomingMessage,
): Promise<Parameters | null> {
  for (const alias of aliases.paths) {
    const parameters = rule.matches(alias);
    if (parameters === null || !(await aliases.leadsThere(alias))) continue;
    // A rule that only corrects a spelling, such as `/a.html` to `/a`, hides nothing.
    const destination = ownPathOf(locationOf(rule, parameters, ''), incoming);
    if (destination === undefined || !(await aliases.leadsThere(destination))) return parameters;
  }
  return null;
}

const redirect = (outgoing: ServerResponse, status: number, location: string): void =>
  sendText(outgoing, status, `Redirecting to ${location}`, { location });

/** A destination without a query of its own gets that of the request. */
function locationOf({ destination }: FetchRule, parameters: Parameters, search: string): string {
  const filled = filledIn(destination, parameters).replace(/[^!-~]+/g, (text) =>
    encodeURI(text.toWellFormed()),
  );
  // A visitor must not turn a path into the address of another host.
  const [host] = OPEN_HOST.exec(destination) ?? [];
  let location = filled;
  if (host !== undefined) location = host + filled.slice(host.length).replace(/^\/?/, '/');
  else if (!ABSOLUTE.test(destination)) location = filled.replace(/^\/+/, '/').replace(ABSOLUTE, './$&');
  return location.includes('?') ? location : location.replace(/#|$/, (end) => search + end);
}

/** Returns nothing for the address of another host. */
function ownPathOf(location: string, { headers, url = '' }: IncomingMessage): string | undefined {
  const base = orNull(() => new URL(`http://${headers.host}${url}`)) ?? new URL(ORIGIN + url);
  const resolved = orNull(() => new URL(location, base));
  return resolved?.host === base.host ? canonicalPath(resolved.pathname) : undefined;
}

/** A function sees the path that the client requested, with the query that a rule or its file name adds. */
function addQuery(incoming: IncomingMessage, added: URLSearchParams): void {
  if (added.size === 0) return;
  const [path, query] = (incoming.url ?? '').split(/\?(.*)/s);
  const kept = [...new URLSearchParams(query)].filter(([name]) => !added.has(name));
  incoming.url = `${path}?${new URLSearchParams([...kept, ...added])}`;
}

function setParameters(incoming: IncomingMessage, parameters: Parameters): void {
  const named = Object.entries(parameters).filter(([name]) => !/^\d+$/.test(name));
  addQuery(
    incoming,
    new URLSearchParams(named.map(([name, value]): [string, string] => [name, decoded(value)])),
  );
}

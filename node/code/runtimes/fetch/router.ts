/**
 * Decides who gets a request of a project with several functions or with files. The order is that of its platform:
 *
 * 1. Functions that precede everything: Netlify's with their own paths, and a Worker that runs first.
 * 2. The first rule that matches. One that is not forced gives way to a file or function with that path.
 * 3. Vercel's functions at their files' paths, then files, then Netlify's functions that prefer files.
 * 4. The other functions: Vercel's with parameters, and a Worker.
 * 5. The page for missing files.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { FetchPlan, FetchRule } from '../../../../protocols/schema/fetch.ts';
import type { Found } from '../static/site-server.ts';
import type { Assets, HeadersFor } from './assets.ts';
import { type Listener, sendText } from './listener.ts';
import {
  canonicalPath,
  decoded,
  filledIn,
  isRedirect,
  type Matcher,
  matcherOf,
  type Parameters,
  referencesIn,
} from './patterns.ts';

export interface Route {
  readonly stage: 'first' | 'file' | 'spare' | 'last';
  readonly matches: (path: string, incoming: IncomingMessage) => Parameters | null;
  readonly listener: Listener;
}

type Target = Found | { readonly route: Route; readonly parameters: Parameters };

interface RouterDependencies {
  readonly routes: readonly Route[];
  readonly assets: Assets;
  /** The headers of every response, and not only of files. */
  readonly headersFor: HeadersFor | undefined;
}

const ORIGIN = 'http://origin.invalid';

export class Router {
  readonly #platform: FetchPlan['platform'];
  readonly #rules: readonly (FetchRule & { readonly matches: Matcher })[];
  readonly #deps: RouterDependencies;

  constructor({ platform, rules }: Pick<FetchPlan, 'platform' | 'rules'>, dependencies: RouterDependencies) {
    this.#platform = platform;
    this.#rules = rules.map((rule) => ({ ...rule, matches: matcherOf(rule.source) }));
    this.#deps = dependencies;
  }

  readonly listener: Listener = async (incoming, outgoing) => {
    const { assets, headersFor } = this.#deps;
    const url = new URL(ORIGIN + (incoming.url?.startsWith('/') ? incoming.url : '/'));
    const path = canonicalPath(url.pathname);
    for (const [name, value] of Object.entries(headersFor?.(path) ?? {})) outgoing.setHeader(name, value);
    const first = this.#route('first', path, incoming);
    if (first !== null) return this.#serve(first, incoming, outgoing, path);
    let exact = await this.#exact(path, incoming, this.#platform === 'vercel' ? null : url.search);
    let status = 200;
    let wanted = path;
    for (const rule of this.#rules) {
      // A rule that blocks a page also blocks its short path.
      const isBlocked = rule.isForced && rule.status >= 400 && exact !== null && 'file' in exact;
      const longPath = path.endsWith('/') ? `${path}index.html` : `${path}.html`;
      const parameters =
        (rule.isForced || exact === null ? rule.matches(path) : null) ??
        (isBlocked ? rule.matches(longPath) : null);
      if (parameters === null) continue;
      const destination = filledIn(rule.destination, parameters);
      if (isRedirect(rule)) {
        const location = locationOf(destination, url.search);
        // Netlify skips a rule that only adds a final slash, where it has done that.
        if (location === path + url.search) continue;
        return sendText(outgoing, rule.status, `Redirecting to ${location}`, { location });
      }
      const rewritten = new URL(ORIGIN + destination);
      const unused = referencesIn(rule.destination).some((name) => name in parameters) ? {} : parameters;
      if (this.#platform === 'vercel') setParameters(incoming, unused);
      addQuery(incoming, rewritten.searchParams);
      wanted = canonicalPath(rewritten.pathname);
      status = rule.status;
      exact = this.#route('first', wanted, incoming) ?? (await this.#exact(wanted, incoming, null));
      break;
    }
    const target = exact ?? this.#route('last', wanted, incoming);
    return target === null
      ? assets.sendMissing(incoming, outgoing, path)
      : this.#serve(target, incoming, outgoing, path, status);
  };

  /** @param search the query for a redirect to a page's own path, or null to serve the page at this one */
  async #exact(path: string, incoming: IncomingMessage, search: string | null): Promise<Target | null> {
    return (
      this.#route('file', path, incoming) ??
      (await this.#deps.assets.find(path, search ?? '', search !== null)) ??
      this.#route('spare', path, incoming)
    );
  }

  #route(stage: Route['stage'], path: string, incoming: IncomingMessage): Target | null {
    for (const route of this.#deps.routes) {
      const parameters = route.stage === stage ? route.matches(path, incoming) : null;
      if (parameters !== null) return { route, parameters };
    }
    return null;
  }

  #serve(
    target: Target,
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    path: string,
    status = 200,
  ): unknown {
    if (!('route' in target)) return this.#deps.assets.send(incoming, outgoing, target, path, status);
    if (this.#platform === 'vercel') setParameters(incoming, target.parameters);
    return target.route.listener(incoming, outgoing, target.parameters);
  }
}

/** A destination without a query of its own gets that of the request. */
function locationOf(destination: string, search: string): string {
  const encoded = destination.replace(/[^!-~]+/g, (text) => encodeURI(text.toWellFormed()));
  return encoded.includes('?') ? encoded : encoded.replace(/#|$/, (end) => search + end);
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

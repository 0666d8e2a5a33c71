/** Serves the files beside a project's functions, with the code of static sites. */
import { existsSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import ignore from 'ignore';
import type { FetchAssets, HeaderRule } from '../../../../protocols/schema/fetch.ts';
import { type Found, Site } from '../static/site-server.ts';
import { responseFrom, sendText } from './listener.ts';
import { canonicalPath, filledIn, matcherOf } from './patterns.ts';

export type HeadersFor = (path: string) => Record<string, string>;

/** @param joins whether a repeated header has all its values, or else the last */
export function headersBy(rules: readonly HeaderRule[], joins: boolean): HeadersFor {
  const matchers = rules.map(({ source, headers }) => ({ matches: matcherOf(source), headers }));
  return (path) => {
    const found = new Map<string, string>();
    for (const { matches, headers } of matchers) {
      const parameters = matches(path);
      if (parameters === null) continue;
      for (const { name, value } of headers) {
        const earlier = joins ? found.get(name.toLowerCase()) : undefined;
        const filled = filledIn(value, parameters);
        found.set(name.toLowerCase(), earlier === undefined ? filled : `${earlier}, ${filled}`);
      }
    }
    return Object.fromEntries(found);
  };
}

export class Assets {
  readonly #site: Site | null;
  readonly #fallback: string | undefined;
  readonly #headersFor: HeadersFor;

  constructor(root: string, assets: FetchAssets | undefined, headersFor: HeadersFor) {
    const hidden = ignore({ ignorecase: false }).add(assets?.hidden ?? []);
    const directory = assets && join(root, assets.directory);
    const isHidden = (path: string): boolean => path !== '' && hidden.ignores(path);
    this.#site = directory && existsSync(directory) ? new Site(directory, undefined, isHidden) : null;
    this.#fallback = assets?.fallback;
    this.#headersFor = headersFor;
  }

  /** @param mayRedirect whether a page is only at the path under which its relative links work */
  async find(path: string, search: string, mayRedirect: boolean): Promise<Found | null> {
    // The rules have seen this as one segment.
    return this.#site === null || path.includes('%2F') ? null : this.#site.locate(path + search, mayRedirect);
  }

  /** @param path the one that was requested, which selects the headers */
  async send(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    found: Found,
    path: string,
    status = 200,
  ): Promise<void> {
    if (status === 200 && incoming.method !== 'GET' && incoming.method !== 'HEAD')
      return sendText(outgoing, 405, 'Method Not Allowed', { allow: 'GET, HEAD' });
    await this.#site?.send(incoming, outgoing, found, status, this.#headersFor(path));
  }

  async sendMissing(incoming: IncomingMessage, outgoing: ServerResponse, path: string): Promise<void> {
    const page = this.#fallback && (await this.find(`/${this.#fallback}`, '', false));
    if (!page) return sendText(outgoing, 404, 'Not Found');
    return this.send(incoming, outgoing, page, path, this.#fallback === '404.html' ? 404 : 200);
  }

  /** The method of a Worker's binding. Its responses are not compressed, because the Worker may read them. */
  readonly fetch = (input: Request | string | URL, init?: RequestInit): Promise<Response> => {
    const given = input instanceof Request ? input : undefined;
    const { pathname, search, href } = new URL(given?.url ?? String(input));
    const headers = new Headers(init?.headers ?? given?.headers);
    headers.delete('accept-encoding');
    const path = canonicalPath(pathname);
    const listener = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
      const found = await this.find(path, search, true);
      return found ? this.send(incoming, outgoing, found, path) : this.sendMissing(incoming, outgoing, path);
    };
    return responseFrom(
      listener,
      new Request(href, { method: init?.method ?? given?.method ?? 'GET', headers }),
    );
  };
}

/** Serves the files beside a project's functions, with the code of static sites. */
import { existsSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import ignore from 'ignore';
import type { FetchPlan, HeaderRule } from '../../../../protocols/schema/fetch.ts';
import { type Found, Site } from '../static/site-server.ts';
import { type Listener, responseFrom, sendText } from './listener.ts';
import {
  type Aliases,
  canonicalPath,
  decoded,
  escapedPath,
  filledIn,
  isRedirect,
  matcherOf,
} from './patterns.ts';

/** The Fetch standard's limit. */
const MAX_REDIRECTS = 20;

export type AddedHeaders = Readonly<Record<string, string>>;
export type HeadersFor = (path: string, aliases?: Aliases) => Promise<AddedHeaders>;

/** @param joins whether a repeated header has all its values, or else the last */
export function headersBy(rules: readonly HeaderRule[], joins: boolean): HeadersFor {
  const matchers = rules.map((rule) => ({ ...rule, matches: matcherOf(rule.source) }));
  return async (path, aliases) => {
    const found = new Map<string, Set<string>>();
    for (const { matches, headers, removed = [] } of matchers) {
      let parameters = matches(path);
      for (const alias of aliases?.paths ?? [])
        if (parameters === null && matches(alias) && (await aliases?.leadsThere(alias)))
          parameters = matches(alias);
      if (parameters === null) continue;
      for (const name of removed) found.delete(name);
      for (const { name, value } of headers) {
        const earlier = joins ? found.get(name.toLowerCase()) : undefined;
        found.set(name.toLowerCase(), new Set(earlier).add(filledIn(value, parameters)));
      }
    }
    return Object.fromEntries(Array.from(found, ([name, values]) => [name, [...values].join(', ')]));
  };
}

/**
 * Finds a file as Cloudflare's `auto-trailing-slash` does. A Worker guards a file by its address, so every other
 * spelling redirects there.
 */
async function atOnlyAddress(site: Site, path: string, requested: URL | undefined): Promise<Found | null> {
  const stem = path.replace(/(?:\/index(?:\.html)?|\.html|\/)$/, '');
  const own = path.endsWith('/') ? [`${path}index.html`] : [path, `${path}.html`, `${path}/index.html`];
  for (const name of [...own, `${stem}.html`, `${stem}/index.html`]) {
    const file = await site.files.find(name);
    if (!file) continue;
    const short = name.replace(/(?:(?<=\/)index)?\.html$/, '');
    const isTaken = !short.endsWith('/') && (await site.files.find(short));
    const address = (isTaken ? name : short).replace(/[^/]+/g, encodeURIComponent);
    return requested === undefined || address === requested.pathname
      ? { file }
      : { location: address + requested.search };
  }
  return null;
}

export class Assets {
  readonly #site: Site | null;
  readonly #isOfCloudflare: boolean;
  readonly #fallback: string | undefined;

  constructor(root: string, { assets, platform }: Pick<FetchPlan, 'assets' | 'platform'>) {
    const hidden = ignore({ ignorecase: false }).add(assets?.hidden ?? []);
    const directory = assets && join(root, assets.directory);
    const isHidden = (path: string): boolean => path !== '' && hidden.ignores(path);
    this.#site = directory && existsSync(directory) ? new Site(directory, undefined, isHidden) : null;
    this.#isOfCloudflare = platform === 'cloudflare';
    this.#fallback = assets?.fallback;
  }

  /**
   * @param path in its canonical spelling
   * @param requested absent if the file is to be served at this path, although it has another address
   */
  async find(path: string, requested?: URL): Promise<Found | null> {
    // The rules have seen an escaped slash as part of one segment.
    if (this.#site === null || /%2F|%00/.test(path)) return null;
    if (this.#isOfCloudflare) return atOnlyAddress(this.#site, decoded(path), requested);
    return this.#site.locate(path + (requested?.search ?? ''), requested !== undefined);
  }

  async send(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    found: Found,
    headers: AddedHeaders,
    status = 200,
  ): Promise<void> {
    if (status === 200 && incoming.method !== 'GET' && incoming.method !== 'HEAD')
      return sendText(outgoing, 405, 'Method Not Allowed', { allow: 'GET, HEAD' });
    if ('location' in found && this.#isOfCloudflare) return sendText(outgoing, 307, '', found);
    await this.#site?.send(incoming, outgoing, found, status, headers);
  }

  async sendMissing(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    headers: AddedHeaders,
  ): Promise<void> {
    const page = this.#fallback && (await this.find(`/${this.#fallback}`));
    if (!page) return sendText(outgoing, 404, 'Not Found');
    return this.send(incoming, outgoing, page, headers, this.#fallback === '404.html' ? 404 : 200);
  }
}

/** A Worker's binding to its assets. Its responses are not compressed, because the Worker may read them. */
export const bindingOf = (listener: Listener): object => ({
  async fetch(input: Request | URL | string, init?: RequestInit): Promise<Response> {
    const given = input instanceof Request ? input : undefined;
    const method = init?.method ?? given?.method ?? 'GET';
    const follows = (init?.redirect ?? given?.redirect ?? 'follow') === 'follow';
    let url = new URL(given?.url ?? String(input));
    const headers = new Headers(init?.headers ?? given?.headers);
    headers.delete('accept-encoding');
    headers.set('host', url.host);
    for (let hops = 0; hops <= MAX_REDIRECTS; hops++) {
      const response = await responseFrom(listener, new Request(url, { method, headers }));
      const location = response.headers.get('location');
      // The Worker's guard may not have recognized an unusual spelling, so the visitor must ask for the usual one.
      const isUsual = [canonicalPath, escapedPath].some((spell) => spell(url.pathname) === url.pathname);
      if (location === null || !isRedirect(response) || !follows || !isUsual) return response;
      const next = new URL(location, url);
      if (next.origin !== url.origin) return response;
      url = next;
    }
    throw new TypeError(`the assets redirect ${url.pathname} more than ${MAX_REDIRECTS} times`);
  },
});

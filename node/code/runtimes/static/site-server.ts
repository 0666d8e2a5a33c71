/**
 * The web server of a static site. `send` handles ranges, preconditions and large files. Other responses come from
 * memory, because `send` makes four trips to the thread pool for each. Gateways cache the responses, so `siteKeyOf`
 * must cover each header that is read here.
 */
import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from 'node:http';
import { basename, extname } from 'node:path';
import { fresh } from 'fresh';
import { LRUCache } from 'lru-cache';
import Negotiator from 'negotiator';
import send from 'send';
import { orNull } from '../../../base/lib/or-null.ts';
import { type Encoding, type SiteFile, SiteFiles } from './site-files.ts';

const MAX_BUFFERED_BYTES = 256 * 1024;
const ENCODINGS: Encoding[] = ['br', 'gzip', 'identity'];
const SEND_OPTIONS = { dotfiles: 'allow', index: false, lastModified: false } as const;

function sendStatus(response: ServerResponse, status: number, headers: object = {}): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  for (const name of response.getHeaderNames()) response.removeHeader(name);
  const body = `${STATUS_CODES[status]}\n`;
  const own = { 'content-type': 'text/plain', 'content-length': body.length, 'cache-control': 'no-cache' };
  response.writeHead(status, { ...own, ...headers }).end(body);
}

function pathOf(url: string): string | null {
  const path = orNull(() => decodeURIComponent(url.split('?', 1).join()));
  return path?.startsWith('/') && !path.includes('\0') ? path : null;
}

/** A missing script or image must not get the fallback page, but a route such as /users/j.doe must. */
const wantsPage = ({ headers }: IncomingMessage, path: string): boolean =>
  extname(path) === '' || headers.accept?.includes('text/html') === true;

/** Rewrites the headers that `send` would not treat as the given sections of RFC 9110 require. */
function adaptForSend({ headers }: IncomingMessage, { etag, size }: SiteFile): void {
  // 13.1.4: a date is ignored without Last-Modified.
  delete headers['if-unmodified-since'];
  // 13.1.5: after a weak match, a compressed download would be resumed with uncompressed bytes.
  if ((headers['if-range'] ?? etag) !== etag) delete headers.range;
  // 13.1.2: `no-cache` addresses caches, and does not cancel If-None-Match.
  delete headers['cache-control'];
  // 14.1: the unit is case-insensitive.
  headers.range &&= headers.range.toLowerCase();
  // 14.1.2: a suffix may be longer than the file.
  headers.range &&= headers.range.replace(/(?<=[=, ])-(\d+)/g, (suffix, length) =>
    Number(length) >= size ? '0-' : suffix,
  );
  // 14.2: a range may be ignored. Clients that download in parts begin at 0, and nginx sends them the empty file.
  if (size === 0 && /[=, ]0+-/.test(headers.range ?? '')) delete headers.range;
  // 13.1.1: a weak ETag never matches.
  headers['if-match'] &&= headers['if-match'].replaceAll('W/"', '"weak:');
}

/** A file, or the relative address at which it is served. */
export type Found = { readonly file: SiteFile } | { readonly location: string };

export class Site {
  readonly files: SiteFiles;
  readonly #fallback: string | undefined;
  readonly #encodings = new LRUCache<string, Encoding>({
    max: 64,
    memoMethod: (header) => {
      const negotiator = new Negotiator({ headers: { 'accept-encoding': header } });
      const accepted = negotiator.encodings(ENCODINGS);
      return ENCODINGS.find((each) => accepted.includes(each)) ?? 'identity';
    },
  });

  constructor(directory: string, fallback: string | undefined, isHidden?: (path: string) => boolean) {
    this.files = new SiteFiles(directory, isHidden);
    this.#fallback = fallback;
  }

  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = '' } = request;
    if (method !== 'GET' && method !== 'HEAD') return sendStatus(response, 405, { allow: 'GET, HEAD' });
    const path = pathOf(url);
    if (path === null) return sendStatus(response, 400);
    const found = await this.locate(url, true);
    if (found !== null) return this.send(request, response, found, 200);
    const page =
      this.#fallback !== undefined && wantsPage(request, path) && (await this.files.find(this.#fallback));
    const file = page || (await this.files.find('404.html'));
    return file ? this.send(request, response, { file }, page ? 200 : 404) : sendStatus(response, 404);
  }

  /** @param mayRedirect whether a page is only at the path under which its relative links work */
  async locate(url: string, mayRedirect: boolean): Promise<Found | null> {
    const path = pathOf(url);
    if (path === null) return null;
    const [encoded = ''] = url.split('?', 1);
    const query = url.slice(encoded.length);
    const isDirectory = path.endsWith('/');
    const exact = await this.files.find(isDirectory ? `${path}index.html` : path);
    if (exact) return { file: exact };
    // A relative location is also right behind a proxy that removes a prefix, and cannot name another host.
    const index = !isDirectory && (await this.files.find(`${path}/index.html`));
    if (index) return mayRedirect ? { location: `./${basename(encoded)}/${query}` } : { file: index };
    // The relative links of about.html would break under /about/, so Netlify redirects too.
    const slashes = encoded.length - encoded.search(/(?<!\/)\/*$/);
    const file = await this.files.find(`${path.slice(0, path.length - slashes)}.html`);
    if (!file) return null;
    return slashes > 0 && mayRedirect
      ? { location: '../'.repeat(slashes) + basename(encoded) + query }
      : { file };
  }

  /** @param added headers that replace the usual ones */
  async send(
    request: IncomingMessage,
    response: ServerResponse,
    found: Found,
    status: number,
    added: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    if ('location' in found) return sendStatus(response, 301, found);
    if (status !== 200)
      for (const name of ['range', 'if-match', 'if-none-match']) delete request.headers[name];
    return this.#sendFile(request, response, found.file, status, added);
  }

  async #sendFile(
    request: IncomingMessage,
    response: ServerResponse,
    file: SiteFile,
    status: number,
    added: Readonly<Record<string, string>>,
  ): Promise<void> {
    const {
      range,
      'if-match': required,
      'if-none-match': known,
      'accept-encoding': accepted,
    } = request.headers;
    const isPlain = range === undefined && required === undefined;
    const encoding = isPlain && file.isCompressible && accepted ? this.#encodings.memo(accepted) : 'identity';
    // The compressed bytes may differ between versions of Node, so their ETag is weak.
    const etag = encoding === 'identity' ? file.etag : `W/${file.etag}`;
    const headers: Record<string, string | number> = { 'cache-control': 'no-cache', ...added, etag };
    if (file.isCompressible) headers.vary = [added.vary ?? [], 'Accept-Encoding'].flat().join(', ');
    if (required === undefined && fresh({ 'if-none-match': known }, { getHeader: () => etag })) {
      response.writeHead(304, headers).end();
      return;
    }
    headers['content-type'] ??= file.type;
    if (encoding === 'identity') headers['accept-ranges'] = 'bytes';
    else headers['content-encoding'] = encoding;
    if (isPlain && (encoding !== 'identity' || file.size <= MAX_BUFFERED_BYTES)) {
      const body = await this.files.body(file, encoding);
      headers['content-length'] = body.length;
      response.writeHead(status, headers).end(body);
      return;
    }
    adaptForSend(request, file);
    response.setHeaders(new Map(Object.entries(headers))).statusCode = status;
    send(request, encodeURIComponent(file.path), SEND_OPTIONS)
      .on('error', (error) => sendStatus(response, error.status ?? 500, error.headers))
      .pipe(response);
  }
}

/** @param fallback the page for paths without a file, relative to `directory` */
export function createSiteServer(directory: string, fallback?: string): Server {
  const site = new Site(directory, fallback);
  // The node limits requests. These timers would expire while the instance is frozen.
  const timeouts = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
  return createServer(timeouts, (request, response) =>
    site.respond(request, response).catch((error) => {
      console.error(error);
      sendStatus(response, 500);
    }),
  );
}

/** Follows the answer to `GET /` as a browser would: through its redirects, to the page's scripts and style sheets. */
import type { Header } from '../../../../protocols/schema/call-stream.ts';
import type { PageSymptom } from '../../../../protocols/schema/candidates.ts';
import { addressesIn } from '../../../code/runtimes/static/page-links.ts';

export const MAX_REDIRECTS = 5;
export const MAX_ASSETS = 24;
const REDIRECTS = [301, 302, 303, 307, 308];
/** A missing login causes other 4xx statuses. These mean that the server rejects the host name or the request. */
const REJECTED = [400, 421];
const UNCOMPILED = /\.(?:tsx?|vue|svelte|scss)$/;
/** What Go's file server makes of a directory that holds only a placeholder. */
const EMPTY_LISTING = /<pre>\n(?:<a href="\.\w{1,32}">[.\w]{1,33}<\/a>\n)?<\/pre>\n$/;
const LOOPBACK = ['localhost', '127.0.0.1', '0.0.0.0', '[::1]'];

export interface Response {
  /** Null if no response began. */
  readonly status: number | null;
  readonly headers: readonly Header[];
  readonly body: string;
}

export interface Visit {
  readonly url: URL;
  readonly cookie: string;
  readonly isAsset: boolean;
}

/** What a visitor would miss, although the server answers. */
export interface Flaw {
  /** A clause without any text of the server. */
  readonly summary: string;
  /** The server's addresses that show it. They are untrusted. */
  readonly addresses: readonly string[];
  /** Present if another build may correct it. */
  readonly symptom?: PageSymptom;
}

/** The last request of a chain of redirects. */
export interface Page<Reply extends Response = Response> extends Visit {
  readonly reply: Reply;
  readonly isRedirected: boolean;
}

const valuesOf = ({ headers }: Response, name: string): string[] =>
  headers.filter(([each]) => each.toLowerCase() === name).map(([, value]) => value);

export const isHtml = (response: Response): boolean =>
  /^text\/html\b/i.test(valuesOf(response, 'content-type')[0] ?? '');

/** A redirect to HTTPS leads to a proxy in front of the same server. */
const isOwn = (url: URL, own: URL): boolean =>
  /^https?:$/.test(url.protocol) && url.hostname === own.hostname;

function targetOf(reply: Response, from: URL): URL | null {
  const [location] = valuesOf(reply, 'location');
  return REDIRECTS.includes(reply.status ?? 0) && location !== undefined
    ? URL.parse(location, from.href)
    : null;
}

/** Follows the redirects that stay on the server. It never requests another host. */
export async function follow<Reply extends Response>(
  start: Visit,
  get: (visit: Visit) => Promise<Reply>,
): Promise<Page<Reply>> {
  const cookies = new Map<string, string>();
  let visit = start;
  for (let count = 0; ; count++) {
    const reply = await get(visit);
    for (const line of valuesOf(reply, 'set-cookie'))
      cookies.set(line.split('=', 1)[0] ?? '', line.split(';', 1)[0] ?? '');
    const cookie = [...cookies.values()].join('; ') || start.cookie;
    const url = targetOf(reply, visit.url);
    if (url === null || !isOwn(url, start.url) || count === MAX_REDIRECTS)
      return { ...visit, cookie, reply, isRedirected: count > 0 };
    visit = { ...visit, url, cookie };
  }
}

async function missingAssets(page: Page, get: (visit: Visit) => Promise<Response>): Promise<Flaw | null> {
  const own = addressesIn(page.url.href, page.reply.body)
    .filter(({ url, isEssential }) => isEssential && isOwn(url, page.url))
    .map(({ url }) => url.href);
  const assets = [...new Set(own)].slice(0, MAX_ASSETS).map((href) => new URL(href));
  const addresses: string[] = [];
  for (const url of assets) {
    const { reply, isRedirected } = await follow({ url, cookie: page.cookie, isAsset: true }, get);
    const { status } = reply;
    if (status === null) break;
    // The fallback route of a single-page application answers for every missing file.
    const isPage = status === 200 && !isRedirected && isHtml(reply) && /\.(?:m?js|css)$/.test(url.pathname);
    const isSource =
      status === 200 &&
      UNCOMPILED.test(url.pathname) &&
      !/javascript|css/.test(valuesOf(reply, 'content-type').join());
    if (status === 404 || status >= 500 || isPage || isSource)
      addresses.push(`${url.pathname} (${isPage ? 'HTML' : isSource ? 'not compiled' : status})`);
    // Several failures in a row would count against the node (../../host/site-health.ts).
    if (status >= 500) break;
  }
  const summary = `its front page lacks ${addresses.length} of its ${assets.length} scripts and style sheets`;
  return addresses.length === 0 ? null : { summary, addresses, symptom: 'lacksAssets' };
}

/**
 * @param page one that has answered
 * @param address the function's URL, if it has one
 */
export async function flawOf(
  page: Page,
  address: URL | null,
  get: (visit: Visit) => Promise<Response>,
): Promise<Flaw | null> {
  const { url, reply, isRedirected } = page;
  const target = targetOf(reply, url);
  if (target !== null && !isOwn(target, url) && LOOPBACK.includes(target.hostname))
    return {
      summary: "GET / redirects visitors to their own machine, so the application needs the function's URL",
      addresses: [target.origin],
    };
  if (address?.protocol === 'http:' && url.protocol === 'https:')
    return {
      summary: 'GET / redirects to HTTPS, so visitors need a proxy that serves it; its own URL has only HTTP',
      addresses: [],
    };
  if (REJECTED.includes(reply.status ?? 0))
    return {
      summary: `GET / returned ${reply.status}; if it is no API, it may not allow its host name`,
      addresses: [url.hostname],
    };
  if (reply.status === 404 && isRedirected)
    return {
      summary: 'GET / redirects to a page that returned 404',
      addresses: [url.pathname],
      symptom: 'notFound',
    };
  if (reply.status === 200 && EMPTY_LISTING.test(reply.body))
    return { summary: 'its front page lists an empty directory', addresses: [], symptom: 'emptyListing' };
  return reply.status === 200 && isHtml(reply) ? missingAssets(page, get) : null;
}

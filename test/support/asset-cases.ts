/**
 * Spellings of paths, requested from a Worker that guards some of its assets. The same table is checked on fsched and
 * on Wrangler. docs/write/fetch.md lists the differences.
 */
import assert from 'node:assert/strict';
import { getPath } from './get-path.ts';

/** The Worker's source is this function's text. */
export function GUARD(request: Request, { FILES }: { FILES: { fetch: typeof fetch } }) {
  const { pathname, searchParams } = new URL(request.url);
  if (/^\/(?:admin\/|secret$|files\/secret$)/.test(pathname)) return new Response('sign in', { status: 401 });
  if (pathname === '/shell') return FILES.fetch(new URL('/index.html', request.url));
  return FILES.fetch(searchParams.has('text') ? request.url : request);
}

const PAGES =
  `index.html about.html secret.html draft.html old.html both.html both/index.html bare bare.html docs/index.html
  admin/index.html admin/users.csv é.txt a@b.txt shared/secret.html shared/open.txt`.split(/\s+/);

const projectWith = (first: true | string[]): Record<string, string> => ({
  ...Object.fromEntries(PAGES.map((name) => [`public/${name}`, name])),
  'public/_redirects':
    '/draft /about 302\n/old.html /about 301\n/go/* /:splat 302\n/files/* /shared/:splat 200\n/alias /about.html 200',
  'public/_headers': '/about\n  X-Frame-Options: DENY',
  'worker.js': `export default { fetch: ${GUARD} };`,
  'wrangler.json': JSON.stringify({
    name: 'assets',
    main: 'worker.js',
    compatibility_date: '2026-06-01',
    assets: { directory: 'public', binding: 'FILES', run_worker_first: first },
  }),
});

export const ASSET_PROJECTS = {
  first: projectWith(true),
  listed: projectWith(['/admin/*', '/secret', '/files/*', '/shell']),
};

/** Returns the status and the location of each redirect, and then the last status and body. */
export async function follow(url: string, path: string, hops = 5): Promise<string> {
  const { status, headers, text } = await getPath(url, path);
  if (headers.location === undefined || hops === 0) return `${status} ${text}`;
  const next = new URL(headers.location, new URL(url).origin + path);
  assert.equal(next.origin, new URL(url).origin, path);
  return `${status} ${next.pathname}${next.search} ${await follow(url, next.pathname + next.search, hops - 1)}`;
}

const GUARDED = '307 /admin/users.csv 401 sign in';
const MISSING = '404';

const CASES: Readonly<Record<string, string | { fsched: string; workerd: string }>> = {
  '/admin/users.csv': '401 sign in',
  '/%61dmin/users.csv': GUARDED,
  '//admin/users.csv': GUARDED,
  '/x/..//admin//users.csv': GUARDED,
  '/x/../admin/users.csv': '401 sign in',
  '/x/%2e%2E/admin/users.csv': '401 sign in',
  '/admin\\users.csv': '401 sign in',
  '/admin%2Fusers.csv': { fsched: MISSING, workerd: GUARDED },
  '/admin%5Cusers.csv': MISSING,
  '/x/..%2Fadmin/users.csv': MISSING,
  '/%2561dmin/users.csv': MISSING,
  '/%%36%31dmin/users.csv': MISSING,
  '/ADMIN/users.csv': MISSING,
  '/admin': '307 /admin/ 401 sign in',
  '/admin.html': '307 /admin/ 401 sign in',
  '/secret.html': '307 /secret 401 sign in',
  '/secret/': '307 /secret 401 sign in',
  '/secret/index': '307 /secret 401 sign in',
  '/secret/index.html?a=1': '307 /secret?a=1 401 sign in',
  '/secret.html/': MISSING,
  '/index': '307 / 200 index.html',
  '/index.html': '307 / 200 index.html',
  '/docs/index.html': '307 /docs/ 200 docs/index.html',
  '/both': '200 both.html',
  '/both/': '200 both/index.html',
  '/bare': '200 bare',
  '/bare.html': '200 bare.html',
  '/%c3%a9.txt': '307 /%C3%A9.txt 200 é.txt',
  '/a@b.txt': '307 /a%40b.txt 200 a@b.txt',
  '/%00': MISSING,
  '/_redirects': MISSING,
  '/draft': '302 /about 200 about.html',
  '/draft.html': '307 /draft 302 /about 200 about.html',
  '/%64raft': { fsched: '302 /about 200 about.html', workerd: '307 /draft 302 /about 200 about.html' },
  '/old': { fsched: '301 /about 200 about.html', workerd: '200 old.html' },
  '/go//other.example': '302 /other.example 404',
  '/go/\\other.example': '302 /other.example 404',
  '/files/open.txt': '200 shared/open.txt',
  '/files/secret': '401 sign in',
  '/files/secret.html': '307 /shared/secret 200 shared/secret.html',
  '/%66iles/secret': { fsched: '307 /files/secret 401 sign in', workerd: MISSING },
  '/alias': { fsched: '200 about.html', workerd: '307 /about 200 about.html' },
  '/alias/': MISSING,
  '/shell': '200 index.html',
};

export async function checkAssetCases(url: string, system: 'fsched' | 'workerd'): Promise<void> {
  const seen: Record<string, string> = {};
  const expected: Record<string, string> = {};
  for (const [path, outcome] of Object.entries(CASES)) {
    seen[path] = (await follow(url, path)).replace(/404 .*/, MISSING);
    expected[path] = typeof outcome === 'string' ? outcome : outcome[system];
  }
  assert.deepEqual(seen, expected);
  assert.equal((await getPath(url, '/about')).headers['x-frame-options'], 'DENY');
  // For a URL in place of a request, workerd follows the redirect itself, and so passes the guard.
  if (system === 'fsched') assert.match(await follow(url, '/%61dmin/users.csv?text'), / 401 sign in$/);
}

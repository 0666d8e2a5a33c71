import assert from 'node:assert/strict';
import { test } from 'node:test';
import { headersBy } from '../../../../../../node/code/runtimes/fetch/assets.ts';
import { ASSET_PROJECTS, checkAssetCases, follow, GUARD } from '../../../../../support/asset-cases.ts';
import { serveProject } from '../../../../../support/fetch-project.ts';

// biome-ignore lint/suspicious/noExplicitAny: the handlers get what the runtime adds to their arguments.
type Any = any;
const PAGES = { 'public/index.html': 'home', 'public/about.html': 'about', 'public/docs/index.html': 'docs' };
const NOT_FOUND = '404 Not Found';
const tick = (cron: string) => ({ cron, scheduledTime: 1 });
const ofNode = (name: string) => ({ default: (req: Any, res: Any) => res.send(`${name} ${req.url}`) });
const ofNetlify = (name: string, config?: object) => ({
  default: (_: Request, { params }: Any) => new Response(`${name} ${JSON.stringify(params)}`),
  config,
});

async function expectAll(get: (path: string) => Promise<string>, expected: Record<string, string>) {
  for (const [path, outcome] of Object.entries(expected)) assert.equal(await get(path), outcome, path);
}

test("Vercel's functions are at their files' paths, and a name precedes a parameter", async (t) => {
  const { get } = await serveProject(t, 'api', {
    ...PAGES,
    'api/index.js': ofNode('index'),
    'api/users/[id].ts': ofNode('user'),
    'api/users/me.ts': ofNode('me'),
    'api/[kind]/new.js': ofNode('new'),
    'api/_private.js': ofNode('private'),
    'api/seed.js': 'drop()',
    'api/edge.js': {
      default: (a: Request, b: Any) => new Response(`${a.method} ${b.env.A}`),
      config: { runtime: 'edge' },
    },
    'api/short.js': { default: (_a: Any, b: Any) => b.end('minified') },
  });
  await expectAll(get, {
    '/': '200 home',
    '/docs': '200 docs',
    '/api': '200 index /api',
    '/api/index.js': '200 index /api/index.js',
    '/api/users/me/': '200 me /api/users/me/',
    '/api/users/a%20b.js?id=forged&c=d': '200 user /api/users/a%20b.js?c=d&id=a+b.js',
    '/api/users/new': '200 user /api/users/new?id=new',
    '/api/posts/new': '200 new /api/posts/new?kind=posts',
    '/api/users/1/2': NOT_FOUND,
    '/api/_private': NOT_FOUND,
    '/api/seed': NOT_FOUND,
    '/api/edge': '200 GET a',
    '/api/short': '200 minified',
  });
  assert.equal(await get('/about.html', {}, 'POST'), '405 Method Not Allowed');
});

test("vercel.json's redirects precede files, and its rewrites follow them", async (t) => {
  const { get, send } = await serveProject(t, 'vercel.json', {
    ...PAGES,
    'api/a.js': ofNode('a'),
    'vercel.json': {
      cleanUrls: true,
      trailingSlash: false,
      redirects: [
        { source: '/about', destination: '/docs', permanent: false },
        { source: '/old/:rest*', destination: '/:rest*' },
        { source: '/é', destination: 'https://example.com:8443/ü#top', statusCode: 301 },
      ],
      rewrites: [
        { source: '/find/:word', destination: '/api/a?q=:word' },
        { source: '/by/:user', destination: '/api/a' },
        { source: '/((?!api/).*)', destination: '/index.html' },
      ],
      headers: [
        {
          source: '/(.*)',
          headers: [
            { key: 'X-A', value: '1' },
            { key: 'Cache-Control', value: 'max-age=1' },
          ],
        },
        { source: '/api/(.*)', headers: [{ key: 'x-a', value: '2' }] },
      ],
    },
  });
  await expectAll(get, {
    '/about?a=1': '307 /docs?a=1',
    '/%61bout': '307 /docs',
    '/About': '200 home',
    '/about.html': '308 /about',
    '/docs/index.html': '308 /docs',
    '/index.html': '308 /',
    '/docs/': '308 /docs',
    '/docs': '200 docs',
    '/old/a/b': '308 /a/b',
    '/old//evil.example': '308 /evil.example',
    '/%c3%a9?a': '301 https://example.com:8443/%C3%BC?a#top',
    '/find/a&b=c': '200 a /find/a&b=c?q=a%26b%3Dc',
    '/by/ada': '200 a /by/ada?user=ada',
    '/any/page': '200 home',
    '/api/b': NOT_FOUND,
  });
  assert.equal((await send('/api/a')).headers['x-a'], '2');
  assert.equal((await send('/docs')).headers['cache-control'], 'max-age=1');
});

test('trailingSlash adds one to pages, but not to files', async (t) => {
  const { get } = await serveProject(t, 'api', { ...PAGES, 'vercel.json': { trailingSlash: true } });
  await expectAll(get, { '/docs': '308 /docs/', '/docs/': '200 docs', '/about.html': '200 about' });
});

test('a site at the top of a project serves neither functions nor packages', async (t) => {
  const files = {
    'index.html': 'home',
    'package.json': {},
    'node_modules/a/a.js': '',
    'api/a.js': ofNode('a'),
    'api/_key.js': 'key',
    '404.html': 'lost',
  };
  const { get } = await serveProject(t, 'api', files);
  assert.equal(await get('/'), '200 home');
  for (const path of [
    '/package.json',
    '/node_modules/a/a.js',
    '/api/_key.js',
    '/api%2F_key.js',
    '//api/./_key.js',
  ])
    assert.equal(await get(path), '404 lost', path);
});

test("a site at the top of a project serves neither a Worker's code nor Netlify's functions", async (t) => {
  const worker = await serveProject(t, 'wrangler.json', {
    'a.js': { default: { fetch: () => new Response('worker') } },
    'wrangler.json': { main: 'a.js', assets: { directory: '.' } },
  });
  assert.equal(await worker.get('/a.js'), '200 worker');
  const netlify = await serveProject(t, 'netlify.toml', {
    'lambda/a.js': ofNetlify('a'),
    'netlify.toml': '[build]\npublish = "."\nfunctions = "lambda"',
  });
  assert.equal(await netlify.get('/lambda/a.js'), NOT_FOUND);
});

test("Netlify's functions are at their names, or only at their own paths", async (t) => {
  const at = (name: string) => `netlify/functions/${name}`;
  const { get, send } = await serveProject(t, 'netlify/functions', {
    ...PAGES,
    [at('plain.js')]: ofNetlify('plain'),
    [at('plain.ts')]: ofNetlify('stale'),
    [at('nested/index.mts')]: ofNetlify('nested'),
    [at('nested/helper.js')]: ofNetlify('helper'),
    [at('items.js')]: ofNetlify('items', {
      path: ['/items/:id', '/all/*'],
      excludedPath: '/items/0',
      method: 'get',
    }),
    [at('over.js')]: ofNetlify('over', { path: '/about.html' }),
    [at('spare.js')]: ofNetlify('spare', { path: '/docs/*', preferStatic: true }),
    [at('empty.js')]: { default: () => {} },
    [at('submission-created.js')]: ofNetlify('event'),
    [at('cookie.js')]: {
      default: {
        fetch(_: Request, { cookies, ip }: Any) {
          cookies.set({ name: 'a', value: cookies.get('b'), httpOnly: true });
          cookies.delete('b');
          return new Response(ip, { headers: { 'set-cookie': 'c=3' } });
        },
      },
    },
  });
  await expectAll(get, {
    '/.netlify/functions/plain': '200 plain {}',
    '/.netlify/functions/nested/more': '200 nested {}',
    '/.netlify/functions/helper': NOT_FOUND,
    '/.netlify/functions/items': NOT_FOUND,
    '/.netlify/functions/submission-created': NOT_FOUND,
    '/.netlify/functions/empty': '204 ',
    '/items/a%20b/': '200 items {"id":"a b"}',
    '/all/a/b': '200 items {"0":"a/b"}',
    '/items/0': NOT_FOUND,
    '/about.html': '200 over {}',
    '/docs/': '200 docs',
    '/docs/a': '200 spare {"0":"a"}',
  });
  assert.equal(await get('/items/1', {}, 'POST'), NOT_FOUND);
  const { text, headers } = await send('/.netlify/functions/cookie', {
    cookie: 'b=2',
    'x-forwarded-for': 'forged, 192.0.2.1',
  });
  assert.equal(text, '192.0.2.1');
  assert.deepEqual(headers['set-cookie'], [
    'c=3',
    'a=2; HttpOnly',
    'b=; Expires=Thu, 01 Jan 1970 00:00:00 GMT',
  ]);
  const limited = { [at('a.js')]: ofNetlify('a', { rateLimit: {} }) };
  await assert.rejects(serveProject(t, 'netlify/functions', limited), /config\.rateLimit is not supported/);
});

test("Netlify's functions may have Lambda's signature, or run in the background", async (t) => {
  const seen: string[] = [];
  const { send, get, background } = await serveProject(t, 'netlify/functions', {
    'netlify/functions/old.js': {
      handler: async ({ httpMethod, path, queryStringParameters: query, body, isBase64Encoded }: Any) => ({
        statusCode: 201,
        multiValueHeaders: { 'set-cookie': ['a=1', 'b=2'] },
        body: JSON.stringify([httpMethod, path, query, body, isBase64Encoded]),
      }),
    },
    'netlify/functions/back.js': {
      handler: (_event: Any, _context: Any, done: Any) =>
        void setImmediate(done, null, { statusCode: 200, body: 'YQ==', isBase64Encoded: true }),
    },
    'netlify/functions/bare.js': { handler: async () => 'a' },
    'netlify/functions/later.js': ofNetlify('later', { background: true }),
    'netlify/functions/mail-background.js': {
      default: async (request: Request) => void seen.push(await request.text()),
    },
  });
  const { status, headers, text } = await send(
    '/.netlify/functions/old?a=1&a=2',
    { 'content-type': 'image/png' },
    'PUT',
    'a',
  );
  assert.deepEqual([status, headers['set-cookie']], [201, ['a=1', 'b=2']]);
  assert.deepEqual(JSON.parse(text), ['PUT', '/.netlify/functions/old', { a: '1, 2' }, 'YQ==', true]);
  await expectAll(get, {
    '/.netlify/functions/back': '200 a',
    '/.netlify/functions/later': '202 ',
    '/.netlify/functions/bare': '500 Internal Server Error',
  });
  assert.equal(await get('/.netlify/functions/mail-background', {}, 'POST', 'mail'), '202 ');
  await Promise.all(background);
  assert.deepEqual(seen, ['mail']);
});

test("Netlify's rules give way to files, unless they are forced", async (t) => {
  const { get, send } = await serveProject(t, 'netlify.toml', {
    ...PAGES,
    'public/admin/key.txt': 'key',
    'public/moved.txt': 'stale',
    'public/_redirects':
      '# comment\r\n/about /docs/\r\n/admin/* /about.html 404!\r\n/news/:year/* /blog/:splat?y=:year 302\r\n/docs /docs/ 301!',
    'public/_headers': '/*\n  X-A: 1\n/docs/*\n  X-A: 2:3',
    'functions/a.js': ofNetlify('a'),
    'netlify.toml': `[functions]\ndirectory = "functions"
      [[redirects]]\nfrom = "/moved.txt"\nto = "/about"\nforce = true
      [[redirects]]\nfrom = "/api/*"\nto = "/.netlify/functions/:splat"\nstatus = 200
      [[redirects]]\nfrom = "/*"\nto = "index.html"\nstatus = 200
      [[headers]]\nfor = "/*"\nvalues = { X-B = """a,\n  b""" }`,
  });
  await expectAll(get, {
    '/about': '200 about',
    '/admin/key.txt': '404 about',
    '/%61dmin/key.txt': '404 about',
    '//admin//key.txt': '404 about',
    '/admin%2fkey.txt': '200 home',
    '/news/2020/a/b': '302 /blog/a/b?y=2020',
    '/news/2020': '302 /blog/?y=2020',
    '/docs': '301 /docs/',
    '/moved.txt': '301 /about',
    '/docs/': '200 docs',
    '/api/a': '200 a {}',
    '/_redirects': '200 home',
  });
  const { headers } = await send('/docs/');
  assert.deepEqual([headers['x-a'], headers['x-b']], ['1, 2:3', 'a, b']);
  assert.equal((await send('/api/a')).headers['x-a'], undefined);
});

test('a schedule calls all jobs with its expression, which no visitor can call on Netlify', async (t) => {
  const ran: string[] = [];
  const job = (name: string, config = {}) => ({ default: () => void ran.push(name), config });
  const netlify = await serveProject(t, 'netlify.toml', {
    'netlify.toml': '[functions.a]\nschedule = "@daily"',
    'netlify/functions/a.js': job('a'),
    'netlify/functions/b.js': job('b', { schedule: '@daily' }),
    'netlify/functions/c.js': job('c', { schedule: '@hourly' }),
  });
  await expectAll(netlify.get, { '/.netlify/functions/a': NOT_FOUND, '/.netlify/functions/b': NOT_FOUND });
  assert.equal(await netlify.event(tick('@daily')), '200 ');
  assert.deepEqual(ran.sort(), ['a', 'b']);
  assert.match(await netlify.event(tick('@weekly')), /^500 no job has the schedule "@weekly"/);

  const crons = [
    { path: '/api/a?b=1', schedule: '1 * * * *' },
    { path: '/api/none', schedule: '2 * * * *' },
  ];
  const GET = (request: Request) => new Response(String(ran.push(request.url)));
  const vercel = await serveProject(t, 'api', { 'vercel.json': { crons }, 'api/a.js': { GET } });
  assert.equal(await vercel.event(tick('1 * * * *')), '200 ');
  assert.equal(ran.at(-1), 'http://localhost/api/a?b=1');
  assert.equal(await vercel.event(tick('2 * * * *')), '500 Error: /api/none returned 404');
  const slashed = await serveProject(t, 'api', {
    'vercel.json': { crons, trailingSlash: true },
    'api/a.js': { GET },
  });
  assert.equal(await slashed.event(tick('1 * * * *')), '500 Error: /api/a?b=1 returned 308');
});

test("Vercel's cron jobs present CRON_SECRET", async (t) => {
  process.env.CRON_SECRET = 'a';
  t.after(() => delete process.env.CRON_SECRET);
  const { event } = await serveProject(t, 'api', {
    'vercel.json': { crons: [{ path: '/api/a', schedule: '@daily' }] },
    'api/a.js': {
      GET: ({ headers }: Request) =>
        new Response('', { status: headers.get('authorization') === 'Bearer a' ? 200 : 401 }),
    },
  });
  assert.equal(await event(tick('@daily')), '200 ');
});

test("a visitor cannot pose as Vercel's cron job", async (t) => {
  const { event, get } = await serveProject(t, 'api', {
    'vercel.json': { crons: [{ path: '/api/a', schedule: '@daily' }] },
    'api/a.js': {
      GET: ({ headers }: Request) =>
        new Response('', { status: headers.get('user-agent')?.includes('vercel-cron') ? 200 : 401 }),
    },
  });
  assert.equal(await event(tick('@daily')), '200 ');
  assert.equal(await get('/api/a', { 'user-agent': 'vercel-cron/1.0' }), '403 Forbidden');
});

test('a Worker gets what its assets lack, unless it runs first', async (t) => {
  const fetch = (request: Request, env: Any) =>
    request.url.endsWith('?asset') ? env.FILES.fetch(request) : new Response('worker');
  const serve = (assets: object, more = {}) =>
    serveProject(t, 'wrangler.json', {
      ...PAGES,
      'public/private.txt': '',
      'public/.assetsignore': 'private.*',
      'public/moved.txt': 'stale',
      'public/_redirects': '/moved.txt /about',
      'a.js': { default: { fetch } },
      'wrangler.json': {
        main: 'a.js',
        assets: { directory: 'public', binding: 'FILES', ...assets },
        ...more,
      },
    });
  await expectAll((await serve({})).get, {
    '/about': '200 about',
    '/a': '200 worker',
    '/private.txt': '200 worker',
    '/moved.txt': '302 /about',
    '/a?asset': NOT_FOUND,
  });
  await expectAll((await serve({ run_worker_first: true })).get, {
    '/about': '200 worker',
    '/about?asset': '200 about',
  });
  const singlePage = { not_found_handling: 'single-page-application' };
  const some = await serve({ ...singlePage, run_worker_first: ['/docs/*', '!/docs/open/*'] });
  await expectAll(some.get, {
    '/docs/': '200 worker',
    '/%64ocs/': '200 worker',
    '/docs/open/a': '200 home',
    '/a': '200 home',
  });
  const navigation = { 'sec-fetch-mode': 'navigate' };
  const recent = await serve(singlePage, { compatibility_date: '2025-04-01' });
  assert.deepEqual([await recent.get('/a', navigation), await recent.get('/a')], ['200 home', '200 worker']);
  assert.equal(
    await (await serve(singlePage, { compatibility_date: '2025-03-31' })).get('/a', navigation),
    '200 worker',
  );
  const optedOut = await serve(singlePage, {
    compatibility_date: '2025-04-01',
    compatibility_flags: ['assets_navigation_has_no_effect'],
  });
  assert.equal(await optedOut.get('/a', navigation), '200 worker');
});

test('a Worker can read an asset for a client that accepts compression', async (t) => {
  const page = 'a'.repeat(1000);
  const fetch = async (request: Request, env: Any) =>
    new Response(await (await env.FILES.fetch(request)).text());
  const { get } = await serveProject(t, 'wrangler.json', {
    'public/index.html': page,
    'a.js': { default: { fetch } },
    'wrangler.json': {
      main: 'a.js',
      assets: { directory: 'public', binding: 'FILES', run_worker_first: true },
    },
  });
  assert.equal(await get('/', { 'accept-encoding': 'gzip' }), `200 ${page}`);
});

test("a Worker sees its own spelling of a schedule's weekdays", async (t) => {
  const seen: string[] = [];
  const { event } = await serveProject(t, 'wrangler.json', {
    'a.js': { default: { scheduled: ({ cron }: Any) => seen.push(cron) } },
    'wrangler.json': { main: 'a.js', triggers: { crons: ['0 1 * * 2-6'] } },
  });
  await event(tick('0 1 * * MON-FRI'));
  assert.deepEqual(seen, ['0 1 * * 2-6']);
});

test("a header's value can name a part of the path", async () => {
  const headers = [{ name: 'X-Title', value: 'https://a.example/:title, :other' }];
  assert.deepEqual(await headersBy([{ source: '/films/:title', headers }], true)('/films/a%0Ab'), {
    'x-title': 'https://a.example/a%0Ab, :other',
  });
});

test('a helper named fetch does not displace the default function', async (t) => {
  const { get } = await serveProject(t, 'netlify/functions', {
    'netlify/functions/a.js': { default: () => new Response('a'), fetch: () => new Response('helper') },
  });
  assert.equal(await get('/.netlify/functions/a'), '200 a');
});

test('a rule that blocks a page also blocks its short path', async (t) => {
  const { get } = await serveProject(t, 'netlify.toml', {
    ...PAGES,
    'public/_redirects': '/about.html /index.html 404!\n/docs/index.html /index.html 404!',
  });
  await expectAll(get, { '/about.html': '404 home', '/about': '404 home', '/docs/': '404 home' });
});

test("among Vercel's paths with parameters, a name precedes a parameter", async (t) => {
  const { get } = await serveProject(t, 'api', {
    'api/[kind]/[id].js': ofNode('any'),
    'api/users/[id].js': ofNode('user'),
  });
  assert.match(await get('/api/users/1'), /^200 user /);
});

for (const [name, files] of Object.entries(ASSET_PROJECTS))
  test(`a Worker's assets have one address, with the Worker ${name}`, async (t) => {
    const { url } = await serveProject(t, 'wrangler.json', {
      ...files,
      'worker.js': { default: { fetch: GUARD } },
    });
    await checkAssetCases(url, 'fsched');
  });

test("Netlify's rule for single pages does not replace a Worker's files, and a loop of rules ends", async (t) => {
  const { get, logged } = await serveProject(t, 'wrangler.json', {
    ...PAGES,
    'public/_redirects': '/a /b\n/b /a\n/out https://example.com/\n/* /index.html 200',
    'a.js': { default: { fetch: (request: Request, env: Any) => env.ASSETS.fetch(request.url) } },
    'wrangler.json': {
      main: 'a.js',
      assets: { directory: 'public', binding: 'ASSETS', run_worker_first: true },
    },
  });
  await expectAll(get, {
    '/about': '200 about',
    '/other': '200 home',
    '/out': '302 https://example.com/',
    '/a': '500 Internal Server Error',
  });
  assert.match(logged(), /more than 20 times/);
});

const HIDDEN = { ...PAGES, 'public/a[1]/key.txt': 'key', 'public/admin/key.txt': 'key' };
const SPELLINGS =
  `/about /about/ /about.html /%61bout.html /about%2Ehtml //about /x/../about.html /x\\..\\about /docs /docs/
  /docs/index /docs/index/ /docs/index.html /admin/key.txt /%%36%31dmin/key.txt /%2561dmin/key.txt /admin%2Fkey.txt
  /admin%5Ckey.txt /a[1]/key.txt /a%5b1%5D/key.txt /open../admin/key.txt /admin/key.txt%00`.split(/\s+/);

for (const pages of [
  ['/about', '/docs'],
  ['/about.html', '/docs/index.html'],
]) {
  const hidden = [...pages, '/admin/*', '/a[1]/*'];
  const lines = (end: string) =>
    `${hidden.map((path) => `${path} ${end}`).join('\n')}\n/open* /shared/:splat 200`;
  const redirects = hidden.map((path) => ({ source: path.replace('*', ':rest*'), destination: '/' }));
  const rewrites = [{ source: '/open:rest(.*)', destination: '/shared/:rest' }];
  const PROJECTS = {
    "Netlify's redirects": ['netlify.toml', { 'public/_redirects': lines('/ 302!') }],
    "Netlify's errors": ['netlify.toml', { 'public/_redirects': lines('/index.html 404!') }],
    "Netlify's rewrites": ['netlify.toml', { 'public/_redirects': lines('/index.html 200!') }],
    "Netlify's functions": [
      'netlify.toml',
      { 'netlify/functions/a.js': { default: () => new Response('home'), config: { path: hidden } } },
    ],
    "Vercel's redirects": ['api', { 'vercel.json': { redirects, rewrites } }],
    "Cloudflare's redirects": [
      'wrangler.json',
      { 'wrangler.json': { assets: { directory: 'public' } }, 'public/_redirects': lines('/') },
    ],
  } as const;
  for (const [name, [target, files]] of Object.entries(PROJECTS))
    test(`no spelling passes ${name} for ${pages.join(' and ')}`, async (t) => {
      const { url } = await serveProject(t, target, { ...HIDDEN, ...files });
      for (const path of SPELLINGS) assert.match(await follow(url, path), / (?:home|Not Found)$/, path);
    });
}

test("no spelling passes a redirect that hides one of Vercel's functions", async (t) => {
  const redirects = ['/api/a', '/api/users/root', '/admin/:rest*'].map((source) => ({
    source,
    destination: '/',
  }));
  const { get } = await serveProject(t, 'api', {
    'api/a.js': ofNode('a'),
    'api/app.js': ofNode('app'),
    'api/users/[id].js': ofNode('user'),
    'vercel.json': { redirects, rewrites: [{ source: '/b', destination: '/api/app' }] },
  });
  for (const path of ['/api/a/', '/api/a.js', '/api/a/index', '/api/a/index.ts/', '/api/users/root/'])
    assert.equal(await get(path), '308 /', path);
  assert.match(await get('/api/users/root.js'), /^200 user/);
  assert.equal(await get('/admin/../b?c'), '200 app /b?c');
});

test('a rule that corrects a spelling, or excepts a file, hides nothing', async (t) => {
  const { get } = await serveProject(t, 'netlify.toml', {
    ...PAGES,
    'public/app/shell.html': 'shell',
    'public/_redirects': '/about.html https://shop.example/about 301!\n/index.html / 301!',
    'netlify/functions/a.js': ofNetlify('a', { path: '/app/*', excludedPath: '/*.html' }),
  });
  assert.equal(await get('/about', { host: 'shop.example' }), '200 about');
  await expectAll(get, {
    '/about': '301 https://shop.example/about',
    '/': '200 home',
    '/app/shell.html': '200 shell',
  });
});

test('a visitor cannot lead a redirect to another host', async (t) => {
  const { send } = await serveProject(t, 'netlify.toml', {
    ...PAGES,
    'public/_redirects':
      '/a/* /:splat 302\n/b* :splat 302\n/c* /:splat 302\n/d* http://own.example:splat 302',
  });
  for (const start of ['/a/', '/b', '/c', '/d'])
    for (const rest of [
      '/other.example',
      '\\other.example',
      '%2Fother.example',
      '%09/other.example',
      'https://other.example',
      '.other.example',
      '@other.example',
    ]) {
      const { location = assert.fail(start + rest) } = (await send(start + rest)).headers;
      assert.equal(new URL(location, 'http://own.example').host, 'own.example', start + rest);
    }
});

test('a header rule covers every path of its file or function, and no other', async (t) => {
  const denies = (source: string) => ({ source, headers: [{ key: 'X-A', value: 'deny' }] });
  const _headers = ['/about.html', '/docs/index.html', '/docs']
    .map((path) => `${path}\n  X-A: deny\n`)
    .join('');
  const files = { ...PAGES, 'public/docs.html': 'another page', 'public/_headers': _headers };
  const vercel = await serveProject(t, 'api', {
    ...PAGES,
    'public/docs.html': 'another page',
    'api/a.js': ofNode('a'),
    'vercel.json': {
      headers: [
        { source: '/(.*)', headers: [{ key: 'X-A', value: 'usual' }] },
        ...['/about', '/docs', '/api/a'].map(denies),
      ],
    },
  });
  const netlify = await serveProject(t, 'netlify.toml', { ...files, 'netlify.toml': '' });
  const cloudflare = await serveProject(t, 'wrangler.json', {
    ...files,
    'wrangler.json': { assets: { directory: 'public' } },
  });
  const headerOf =
    ({ send }: typeof vercel) =>
    async (path: string) =>
      String((await send(path)).headers['x-a']);
  await expectAll(headerOf(vercel), {
    '/about/': 'deny',
    '/about.html': 'deny',
    '/docs/index.html': 'deny',
    '/api/a/': 'deny',
    '/api/a.js': 'deny',
    '/docs.html': 'usual',
  });
  await expectAll(headerOf(netlify), { '/about': 'deny', '/docs/': 'deny', '/docs.html': 'undefined' });
  await expectAll(headerOf(cloudflare), { '/about': 'deny', '/': 'undefined' });
});

test('a rule may omit its first slash, and quote its status', async (t) => {
  const { get, send } = await serveProject(t, 'netlify.toml', {
    'public/index.html': 'home',
    'public/_redirects': 'old/:id /new/:id 302',
    'netlify.toml': `redirects = [{ from = "/a", to = "/b", status = "308" }, { from = "*", to = "/index.html", status = "200" }]
      headers = [{ for = "*", values = { X-A = "1" } }]`,
  });
  assert.equal(await get('/old/1'), '302 /new/1');
  assert.equal(await get('/a'), '308 /b');
  assert.equal(await get('/any/path'), '200 home');
  assert.equal((await send('/')).headers['x-a'], '1');
});

test('a header rule removes or replaces the header of an earlier one', async (t) => {
  const { send } = await serveProject(t, 'wrangler.json', {
    'wrangler.json': { assets: { directory: 'public' } },
    'public/a.txt': 'a',
    'public/b.txt': 'b',
    'public/_headers': '*\n X-A: 1\n X-B: 1\n/b.txt\n ! X-A\n ! x-b\n X-B: 2',
  });
  assert.partialDeepStrictEqual((await send('/a.txt')).headers, { 'x-a': '1', 'x-b': '1' });
  const { headers } = await send('/b.txt');
  assert.equal(headers['x-a'], undefined);
  assert.equal(headers['x-b'], '2');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  flawOf,
  follow,
  MAX_ASSETS,
  MAX_REDIRECTS,
  type Response,
  type Visit,
} from '../../../../../node/calls/entries/urls/front-page.ts';

const plain = (status: number | null): Response => ({ status, headers: [], body: '' });
const page = (body: string, status = 200): Response => ({
  status,
  headers: [['Content-Type', 'text/html; charset=utf-8']],
  body,
});
const redirect = (location: string, ...cookies: string[]): Response => ({
  ...plain(302),
  headers: [['location', location], ...cookies.map((each) => ['Set-Cookie', each] as const)],
});
const scripts = (...sources: string[]) =>
  page(sources.map((each) => `<script src="${each}"></script>`).join(''));

async function visit(routes: Record<string, Response>, address: URL | null = null) {
  const visits: Visit[] = [];
  const get = async (each: Visit) => {
    visits.push(each);
    return routes[each.url.pathname + each.url.search] ?? plain(404);
  };
  const last = await follow({ url: new URL('http://shop.test/'), cookie: '', isAsset: false }, get);
  const flaw = await flawOf(last, address, get);
  return { flaw, visits, urls: visits.map(({ url }) => url.href) };
}

test('redirects are followed within the host, with their cookies, and only so often', async () => {
  const { visits } = await visit({
    '/': redirect('a/', 'a=1; HttpOnly', 'b=2'),
    '/a/': redirect('https://shop.test/b', 'a=3'),
    '/b': scripts('c.js'),
  });
  assert.deepEqual(
    visits.map(({ url, cookie }) => `${url} ${cookie}`),
    [
      'http://shop.test/ ',
      'http://shop.test/a/ a=1; b=2',
      'https://shop.test/b a=3; b=2',
      'https://shop.test/c.js a=3; b=2',
    ],
  );
  assert.equal((await visit({ '/': redirect('/') })).urls.length, 1 + MAX_REDIRECTS);
  for (const other of [
    redirect('//login.test/'),
    redirect('ftp://shop.test/'),
    { ...redirect('/a'), status: 201 },
  ])
    assert.deepEqual((await visit({ '/': other })).urls, ['http://shop.test/']);
  assert.equal((await visit({ '/': redirect('//login.test/') })).flaw, null);
});

test("only the page's own scripts and style sheets are requested, each once", async () => {
  const html = `<base href="/app/"><img src=a.png><link rel=icon href=a.ico><link rel="stylesheet" href="a.css?b&amp;c">
    <script src="//cdn.test/a.js"></script><!-- <script src=old.js> --><script src="&#x2F;a.js?v&#61;1"></script>
    <script src="/a.js?v=1"></script>`;
  const { urls, flaw } = await visit({ '/': page(html), '/a.js?v=1': plain(200) });
  assert.deepEqual(urls.slice(1), ['http://shop.test/app/a.css?b&c', 'http://shop.test/a.js?v=1']);
  assert.deepEqual(flaw, {
    symptom: 'lacksAssets',
    summary: 'its front page lacks 1 of its 2 scripts and style sheets',
    addresses: ['/app/a.css (404)'],
  });
  const many = scripts(...Array.from({ length: 2 * MAX_ASSETS }, (_, at) => `${at}.js`));
  assert.equal((await visit({ '/': many })).urls.length, 1 + MAX_ASSETS);
});

test('a script is missing if it fails or is a page, but not if it needs a login', async () => {
  const missing = async (reply: Response, path = '/a.js') =>
    (await visit({ '/': scripts(path), [path]: reply, '/login': page('') })).flaw?.addresses;
  assert.deepEqual(await missing(plain(500)), ['/a.js (500)']);
  assert.deepEqual(await missing(page('')), ['/a.js (HTML)']);
  assert.deepEqual(await missing(redirect('/gone')), ['/a.js (404)']);
  assert.equal(await missing(page(''), '/settings'), undefined, 'a generated script with the default type');
  assert.equal(await missing(page('', 401)), undefined);
  assert.equal(await missing(redirect('/login')), undefined);
});

test('no script is requested after one that failed or did not arrive', async () => {
  for (const status of [500, null])
    assert.equal((await visit({ '/': scripts('a.js', 'b.js'), '/a.js': plain(status) })).urls.length, 2);
  assert.equal((await visit({ '/': scripts('a.js', 'b.js') })).flaw?.addresses.length, 2);
});

test('an error page and other types of content have no scripts to check', async () => {
  for (const reply of [{ ...scripts('a.js'), status: 404 }, { ...scripts('a.js'), headers: [] }, plain(403)])
    assert.equal((await visit({ '/': reply })).flaw, null);
});

test('a rejected host name, and a redirect that leads nowhere, are flaws', async () => {
  const flaw = async (reply: Response) => (await visit({ '/': reply })).flaw;
  assert.match((await flaw(plain(400)))?.summary ?? '', /returned 400.*host name/);
  assert.deepEqual((await flaw(plain(421)))?.addresses, ['shop.test']);
  assert.deepEqual((await flaw(redirect('/app/')))?.addresses, ['/app/']);
  assert.deepEqual((await flaw(redirect('http://localhost:8080/a')))?.addresses, ['http://localhost:8080']);
});

test('a redirect to HTTPS is a flaw only for a URL without it', async () => {
  const routes = { '/': redirect('https://shop.test/a'), '/a': plain(200) };
  assert.match((await visit(routes, new URL('http://shop.test'))).flaw?.summary ?? '', /HTTPS/);
  assert.equal((await visit(routes, new URL('https://shop.test'))).flaw, null);
  assert.equal((await visit({ '/': plain(200) }, new URL('http://shop.test'))).flaw, null);
});

test('a front end that was not built is a flaw, although its files are served', async () => {
  const source = await visit({ '/': scripts('main.tsx'), '/main.tsx': plain(200) });
  assert.deepEqual(source.flaw?.addresses, ['/main.tsx (not compiled)']);
  const compiled: Response = { ...plain(200), headers: [['content-type', 'text/javascript']] };
  assert.equal((await visit({ '/': scripts('main.tsx'), '/main.tsx': compiled })).flaw, null);
  const listing = (name: string) => visit({ '/': page(`<pre>\n<a href="${name}">${name}</a>\n</pre>\n`) });
  assert.match(String((await listing('.gitkeep')).flaw?.summary), /empty directory/);
  assert.equal((await listing('report.pdf')).flaw, null);
});

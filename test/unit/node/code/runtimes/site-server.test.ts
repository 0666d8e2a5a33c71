import assert from 'node:assert/strict';
import { symlinkSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SETTINGS_FILES } from '../../../../../node/code/environments/job.ts';
import { belongsToSite } from '../../../../../node/code/runtimes/static/public-paths.ts';
import { createSiteServer } from '../../../../../node/code/runtimes/static/site-server.ts';
import { directoryWith, writeFiles } from '../../../../support/builders/directories.ts';
import { getPath } from '../../../../support/get-path.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const TEXT = '0123456789'.repeat(100);

async function serve(t: TestContext, files: Record<string, string | Buffer>, fallback?: string) {
  const root = writeFiles(join(directoryWith(t), '.site'), files);
  for (const name of Object.keys(files)) utimesSync(join(root, name), 1, 1);
  const server = createSiteServer(root, fallback);
  const port = await listenOnFreePort(server);
  t.after(() => server.close());
  const get = getPath.bind(null, `http://127.0.0.1:${port}`);
  return { root, get };
}

test('an ETag follows the content, and not the time or the place', async (t) => {
  const { get, root } = await serve(t, { a: 'one', b: 'two', c: 'one' });
  utimesSync(join(root, 'c'), 2, 2);
  const { etag = '' } = (await get('/a')).headers;
  assert.equal((await get('/b', { 'if-none-match': etag })).status, 200);
  assert.equal((await get('/c', { 'if-none-match': `"x", W/${etag}` })).status, 304);
  assert.equal((await get('/b', { 'if-match': etag })).status, 412);
  assert.equal((await get('/a', { 'if-match': etag })).text, 'one');
});

test('text is compressed as the client allows, and ranges never are', async (t) => {
  const { get } = await serve(t, { 'a %.js': TEXT, 'a.png': TEXT.repeat(300) });
  const path = '/a%20%25.js';
  for (const [accepted, used] of [['gzip, br', 'br'], ['br;q=0, gzip', 'gzip'], ['zstd'], ['']]) {
    const { text, headers } = await get(path, { 'accept-encoding': accepted });
    assert.deepEqual([text, headers['content-encoding'], headers.vary], [TEXT, used, 'Accept-Encoding']);
  }
  const gzip = { 'accept-encoding': 'gzip' };
  const image = await get('/a.png', { ...gzip, 'if-unmodified-since': new Date().toUTCString() });
  assert.deepEqual([image.headers['content-length'], image.text.length], ['300000', 300_000]);
  const resume = async (first: typeof image) =>
    (await get(path, { ...gzip, range: 'bytes=2-4', 'if-range': first.headers.etag })).text;
  assert.equal(await resume(await get(path)), '234');
  assert.equal(await resume(await get(path, gzip)), TEXT);
});

test('dot files, settings and files outside the site are not served, also through links', async (t) => {
  const hidden = ['.env', 'a/.git/config', '.well-known/.x', '../.site2/a', '../a', ...SETTINGS_FILES];
  const { get, root } = await serve(
    t,
    Object.fromEntries([...hidden, '.well-known/a', 'v2/a'].map((name) => [name, 'x'])),
  );
  for (const [at, name] of hidden.entries()) {
    symlinkSync(name, join(root, `link${at}`));
    for (const path of [name, encodeURIComponent(name).replaceAll('.', '%2e'), `link${at}`])
      assert.equal((await get(`/${path}`)).status, 404, path);
  }
  for (const [name, target] of Object.entries({ latest: 'v2', '.old': 'v2', loop: 'loop' }))
    symlinkSync(target, join(root, name));
  const statuses = {
    '.well-known/a': 200,
    'latest/a': 200,
    '.old/a': 404,
    loop: 404,
    'v2/': 404,
    '%00': 400,
    '%zz': 400,
  };
  for (const [path, status] of Object.entries(statuses))
    assert.equal((await get(`/${path}`)).status, status, path);
});

test('a path without a file gets a redirect, a page, the fallback or 404.html', async (t) => {
  const files = { 'index.html': 'home', 'a/index.html': 'a', 'b.html': 'b', '404.html': 'gone' };
  const { get } = await serve(t, files, 'index.html');
  assert.equal((await get('//a?x=1')).headers.location, './a/?x=1');
  for (const [path, text] of Object.entries({ '/a/': 'a', '/b': 'b', '/c/d': 'home' }))
    assert.partialDeepStrictEqual(await get(path), { status: 200, text });
  assert.equal((await get('/j.doe', { accept: 'text/html' })).text, 'home');
  const missing = await get('/c.js', { range: 'bytes=0-1', 'if-none-match': '*' });
  assert.partialDeepStrictEqual(missing, { status: 404, text: 'gone' });
});

test('a build stores only the public files of the site, and the directories above them', () => {
  const kept = ['.output', '.output/public', '.output/public/a', '.output/public/.well-known/a'];
  const paths = [...kept, 'src', '.output/public2', '.output/pub', '.output/public/.env'];
  assert.deepEqual(
    paths.filter((path) => belongsToSite('./.output/public/', path)),
    kept,
  );
});

test('a file is revalidated, has the type of its requested name, and can only be read', async (t) => {
  const { get, root } = await serve(t, { blob: 'one' });
  symlinkSync('blob', join(root, 'a.png'));
  assert.partialDeepStrictEqual((await get('/a.png')).headers, {
    'cache-control': 'no-cache',
    'content-type': 'image/png',
  });
  assert.equal((await get('/a.png', {}, 'POST')).status, 405);
});

test("a suffix range may exceed the file, and a refused range lacks the file's headers", async (t) => {
  const { get } = await serve(t, { a: 'one' });
  assert.partialDeepStrictEqual(await get('/a', { range: 'bytes=-9' }), { status: 206, text: 'one' });
  const { status, headers } = await get('/a', { range: 'bytes=9-' });
  assert.deepEqual([status, headers.etag], [416, undefined]);
});

const SECRET = '/*\n  Basic-Auth: ann:secret';

test("hosts' configuration files are not served, however their path is written", async (t) => {
  const names = `_headers _redirects netlify.toml vercel.json _worker.js _routes.json wrangler.jsonc nginx.conf
    staticwebapp.config.json Web.config Web.Release.config Caddyfile AUTH ROUTER Staticfile Staticfile.auth render.yaml
    amplify.yml customHttp.yml Dockerfile docker-compose.yml _HEADERS _headers.gz _headers.br _headers.txt _headers~
    netlify.toml.bak fsched.json.gz FSCHED.JSON a/web.config a/_headers a/users.htpasswd netlify/functions/a.js
    firebase.json`;
  const hidden = names.split(/\s+/);
  const { get, root } = await serve(t, Object.fromEntries(hidden.map((name) => [name, SECRET])));
  symlinkSync('.', join(root, 'self'));
  for (const [at, name] of hidden.entries()) {
    symlinkSync(name, join(root, `link${at}.html`));
    const encoded = Buffer.from(name).toString('hex').replace(/../g, '%$&');
    for (const path of [name, `/${name}`, `${name}/`, `${name}?a`, encoded, `self/${name}`, `link${at}`])
      assert.equal((await get(`/${path}`)).status, 404, path);
  }
});

test('a configuration file that is a link hides its target, and gets the fallback page', async (t) => {
  const { get, root } = await serve(t, { 'index.html': 'home', 'conf/live': SECRET }, 'index.html');
  symlinkSync('conf/live', join(root, '_headers'));
  symlinkSync('none', join(root, '_redirects'));
  for (const path of ['/_headers', '/conf/live']) assert.equal((await get(path)).text, 'home', path);
});

test('content is served even if its name resembles that of a configuration file', async (t) => {
  const names =
    `_next/a.js _astro/a.css .well-known/a.txt _headers.html _headers.scss docs/_headers/index.html auth
    router cors.html CNAME examples/nginx.conf examples/Caddyfile assets/_worker.js caddyfile.txt
    nginx.conf.html`.split(/\s+/);
  const { get } = await serve(t, Object.fromEntries(names.map((name) => [name, 'x'])));
  for (const name of names) assert.equal((await get(`/${name}`)).status, 200, name);
});

test('a file with a common name is hidden only if it configures a host', async (t) => {
  for (const [name, config, content] of [
    ['routes.json', '{"routes": [{"route": "/*", "serve": "/"}]}', '{"routes": [{"route": "66"}]}'],
    ['static.json', '{"root": "dist/", "clean_urls": true}', '{"root": {}}'],
    ['manifest.yml', '---\napplications:\n- name: a', 'name: a'],
    ['app.yaml', 'runtime: python312', 'title: a'],
    ['functions/a/b.js', 'export function onRequestGet() {}', 'export const sum = 1'],
    ['middleware.js', 'import { next } from "@vercel/edge"', 'export const log = 1'],
    ['middleware.ts', 'export default () => new Response("", { status: 401 })', 'export default a'],
  ] as const) {
    const host = await serve(t, { [name]: Buffer.from(`\ufeff${config}`, 'utf16le'), [`${name}.gz`]: 'x' });
    const site = await serve(t, { [name]: content, [`${name}.gz`]: 'x' });
    for (const path of [`/${name}`, `/${name}.gz`]) {
      assert.equal((await host.get(path)).status, 404, path);
      assert.equal((await site.get(path)).status, 200, path);
    }
  }
});

test('a page with a final slash redirects to its own address, where its relative links work', async (t) => {
  const files = { 'index.html': '', 'about.html': '', 'about/a.png': '', 'a/b:ä.html': '' };
  const { get } = await serve(t, { ...files, 'both.html': '', 'both/index.html': '' }, 'index.html');
  for (const [path, target] of Object.entries({
    '/about/': '/about',
    '/about/?a=/b/&c': '/about?a=/b/&c',
    '/about//': '/about',
    '/a/b:%C3%A4/': '/a/b:%C3%A4',
  })) {
    const { status, headers } = await get(path);
    assert.equal(status, 301, path);
    assert.equal(new URL(headers.location ?? '', `http://site/in${path}`).href, `http://site/in${target}`);
  }
  for (const path of ['/both/', '/about%2F', '/none/']) assert.equal((await get(path)).status, 200, path);
});

test('a range from the start of an empty file gets the file', async (t) => {
  const { get } = await serve(t, { empty: '' });
  for (const [range, status] of Object.entries({
    '0-': 200,
    '0-9': 200,
    '-5': 200,
    '1-1, -5': 200,
    '10-': 416,
  }))
    assert.equal((await get('/empty', { range: `bytes=${range}` })).status, status, range);
});

test('a long suffix among several ranges is not dropped', async (t) => {
  const { get } = await serve(t, { a: 'one' });
  assert.equal((await get('/a', { range: 'bytes=1-1, -9' })).text, 'one');
});

test("a range's unit has any case, and no-cache does not cancel a condition", async (t) => {
  const { get } = await serve(t, { a: 'one' });
  assert.equal((await get('/a', { range: 'Bytes=1-1' })).text, 'n');
  const conditions = { 'if-match': '*', 'if-none-match': '*', 'cache-control': 'no-cache' };
  assert.equal((await get('/a', conditions)).status, 304);
});

test('If-Match does not accept the ETag of a compressed response', async (t) => {
  const { get } = await serve(t, { 'a.js': TEXT });
  const { etag } = (await get('/a.js', { 'accept-encoding': 'gzip' })).headers;
  assert.equal((await get('/a.js', { range: 'bytes=2-', 'if-match': etag })).status, 412);
});

test('only text in UTF-8 is labelled so, in each kind of response', async (t) => {
  const legacy = Buffer.from(`<meta charset="windows-1252">café${TEXT}`, 'latin1');
  const files = { 'old.html': legacy, '404.html': legacy, 'old.css': legacy, 'new.html': 'café' };
  const { get } = await serve(t, { ...files, 'a.svg': 'é', 'a.xml': 'é' });
  for (const headers of [{}, { range: 'bytes=0-1' }, { 'accept-encoding': 'br' }])
    for (const [path, type] of Object.entries({
      '/old': 'text/html',
      '/none': 'text/html',
      '/old.css': 'text/css',
      '/new': 'text/html; charset=utf-8',
      '/a.svg': 'image/svg+xml',
      '/a.xml': 'application/xml',
    }))
      assert.equal((await get(path, headers)).headers['content-type'], type, path);
});

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SETTINGS_FILES } from '../../../../../node/code/environments/job.ts';
import { belongsToSite } from '../../../../../node/code/runtimes/static/public-paths.ts';
import { createSiteServer } from '../../../../../node/code/runtimes/static/site-server.ts';
import { getPath } from '../../../../support/get-path.ts';

const TEXT = '0123456789'.repeat(100);

async function serve(t: TestContext, files: Record<string, string>, fallback?: string) {
  const root = join(mkdtempSync(join(tmpdir(), 'fsched-site-')), '.site');
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
    utimesSync(join(root, name), 1, 1);
  }
  const server = createSiteServer(root, fallback).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close() && rmSync(dirname(root), { recursive: true }));
  const get = getPath.bind(null, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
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

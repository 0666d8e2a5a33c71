import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPages } from '../../../../../node/code/platforms/guards.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const GUARD = "export const onRequest = () => new Response('', { headers: { 'www-authenticate': 'Basic' } })";
const PAGE = { 'public/index.html': '' };
const VERCEL = { ...PAGE, 'api/a.js': 'export default a' };
const worker = (main: string) => ({
  ...PAGE,
  'wrangler.json': JSON.stringify({ main, assets: { directory: 'public' } }),
});

test("a Fetch project's pages cannot be public if another host's rules guard them", async () => {
  for (const [fetch, files] of [
    ['api', { ...VERCEL, 'public/_headers': '/*\n  Basic-Auth: a:b' }],
    ['api', { ...VERCEL, 'functions/_middleware.js': GUARD }],
    ['netlify/functions', { ...PAGE, 'netlify/functions/a.js': 'export default a', 'middleware.js': GUARD }],
    [
      'netlify.toml',
      { ...PAGE, 'netlify.toml': '[[plugins]]\npackage = "netlify-plugin-password-protection"' },
    ],
    ['wrangler.json', { ...worker('a.js'), 'public/.htpasswd': 'a:b' }],
  ] as const) {
    const checked = await checkPages(memoryFiles(files), { fetch }, false);
    assert.deepEqual(Object.keys(checked), ['access'], Object.keys(files).join());
  }
});

test('a guard that runs as the Worker is enforced, and files that are applied are not named', async () => {
  const files = { ...worker('_worker.js'), '_worker.js': GUARD, 'public/_redirects': '/a /b' };
  const checked = await checkPages(memoryFiles(files), { fetch: 'wrangler.json' }, false);
  assert.deepEqual(checked, {});
});

test("beside a module, only the directory's _redirects and _headers are applied", async () => {
  const check = (more: Record<string, string>) =>
    checkPages(memoryFiles({ ...PAGE, 'a.js': '', ...more }), { fetch: 'a.js', static: 'public' }, false);
  assert.deepEqual(await check({ 'public/_redirects': '/* /a 404!', 'public/_headers': '' }), {});
  assert.match((await check({ _headers: '/a' })).unread ?? '', /_headers/);
  const hiding = 'redirects = [{ from = "/*", to = "/a", status = 404, force = true }]';
  assert.match((await check({ 'netlify.toml': hiding })).access ?? '', /netlify\.toml/);
});

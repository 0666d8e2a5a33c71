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
    ['wrangler.json', { ...worker('a.js'), 'public/.htpasswd': 'a:b' }],
  ] as const) {
    const refused = await checkPages(memoryFiles(files), { fetch, url: 'public' }, false);
    assert.match(
      refused.ok ? '' : refused.error,
      /does not enforce the access rules/,
      Object.keys(files).join(),
    );
    const warned = await checkPages(memoryFiles(files), { fetch }, false);
    assert.deepEqual(Object.keys(warned.ok && warned.value), ['access']);
  }
});

test('a guard that runs as the Worker is enforced, and files that are applied are not named', async () => {
  const files = { ...worker('_worker.js'), '_worker.js': GUARD, 'public/_redirects': '/a /b' };
  const checked = await checkPages(memoryFiles(files), { fetch: 'wrangler.json', url: 'public' }, false);
  assert.deepEqual(checked, { ok: true, value: {} });
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkForeignRules } from '../../../../../node/code/runtimes/static/foreign-rules.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const SITE = { 'out/index.html': '', 'out/draft.html': '', 'out/staff/index.html': '', 'out/dump.sql': '' };
const ofNetlify = (more: string) => ({
  'netlify.toml': `[[redirects]]\nfrom = "/staff/*"\nto = "/"\n${more}`,
});
const ofVercel = (rule: object) => ({ 'vercel.json': JSON.stringify({ redirects: [rule] }) });
const ofAzure = (role: string) => ({
  'staticwebapp.config.json': JSON.stringify({ routes: [{ route: '/staff/*', allowedRoles: [role] }] }),
});
const lines = (...rules: string[]) => rules.map((rule) => ({ 'out/_redirects': rule }));

async function isRestricted(files: Record<string, string>, served?: string[]): Promise<boolean> {
  const checked = await checkForeignRules(
    memoryFiles({ ...SITE, ...files }),
    { static: 'out' },
    false,
    served,
  );
  return JSON.stringify(checked).includes('"access"');
}

test("a rule that hides one of a plain site's files counts as an access rule", async () => {
  for (const files of [
    ...lines('/staff/* /404.html 404!', '/draft / 302! # not yet', '/*.sql / 410!', '/staff / 401!'),
    ofNetlify('force = true'),
    ofVercel({ source: '/staff/:path*', destination: '/' }),
    ofVercel({ source: '/staff/(.*)', destination: '/' }),
  ]) {
    assert.equal(await isRestricted(files), true, JSON.stringify(files));
    assert.equal(await isRestricted(files, []), false, 'a Fetch project applies its rules');
  }
});

test("a Fetch project does not apply a web server's rules, or Azure's", async () => {
  for (const files of [{ 'out/staff/.htaccess': 'Require all denied' }, ofAzure('authenticated')])
    for (const served of [undefined, []]) assert.equal(await isRestricted(files, served), true);
});

test('a rule that moves pages, gives way to them or covers none hides nothing', async () => {
  for (const files of [
    ...lines('/* /404.html 404', '/* /index.html 200!', '/old/* / 404!', '/_redirects / 404!', '/ /en 302!'),
    ...lines('/draft.html /draft 301!', '/staff/* /team/:splat 301!', '/* https://a.example 301!'),
    ...lines('/staff/* /staff/ 301!', '/draft / 302! Language=de', '# /draft / 404!'),
    ofNetlify('status = 404'),
    { 'out/empty/.htaccess': 'Deny from all' },
    ofAzure('anonymous'),
    ofVercel({ source: '/draft', destination: '/', has: [] }),
  ])
    assert.equal(await isRestricted(files), false, JSON.stringify(files));
});

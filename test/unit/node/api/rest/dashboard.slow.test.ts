/** Tests the dashboard's files as `npm test` has built them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nobodyTrusted, noMasterAuthority, startRest } from './harness.ts';

const BROWSER = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };

test('the dashboard needs no token or known host name, and may load nothing from other origins', async () => {
  await using rest = await startRest({}, undefined, { trusts: nobodyTrusted });
  const headers = { ...BROWSER, host: 'alpha.example.org' };
  const page = await rest.call('GET', '/ui', undefined, headers);
  assert.equal(page.status, 200);
  assert.match(String(page.headers['content-type']), /^text\/html/);
  assert.equal(page.headers['cache-control'], 'no-cache');
  const policy = String(page.headers['content-security-policy']);
  for (const rule of ["default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"])
    assert.ok(policy.includes(rule), rule);
  assert.doesNotMatch(policy, /unsafe|https?:|\*/);
  assert.doesNotMatch(page.text, /<script>|<style|style=| on\w+=|\/\//);
  const files = [...page.text.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, address]) => address);
  assert.equal(files.length, 2);
  for (const file of files) {
    const { status, headers: links } = await rest.call('GET', `/${file}`, undefined, headers);
    assert.equal(status, 200, file);
    assert.equal(links['x-content-type-options'], 'nosniff');
    assert.match(String(links['cache-control']), /immutable/);
  }
  assert.equal((await rest.call('GET', '/tasks')).status, 401);
});

test('the root path redirects browsers to the dashboard and gives other clients an index of links', async () => {
  await using rest = await startRest();
  const shown = await rest.call('GET', '/', undefined, BROWSER);
  assert.deepEqual([shown.status, shown.headers.location, shown.headers.vary], [302, 'ui', 'accept']);
  const back = await rest.call('GET', '/ui/', undefined, BROWSER);
  assert.deepEqual([back.status, back.headers.location], [302, '../ui']);
  const links = await rest.call('GET', '/', undefined, { accept: '*/*' });
  assert.equal((links.json.links as Record<string, string>).dashboard, '/ui');
  rest.stub.authorityNow = noMasterAuthority;
  for (const link of Object.values(links.json.links as Record<string, string>))
    assert.notEqual((await rest.call('GET', link)).status, 404, link);
});

test('no file outside the dashboard build is served', async () => {
  await using rest = await startRest();
  for (const name of ['app.js', '..%2Ffsched.js', '%2Fetc%2Fpasswd', 'index.html.1.tmp']) {
    const reply = await rest.call('GET', `/ui/${name}`);
    assert.equal(reply.status, 404, name);
    assert.match(String(reply.json.message), /reload/);
  }
});

test('/whoami returns the identity and scope of the caller', async () => {
  await using rest = await startRest({}, undefined, { trusts: nobodyTrusted });
  const token = rest.stub.addToken('ci', 'submit');
  assert.deepEqual((await rest.call('GET', '/whoami', undefined, token)).json, {
    who: 'bearer of submit',
    scope: 'submit',
    tenant: null,
  });
  assert.equal((await rest.call('GET', '/whoami')).status, 401);
});

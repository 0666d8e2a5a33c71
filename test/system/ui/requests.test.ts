/** Functions that take HTTP requests are tried with a method and a path, and list their requests. */
import assert from 'node:assert/strict';
import { get } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { EXAMPLES, FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, fitsPhone, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

const ECHO = `export default {
  async fetch(request) {
    const { pathname, search } = new URL(request.url);
    if (pathname === '/large') return new Response('x'.repeat(1e6));
    if (pathname === '/broken') console.log('it is broken');
    if (pathname === '/broken') return new Response('no', { status: 500 });
    const parts = [request.method, pathname + search, request.headers.get('content-type'), await request.text()];
    return new Response(parts.join(' '), { status: 201, headers: { 'x-echo': 'yes' } });
  },
};`;

test('the Invoke tab sends HTTP requests to servers', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({
    'echo/worker.mjs': ECHO,
    'site/index.html': '<h1>A site</h1>',
    'f.py': 'def handler(e): pass',
  });
  await user.ok('deploy', join(EXAMPLES, 'page'));
  await user.ok('deploy', 'echo', '--fetch', 'worker.mjs');
  await user.ok('deploy', 'site', '--static', '.');
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
  const form = page.getByRole('form', { name: 'HTTP request' });
  const response = page.getByRole('region', { name: 'Response' });
  const open = (name: string) => page.goto(`${node.rest}/ui#/functions/${name}/invoke`);
  const send = async (status: number): Promise<void> => {
    await form.getByRole('button', { name: 'Send' }).click();
    await form.getByText(`Status ${status}`).waitFor();
  };
  const summaryOf = async (name: string) => (await api.ok('GET', `/functions?name=${name}`)).functions[0];

  await t.test('a server gets GET /, and its page is shown as text', async () => {
    await open('page');
    for (let count = 0; count < 3; count++) await send(200);
    await response.getByText('<h1>Hello from fsched</h1>').waitFor();
    assert.deepEqual((await summaryOf('page')).problems, []);
    assert.deepEqual(await barriers(page), []);
    assert.ok(await fitsPhone(page));
  });

  await t.test('a static site without a URL is reached', async () => {
    await open('site');
    await send(200);
    await response.getByText('<h1>A site</h1>').waitFor();
    await form.getByLabel('Path').fill('/missing');
    await send(404);
  });

  await t.test('a Fetch handler gets the method, the path and the body', async () => {
    await open('echo');
    await form.getByLabel('Method').selectOption('PUT');
    await form.getByLabel('Path').fill('/a b?c=d');
    await form.getByLabel('Body').fill('{"größe": 1}');
    await send(201);
    await response.getByText('PUT /a%20b?c=d application/json {"größe": 1}').waitFor();
    await response.getByText('x-echo: yes').waitFor();
  });

  await t.test('a long response is cut short, and says so', async () => {
    await form.getByLabel('Path').fill('/large');
    await send(200);
    await response.getByText('only the start').waitFor();
  });

  await t.test('requests that are tried count neither for nor against health', async () => {
    for (let count = 0; count < 3; count++)
      assert.equal((await api.ok('POST', '/functions/echo/request', { path: '/broken' })).status, 500);
    assert.equal((await summaryOf('echo')).health, 'idle');
  });

  await t.test("a handler, another tenant's server and an invalid request are refused", async () => {
    await user.ok('deploy', 'f.py');
    await api.ok('PUT', '/tenants/other', {});
    const { token } = await api.ok('POST', '/tokens', { kind: 'api', scope: 'submit', tenant: 'other' });
    const statusOf = async (name: string, body: object, caller = api) =>
      (await caller.request('POST', `/functions/${name}/request`, body)).status;
    assert.equal(await statusOf('f', {}), 409);
    assert.equal(await statusOf('echo', {}, new TenantCaller(node, { token })), 404);
    assert.equal(await statusOf('echo', { path: 'a' }), 400);
    assert.equal(await statusOf('echo', { body: 'a', content_type: 'a\nb' }), 400);
  });

  await t.test('events for which a site has no route are no outage', async () => {
    for (let count = 0; count < 3; count++)
      assert.equal((await api.request('POST', '/functions/page/invoke', {})).status, 422);
    const { health } = await eventually('the counted calls', async () => {
      const summary = await summaryOf('page');
      return summary.calls === 3 && summaryOf('page');
    });
    assert.match(health, /^(?:idle|healthy)$/);
  });

  await t.test('the Requests tab shows paths as text, filters them, and leads to the output', async () => {
    const { host, port } = new URL(
      (await api.ok('PATCH', '/functions/echo', { url: 'public' })).function_url,
    );
    for (const path of ['/<b>bold</b>?key=1', '/broken'])
      await new Promise((resolve, reject) =>
        get({ host: '127.0.0.1', port, path, headers: { host } }, (answer) =>
          answer.resume().on('end', resolve),
        ).on('error', reject),
      );
    await page.goto(`${node.rest}/ui#/functions/echo/requests`);
    const log = page.getByRole('region', { name: 'Requests' });
    await log.getByText('GET /<b>bold</b>', { exact: true }).waitFor();
    assert.deepEqual(await barriers(page), []);
    assert.ok(await fitsPhone(page));
    await log.getByLabel('Duration').selectOption('10000');
    await log.getByText('No matching requests').waitFor();
    await log.getByLabel('Status').selectOption('failed');
    await log.getByLabel('Duration').selectOption('0');
    await log.getByText('500 failed').waitFor();
    await log.getByRole('link').click();
    await page.getByText('Only call').waitFor();
    await page.getByRole('region', { name: 'Logs' }).getByText('it is broken').waitFor();
  });
  assert.deepEqual(complaints, []);
});

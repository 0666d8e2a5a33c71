/** The first page, the list and a function's page show the health that the CLI shows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, fitsPhone, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

test('the dashboard opens on the health of functions', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({
    'shop.py': `def handler(event): return event.get("item") or open("/${'orders'.repeat(30)}")`,
    'blog/main.py': 'raise SystemExit(3)',
  });
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const overview = region('Health');

  await t.test('an empty cluster has no functions, and a new function has no problem', async () => {
    await overview.getByText('No functions').waitFor();
    await user.ok('deploy', 'shop.py');
    await overview.getByText('No function reports a problem').waitFor();
  });

  await t.test('health that cannot be read replaces the earlier report', async () => {
    await page.route('**/functions?*', (route) => route.abort());
    await overview.getByText('cannot be read').waitFor();
    assert.doesNotMatch(await overview.innerText(), /idle|reports/);
    await page.unrouteAll();
  });

  await t.test("the list and the function's page have the CLI's word", async () => {
    await page.goto(`${node.rest}/ui#/functions/shop`);
    for (const [word, events] of [
      ['idle', [{ item: 'mug' }]],
      ['healthy', [{}]],
      ['degraded', [{}, {}]],
      ['failing', []],
    ] as const) {
      assert.equal((await user.json('function', 'list')).functions[0].health, word);
      await page.getByRole('list', { name: 'Functions' }).getByText(word, { exact: true }).waitFor();
      await region('Health').getByText(word, { exact: true }).waitFor();
      for (const event of events) await api.request('POST', '/functions/shop/invoke', event);
    }
  });

  await t.test("a long path in a problem fits a phone on the function's page", async () => {
    await region('Health').getByText('ordersorders').waitFor();
    assert.ok(await fitsPhone(page));
  });

  await t.test('a function with problems has its cause and a link to its logs', async () => {
    await user.fails(1, 'deploy', 'blog', '--serve', 'python3 main.py');
    await page.goto(`${node.rest}/ui#/`);
    await overview.getByText(/3 of \d calls failed/).waitFor();
    await overview.getByRole('link', { name: '1 failing, 1 deploy failed' }).waitFor();
    await page.setViewportSize({ width: 360, height: 700 });
    assert.deepEqual(await barriers(page), []);
    assert.ok(await fitsPhone(page));
    await overview.getByRole('link', { name: /^Logs ?: shop$/ }).click();
    await region('Logs').getByText('FileNotFoundError').first().waitFor();
  });

  await t.test("a tenant sees no other tenant's problems", async () => {
    await api.ok('PUT', '/tenants/other', {});
    const { token } = await api.ok('POST', '/tokens', { kind: 'api', scope: 'read', tenant: 'other' });
    const other = await visit(browser, `${node.rest}/ui`, token);
    await other.page.getByRole('heading', { name: 'No functions' }).waitFor();
    assert.doesNotMatch(await other.page.getByRole('main').innerText(), /shop|blog/);
  });
  assert.deepEqual(complaints, []);
});

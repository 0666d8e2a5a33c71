/** What the owner of an application sees: its URL, status, failed deploys, usage and logs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

const SHOP = String.raw`held = bytearray(b"x") * (64 << 20)
def handler(event):
    print("\x1b[1;32mGET\x1b[0m /cart <i>ok</i>")
    return "the shop"
`;
const BROKEN = String.raw`print("\x1b[31m<b>no</b>\x1b[0m database", flush=True)
raise SystemExit(3)
`;

test("the dashboard shows an application's URL, status, failed deploys, usage and logs", {
  skip: WITHOUT_BROWSER,
}, async () => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({ 'shop.py': SHOP, 'blog/main.py': BROKEN });
  const { function_url: url } = await user.json('deploy', 'shop.py', '--url', 'public');
  for (const name of ['shop', 'blog'])
    await user.fails(1, 'deploy', 'blog', '--name', name, '--serve', 'python3 main.py');
  await api.ok('POST', '/functions/shop/invoke', {});

  const [instance] = (await api.ok('GET', '/instances')).instances;
  assert.ok(instance.memory_bytes > 64 * 1024 ** 2 && instance.cpu_seconds > 0);
  assert.match(await user.ok('instances'), /MEMORY +CPU .*\n.* \d+(\.\d)? MiB +\d.*s /);
  await api.ok('PUT', '/tenants/other', {});
  const other = new TenantCaller(node, { actsFor: 'other' });
  const [{ id }] = (await api.ok('GET', '/deployments/failed')).failed_deployments;
  assert.deepEqual(await other.ok('GET', '/deployments/failed'), { failed_deployments: [] });
  assert.equal((await other.request('GET', `/deployments/failed/${id}`)).status, 404);

  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui#/functions/shop`, node.apiToken);
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const list = page.getByRole('list', { name: 'Functions' });
  assert.equal(await page.getByRole('link', { name: url }).getAttribute('href'), url);
  const checkLayout = async (): Promise<void> => {
    for (const width of [400, 1400]) {
      await page.setViewportSize({ width, height: 900 });
      assert.deepEqual(await barriers(page), []);
      assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'));
    }
  };
  await region('Last failure').getByRole('link').click();
  await region('Failed deploys').getByText('<b>no</b> database').waitFor();
  await checkLayout();
  await openTab(page, 'Instances');
  await region('Instances')
    .getByRole('row', { name: /MiB \d+% / })
    .first()
    .waitFor();
  await checkLayout();
  await openTab(page, 'Logs');
  await page.getByLabel('Filter logs').fill('get /cart');
  await region('Logs').getByText('GET /cart <i>ok</i>', { exact: true }).waitFor();
  await checkLayout();
  await page.reload();
  assert.equal(await page.getByLabel('Filter logs').inputValue(), 'get /cart');

  await openTab(page, 'Versions');
  await api.ok('PATCH', '/functions/shop', { environment: { A: '1' } });
  await region('Failed deploys').getByText('deployed since').waitFor();
  await page.getByLabel('Filter functions').fill('failed');
  assert.deepEqual(await list.getByRole('link').allInnerTexts(), ['blog']);
  await list.getByRole('link').click();
  await page.getByRole('heading', { name: 'blog' }).waitFor();
  await region('Failed deploys').getByText('<b>no</b> database').waitFor();
  assert.deepEqual(complaints, []);
});

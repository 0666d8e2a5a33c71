/** The tabs and the first screen of a function's page, for an operator and for a tenant's tokens. */
import assert from 'node:assert/strict';
import { get } from 'node:http';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

const SHOP = `def handler(event):
    print("item", event["item"])
    if event["item"] == "mug": raise ValueError("<b>no mug</b>")
`;

const statusOf = ({ host, port }: URL): Promise<number | undefined> =>
  new Promise((resolve, reject) =>
    get({ host: '127.0.0.1', port, headers: { host } }, (response) =>
      resolve(response.resume().statusCode),
    ).on('error', reject),
  );

test("a function's page", { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({ 'shop.py': SHOP });
  const deployed = await user.json('deploy', 'shop.py', '--url', 'token', '--on-failure', 'missing');
  const url = new URL(deployed.function_url);
  await api.ok('PUT', '/domain-grants/*.example.com', { tenant: 'default' });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'shop' });
  for (let count = 0; count < 60; count++) assert.equal(await statusOf(url), 401);
  for (const item of ['book', 'mug', 'lamp']) await api.request('POST', '/functions/shop/invoke', { item });
  await using browser = await launchBrowser();
  const address = `${node.rest}/ui#/functions/shop`;
  const { page, complaints } = await visit(browser, address, node.apiToken);
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const isOpen = (name: string) => page.locator(`.tabs [aria-current]:text-is("${name}")`).waitFor();
  const rejected = page.locator('dt:text-is("Rejected") + dd').getByText('60', { exact: true });

  await t.test('the first screen has the health, addresses, time and last failure', async () => {
    await page.setViewportSize({ width: 1280, height: 800 });
    const answers = [
      page.getByRole('region', { name: 'Health', exact: true }).getByText('1 of 3 calls failed'),
      region('Addresses').locator(`a[href="http://shop.example.com:${url.port}"]`),
      region('Last failure').getByText('ValueError: <b>no mug</b>', { exact: true }),
      region('Time per call'),
      rejected,
    ];
    for (const answer of answers) await answer.waitFor();
    for (const answer of answers) {
      const box = await answer.boundingBox();
      assert.ok(box !== null && box.y + box.height <= 800, String(answer));
    }
    assert.deepEqual(await barriers(page), []);
  });

  await t.test('the last failure leads to the logs of its call, which survive a reload', async () => {
    await region('Last failure').getByRole('link').click();
    await page.reload();
    await region('Logs').getByText('item mug', { exact: true }).waitFor();
    assert.equal(await region('Logs').getByText('item book').count(), 0);
    await page.getByRole('link', { name: 'Show all calls' }).click();
    await region('Logs').getByText('item book').waitFor();
  });

  await t.test('tabs follow the keyboard and the back button', async () => {
    await page.keyboard.press(']');
    await isOpen('Invoke');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await isOpen('Instances');
    assert.equal(page.url(), `${address}/instances`);
    await page.goBack();
    await isOpen('Invoke');
  });

  await t.test('a hidden tab sends no requests', async () => {
    await page.getByRole('form', { name: 'Invoke' }).waitFor();
    const paths: string[] = [];
    page.on('request', (request) => paths.push(new URL(request.url()).pathname));
    // The list of functions polls at the same interval as the tabs.
    for (let round = 0; round < 3; round++) await page.waitForRequest('**/deployments/failed');
    assert.deepEqual(
      paths.filter((path) => /stats|logs|aliases/.test(path)),
      [],
    );
  });

  await t.test("no tab shows the original API's mode names", async () => {
    for (const tab of ['Instances', 'Cache']) {
      await openTab(page, tab);
      await page
        .getByText(tab === 'Cache' ? 'Cache need' : 'not benchmarked')
        .first()
        .waitFor();
      assert.doesNotMatch(await page.getByRole('main').innerText(), /INOP/);
    }
  });

  await t.test('the cluster page counts refused requests, for their tenant only', async () => {
    await page.goto(`${node.rest}/ui#/`);
    await rejected.waitFor();
    await page.getByRole('row', { name: /^shop 60 1 / }).waitFor();
    await api.ok('PUT', '/tenants/other', {});
    assert.equal((await new TenantCaller(node, { actsFor: 'other' }).ok('GET', '/calls')).refused, undefined);
  });

  await t.test('an event outlasts its tab, and a tab outlasts a change of version', async () => {
    await page.goto(`${address}/invoke`);
    await page.getByLabel('Event (JSON)').fill('{"item": "pen"}');
    await user.ok('update', 'shop', '--env', 'A=1');
    await page.getByRole('heading', { name: 'shop@2' }).waitFor();
    await page.getByLabel('Version').selectOption('1');
    await page.getByRole('heading', { name: 'shop@1' }).waitFor();
    await isOpen('Invoke');
    assert.equal(await page.getByLabel('Event (JSON)').inputValue(), '{"item": "pen"}');
    assert.equal(await page.title(), 'shop · Functions · fsched');
  });

  await t.test("another tenant's handler that returns 500 is named as such, and is failing", async () => {
    user.write({ 'down.py': 'def handler(event): return {"statusCode": 500}' });
    const down = await user.json('deploy', 'down.py', '--url', 'public', '--tenant', 'other');
    for (let count = 0; count < 3; count++) assert.equal(await statusOf(new URL(down.function_url)), 500);
    await page.goto(`${node.rest}/ui#/functions/${down.task_id}`);
    await page.getByRole('heading', { name: 'down@1 (other)' }).waitFor();
    await region('Health').getByText('3 of 3 calls failed; the last: HTTP 5').waitFor();
    await region('Last failure').getByText('Status 500: the handler returned this status').waitFor();
    await page.locator('dt:text-is("Rejected") + dd').getByText('0', { exact: true }).waitFor();
    await page.locator('dt:text-is("Error rate") + dd').getByText('100%').waitFor();
    assert.match(await user.ok('stats', 'down', '--tenant', 'other'), /5xx responses +3 with status 500/);
    assert.equal((await api.ok('GET', '/calls')).refused.length, 1);
  });

  await t.test('a warning is shown only to those who can act on it', async () => {
    await user.ok('submit', 'shop', '{"item": "mug"}');
    await region('Health warnings')
      .getByText(/shop.*: deliveries to its \S+ destination fail/)
      .waitFor();
    const warningsOf = async (grant: object): Promise<readonly string[]> => {
      const { token } = await api.ok('POST', '/tokens', { kind: 'api', ...grant });
      const other = await visit(browser, address, token);
      await other.page.getByText(`${node.name} is master`).waitFor();
      return other.page
        .getByRole('region', { name: 'Health warnings' })
        .getByRole('listitem')
        .allInnerTexts();
    };
    assert.deepEqual(await warningsOf({ scope: 'read' }), []);
    assert.deepEqual(await warningsOf({ scope: 'read', tenant: 'default' }), []);
    const second = await cluster.join();
    await cluster.untilVoters(1);
    await second.kill('SIGKILL');
    await eventually('the node is reported', async () =>
      (await api.ok('GET', '/cluster')).members.some(({ alive }: { alive: boolean }) => !alive),
    );
    await region('Health warnings').getByText('node-2').waitFor();
    const own = await warningsOf({ scope: 'submit', tenant: 'default' });
    assert.match(own.join('\n'), /^.*shop.*: deliveries to its .*$/);
  });
  assert.deepEqual(complaints, []);

  await t.test('an unknown function is named', async () => {
    await page.goto(`${node.rest}/ui#/functions/gone`);
    await page.getByText('There is no function “gone”.').waitFor();
  });
});

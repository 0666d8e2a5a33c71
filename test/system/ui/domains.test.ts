/** Manages a custom domain in the browser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { barriers, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

test('the domains page grants names, adds a domain and removes both', {
  skip: WITHOUT_BROWSER,
}, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'f.py': 'def handler(event): return 1\n' });
  await user.ok('deploy', 'f.py', '--url', 'public');
  // Without a tenant, an admin would need no grant.
  await user.ok('tenants', 'set', 'acme');
  await using browser = await launchBrowser();
  const { page } = await visit(browser, `${node.rest}/ui#/domains`, node.apiToken);
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const cell = (name: string) => page.getByRole('cell', { name, exact: true });

  await page.getByLabel('Host name').fill('Shop.example.com');
  await page.getByLabel('Target').fill('f');
  await click('Add domain');
  await page.locator('form .refusal').getByText('fsched domains allow').waitFor();
  await page.getByLabel('Name or *.SUFFIX').fill('*.example.com');
  await click('Allow');
  await page.getByRole('button', { name: 'Withdraw *.example.com' }).waitFor();
  await click('Add domain');
  await cell('active').waitFor();
  assert.deepEqual(await barriers(page), []);
  const href = await page.getByRole('link', { name: 'shop.example.com' }).getAttribute('href');
  assert.match(href ?? '', /^http:\/\/shop\.example\.com:\d+$/);
  const fields = page.getByRole('form', { name: 'Add a domain' }).locator('input, select');
  const boxes = await Promise.all((await fields.all()).map((field) => field.boundingBox()));
  assert.equal(new Set(boxes.map((box) => `${box?.y} ${box?.height}`)).size, 1);

  await click('Withdraw *.example.com');
  await page.locator('table .refusal').getByText('shop.example.com').waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  const remove = await page.getByRole('button', { name: 'Remove shop.example.com' }).boundingBox();
  assert.ok(remove !== null && remove.x + remove.width <= 390);
  const deletions: string[] = [];
  page.on('request', (request) => request.method() === 'DELETE' && deletions.push(request.url()));
  page.once('dialog', (dialog) => dialog.dismiss());
  await click('Remove shop.example.com');
  await page.waitForRequest('**/domains');
  assert.deepEqual(deletions, []);
  page.once('dialog', (dialog) => dialog.accept());
  await click('Remove shop.example.com');
  await page.getByText('No domains.').waitFor();
  await click('Withdraw *.example.com');
  await page.getByText('No names are allowed.').waitFor();
  assert.deepEqual((await node.get('/domains')).json, { domains: [], grants: [] });

  await t.test('the settings of a function delete it, after a question that lists its aliases', async () => {
    await user.ok('alias', 'set', 'f@live', '1');
    await page.goto(`${node.rest}/ui#/functions/f/settings`);
    const answer = async (how: 'accept' | 'dismiss'): Promise<void> => {
      const answered = page
        .waitForEvent('dialog')
        .then((dialog) => dialog[how]().then(() => dialog.message()));
      await click('Delete function…');
      assert.match(await answered, /live/);
    };
    await answer('dismiss');
    assert.equal((await user.json('function', 'list')).total, 1);
    await answer('accept');
    await page.getByText('No functions are deployed.').waitFor();
  });
});

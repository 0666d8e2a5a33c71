/** Nothing of one user stays in a tab for the next. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

test('the next user of a tab finds nothing of the previous one', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({ 'payroll.py': 'def handler(event): return 1' });
  const tokenOf = (tenant: string) => api.ok('POST', '/tokens', { kind: 'api', scope: 'submit', tenant });
  for (const tenant of ['acme', 'beta']) await api.ok('PUT', `/tenants/${tenant}`, {});
  await user.ok('deploy', 'payroll.py', '--tenant', 'acme');
  const next = await tokenOf('beta');
  await using browser = await launchBrowser();

  const endings: Record<string, (page: Page, tokenId: string) => Promise<unknown>> = {
    'a sign-out': (page) => page.getByRole('button', { name: 'Sign out' }).click(),
    'the end of a token': (_, tokenId) => api.ok('DELETE', `/tokens/${tokenId}`),
  };
  for (const [ending, end] of Object.entries(endings))
    await t.test(`after ${ending}`, async () => {
      const { token, id } = await tokenOf('acme');
      const { page, complaints } = await visit(browser, `${node.rest}/ui`, token);
      const events = page.getByRole('region', { name: 'Events' });
      await events.getByText('payroll').first().waitFor();
      await page.goto(`${node.rest}/ui#/functions/payroll`);
      await openTab(page, 'Logs');
      await page.getByLabel('Filter logs').fill('payroll of Ada');
      await openTab(page, 'Overview');
      // It stands for all that scripts hold: signals, drafts, and responses that are on their way.
      await page.evaluate('window.held = true');

      await end(page, id);
      await page.getByLabel('API token').fill(next.token);
      await page.getByRole('button', { name: 'Sign in' }).click();
      await page.getByRole('status').getByText('is master').waitFor();
      const stored = 'JSON.stringify([sessionStorage, localStorage, history.state, document.title])';
      assert.doesNotMatch(page.url(), /payroll/);
      await events.waitFor();
      assert.doesNotMatch(await page.content(), /payroll|acme/);
      assert.doesNotMatch(await page.evaluate<string>(stored), new RegExp(`payroll|acme|${token}`));
      assert.equal(await page.evaluate('window.held'), undefined);
      await page.goBack();
      assert.doesNotMatch(await page.evaluate<string>(stored), /Ada/);
      assert.deepEqual(complaints, []);
    });
});

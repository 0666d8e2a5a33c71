/** The dashboard shows the problems, schedules, placement and usage that the CLI shows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, fitsPhone, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

const LONG_PATH = `/${'orders'.repeat(30)}`;

/** Waits until the first page has the list of `fsched status`, with these codes. */
const showsStatus = (page: Page, caller: TenantCaller, codes: readonly string[]) =>
  eventually(`the problems ${codes}`, async () => {
    const problems: { code: string; message: string }[] = (await caller.cliJson('status')).health.problems;
    assert.deepEqual(problems.map(({ code }) => code).sort(), codes);
    assert.deepEqual(
      await page.getByRole('list', { name: 'Problems' }).getByRole('paragraph').allInnerTexts(),
      problems.map(({ message }) => message),
    );
    return true;
  });

test('the dashboard says what the CLI says', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = cluster.first;
  const api = new TenantCaller(node);
  using user = new FunctionUser(node);
  user.write({ 'f.py': 'def handler(event): return 1' });
  await api.ok('PUT', '/tenants/acme', {});
  await user.ok('deploy', 'f.py', '--name', 'jobs');
  await user.ok('deploy', 'f.py', '--name', 'gone', '--tenant', 'acme');
  await api.ok('POST', '/functions/jobs/invoke', {});
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const open = (path: string) => page.goto(`${node.rest}/ui#/${path}`);

  await t.test("a function's page has its placement", async () => {
    await open('functions/jobs');
    const { placement } = await user.json('function', 'show', 'jobs');
    assert.ok(placement.includes(node.name), placement);
    await region('Placement').getByText(placement).waitFor();
  });

  await t.test("a tenant's usage follows its direct calls", async () => {
    await open('tenants');
    const row = page.getByRole('row', { name: /^acme/ });
    await row.waitFor();
    for (let count = 0; count < 7; count++)
      await api.ok('POST', '/functions/gone/invoke', {}, { 'fsched-tenant': 'acme' });
    await row.getByRole('cell', { name: '7', exact: true }).waitFor();
  });

  // Runs would make the page reload the usage, so they begin only now.
  await user.ok('schedule', 'add', 'sweep', 'jobs', '--cron', '* * * * *', '--', 'sh', '-c', 'exit 3');

  await t.test("a tenant's stored files are shown with their quota", async () => {
    await user.ok('tenants', 'set', 'acme', '--stored', '2GiB');
    await page.getByRole('row', { name: /^acme.* of 2(\.0)? GiB/ }).waitFor();
  });

  await t.test("a broken route is on a tenant's first page, and its path fits a phone", async () => {
    const { token } = await api.ok('POST', '/tokens', { kind: 'api', scope: 'read', tenant: 'acme' });
    const routes = [{ method: 'GET', path: LONG_PATH, function_name: 'gone', access: 'public' }];
    await api.ok('PUT', '/routes/shop', { routes }, { 'fsched-tenant': 'acme' });
    await user.ok('function', 'delete', 'gone', '--yes', '--tenant', 'acme');
    const own = await visit(browser, `${node.rest}/ui`, token);
    await showsStatus(own.page, new TenantCaller(node, { token }), ['route-broken']);
    await own.page.getByRole('heading', { name: '1 problem' }).waitFor();
    assert.ok(await fitsPhone(own.page));
    await own.page.close();
  });

  await t.test('a scheduled command that fails is the last failure of its function', async () => {
    await open('functions/jobs');
    await eventually(
      'a failed run',
      async () => (await api.ok('GET', '/schedules/sweep')).last_run?.state === 'failed',
    );
    await region('Last failure').getByText('exit status 3').waitFor();
  });

  await t.test("the operator's first page has the problems of all tenants, and leads to each", async () => {
    await open('');
    await showsStatus(page, api, ['route-broken', 'schedule-failing']);
    assert.deepEqual(await barriers(page), []);
    await page.getByRole('list', { name: 'Problems' }).getByRole('link', { name: 'Schedules' }).click();
    await region('Schedules').waitFor();
  });

  await t.test('a schedule is listed with its last run, which names it', async () => {
    await open('triggers');
    const row = region('Schedules').getByRole('row', { name: /^sweep.*jobs.*\* \* \* \* \*/ });
    await row.getByRole('link', { name: 'failed' }).waitFor();
    assert.deepEqual(await barriers(page), []);
    assert.ok(await fitsPhone(page));
    await row.getByRole('link', { name: 'failed' }).click();
    await page.locator('dt:text-is("Schedule") + dd').getByText('sweep').waitFor();
    assert.match(await user.ok('runs', page.url().replace(/.*\//, '')), /^schedule +sweep$/m);
    await open('runs');
    await page
      .getByRole('row', { name: /schedule sweep/ })
      .first()
      .waitFor();
  });

  await t.test('a schedule is paused and resumed', async () => {
    await open('triggers');
    await page.getByRole('button', { name: 'Pause schedule sweep' }).click();
    await page.getByRole('cell', { name: 'paused', exact: true }).waitFor();
    assert.equal((await user.json('schedule', 'show', 'sweep')).paused, true);
    await page.getByRole('button', { name: 'Resume schedule sweep' }).click();
    await page.getByRole('button', { name: 'Pause schedule sweep' }).waitFor();
  });
  assert.deepEqual(complaints, []);
});

/** Deploys and debugs a function in the browser. */
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

const BIG = '9007199254740993';
const handler = (version: number): string => `import time
def handler(event):
    print("<b>log</b>" + "x" * 600)
    time.sleep(event.get("sleep", 0))
    return [${version}, event["width"], ${BIG}]
`;

test('the dashboard shows why a function is slow or failing', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  const api = new TenantCaller(node);
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
  const open = (path: string) => page.goto(`${node.rest}/ui#/${path}`);
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const fact = (name: string, value: RegExp) =>
    page.locator(`dt:text-is("${name}") + dd`).filter({ hasText: value }).waitFor();
  const deploy = async (code: string): Promise<void> => {
    await click('Deploy…');
    await page
      .getByLabel('Code')
      .setInputFiles({ name: 'resize.py', mimeType: 'text/x-python', buffer: Buffer.from(code) });
    await click('Deploy');
  };
  const invoke = async (event: string): Promise<void> => {
    await openTab(page, 'Invoke');
    await page.getByLabel('Event (JSON)', { exact: true }).fill(event);
    await click('Invoke');
  };
  const download = async (name: string): Promise<string> => {
    const [file] = await Promise.all([page.waitForEvent('download'), click(`Download ${name}`)]);
    return text(await file.createReadStream());
  };
  /** Asserts that the current view is accessible and fits its window, first narrow and dark, then wide and light. */
  const checkLayout = async (): Promise<void> => {
    for (const [width, colorScheme] of [
      [400, 'dark'],
      [1400, 'light'],
    ] as const) {
      await page.setViewportSize({ width, height: 900 });
      await page.emulateMedia({ colorScheme });
      await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
      assert.deepEqual(await barriers(page), []);
      const overflowing = `[...document.querySelectorAll('html, pre')].filter((e) => e.scrollWidth > e.clientWidth).length`;
      assert.equal(await page.evaluate(overflowing), 0, `${page.url()} at ${width} px`);
    }
  };

  await t.test('the page of a function name without a version shows the newest version', async () => {
    await open('functions');
    for (const version of [1, 2]) {
      await deploy(handler(version));
      await page.getByRole('heading', { name: `resize@${version}` }).waitFor();
    }
    await page.getByRole('combobox', { name: 'Version' }).selectOption({ label: '1' });
    await page.getByRole('heading', { name: 'resize@1' }).waitFor();
    await page.getByRole('link', { name: 'resize', exact: true }).click();
    await page.getByRole('heading', { name: 'resize@2' }).waitFor();
    await invoke(`{"width": ${BIG}}`);
    assert.equal(await download('result.json'), `[2,${BIG},${BIG}]`);
  });

  await t.test('a failed call appears in the response, the statistics and the logs', async () => {
    await invoke('{width}');
    await page.getByText('not valid JSON').waitFor();
    await invoke('{}');
    assert.match(await region('Error').innerText(), /line 5.*KeyError/s);
    await checkLayout();
    await openTab(page, 'Overview');
    await fact('Error rate', /^50%$/);
    await fact('Calls', /^2$/);
    await fact('Cold starts', /^[01]$/);
    await fact('Latency p99', /^\d.*s$/);
    await checkLayout();
    await openTab(page, 'Instances');
    await region('Instances').getByText('not benchmarked').first().waitFor();
    await openTab(page, 'Logs');
    await region('Logs').getByText('<b>log</b>').nth(1).waitFor();
    await checkLayout();
    await page.getByLabel('Errors only').check();
    await region('Logs').getByText('KeyError').waitFor();
    assert.doesNotMatch(await download('resize.log'), /<b>/);
  });

  await t.test(
    'a durable call creates a run, and searching for its error message finds that run',
    async () => {
      await openTab(page, 'Invoke');
      await page.getByRole('checkbox', { name: 'Durable run' }).check();
      await invoke('{}');
      await region('Exception').waitFor();
      assert.equal(await download('stdout.txt'), `<b>log</b>${'x'.repeat(600)}\n`);
      await checkLayout();
      await api.ok('POST', '/functions/resize/invoke?durable=true', { width: 1 });
      await open('runs');
      await page
        .getByRole('row', { name: /succeeded/ })
        .first()
        .waitFor();
      await checkLayout();
      await page.getByLabel('Search runs').fill('keyerror RESIZE@2');
      await click('Search');
      await page
        .getByRole('row', { name: /succeeded/ })
        .first()
        .waitFor({ state: 'detached' });
      await page.getByRole('row', { name: /resize@2.*KeyError/ }).waitFor();
      assert.equal(await page.locator('tbody tr').count(), 1);
    },
  );

  await t.test('an array shows its progress and results', async () => {
    await api.ok('POST', '/arrays', { function_name: 'resize', items: [{ width: 1 }, {}, { width: 3 }] });
    await open('arrays');
    await page.getByText('3 of 3').waitFor();
    await page.getByRole('link', { name: 'resize@2', exact: true }).click();
    await fact('Failed', /^1$/);
    const lines = (await download('results.jsonl')).trim().split('\n');
    assert.deepEqual(
      lines.map((line) => line.includes(BIG) && JSON.parse(line).value?.[1]).filter(Boolean),
      [1, 3],
    );
    assert.equal(JSON.parse(lines[1] ?? '').state, 'failed');
    await checkLayout();
    await click('Retry failed');
    await fact('Retries', /^1$/);
  });

  await t.test("the overview shows rejected calls and each function's instances", async () => {
    await api.ok('PUT', '/tenants/default', { limits: { queued: 1, runs: 1 } });
    const replies = await Promise.all(
      Array.from({ length: 20 }, () =>
        api.request('POST', '/functions/resize/invoke', { width: 1, sleep: 1 }),
      ),
    );
    const rejected = replies.filter(({ status }) => status === 429).length;
    assert.ok(rejected > 0);
    await api.ok('PUT', '/tenants/default', { limits: { queued: null, runs: null } });
    await open('');
    await region('Direct calls').getByText(`${rejected} of 22 calls rejected`).waitFor();
    await fact('Errors', /^1$/);
    await page
      .getByRole('row', { name: new RegExp(`^resize ${rejected} 1 .*\\d+ instances? on ${node.name}$`) })
      .waitFor();
    await checkLayout();
  });

  await t.test('an instance links to its function, and other tenants cannot see the function', async () => {
    await open('functions/resize');
    await invoke('{"sleep": 600}');
    await openTab(page, 'Logs');
    await region('Logs').getByText('<b>log</b>').nth(2).waitFor();
    await openTab(page, 'Instances');
    await region('Instances').getByRole('link').first().click();
    await fact('Memory used', /iB of .*iB/);
    const link = region('Instances').getByRole('link', { name: 'resize@2' }).first();
    assert.match((await link.getAttribute('href')) ?? '', /^#\/functions\//);
    await checkLayout();
    await api.ok('PUT', '/tenants/other', {});
    const { members } = await new TenantCaller(node, { actsFor: 'other' }).ok('GET', '/cluster');
    assert.equal(members[0].instances[0].task_id, null);
  });

  await t.test('the dashboard explains that runs are queued because all CPUs are reserved', async () => {
    const [{ llc }] = (await api.ok('GET', '/cluster')).members;
    await api.upload('nap', 'exec sleep 600');
    // The idle handler instance reserves no CPU. So each LLC domain is filled by one run, and the extra run is queued.
    for (const { cpus } of [...llc, llc[0]])
      await api.ok('POST', '/submit', { function_name: 'nap', cpus: cpus.length });
    for (const view of ['', 'nodes', 'tenants']) {
      await open(view);
      await page
        .getByRole('note')
        .getByText(/^(\d+) of \1 are reserved/)
        .waitFor();
      await checkLayout();
    }
    await node.kill('SIGKILL');
  });
  assert.deepEqual(complaints, []);
});

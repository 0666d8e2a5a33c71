/** The dashboard of a real cluster in a real browser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

const WORDS = '<img src=x onerror=alert(1)>';
const PROGRAM = `echo '${WORDS}'; exec sleep "$1"`;

test('the dashboard shows live state, performs actions, and survives the loss of the master', {
  skip: WITHOUT_BROWSER,
}, async (t) => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  const node = await cluster.follower();
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/`, node.apiToken);
  const view = (name: string) =>
    page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name }).click();
  const state = (word: string) => page.locator('main .title-row').getByText(word, { exact: true }).waitFor();

  await t.test('a function is uploaded, run and cancelled', async () => {
    await view('Functions');
    await page.getByRole('button', { name: 'Deploy…' }).click();
    await page.locator('summary').click();
    await page.getByLabel('File').setInputFiles({
      name: 'nap.sh',
      mimeType: 'text/x-shellscript',
      buffer: Buffer.from(PROGRAM),
    });
    await page.getByRole('button', { name: 'Upload' }).click();
    await page.getByRole('heading', { name: 'nap@1' }).waitFor();
    await openTab(page, 'Runs');
    const form = page.getByRole('form', { name: 'Run' });
    await form.getByLabel('Input size').fill('600');
    await form.getByRole('button', { name: 'Run' }).click();
    await state('running');
    // A program's output is shown as text, even if it looks like HTML.
    await page.getByText(WORDS).waitFor();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await state('cancelled');
  });

  await t.test('changes by other clients appear without a reload', async () => {
    await view('Runs');
    await page.getByLabel('State').selectOption('succeeded');
    await page.getByText('No matching runs').waitFor();
    await master.post('/submit', { function_name: 'nap', parameters: { input_size: 0 } });
    await page.getByRole('row', { name: /nap.*succeeded/ }).waitFor();
  });

  await t.test('a node is drained and undrained, and leadership is transferred', async () => {
    await view('Cluster');
    const member = page.getByRole('article', { name: node.name });
    await member.getByRole('button', { name: `Drain ${node.name}` }).click();
    await member.getByText('drained', { exact: true }).waitFor();
    await member.getByRole('button', { name: `Undrain ${node.name}` }).click();
    await member.getByText('drained', { exact: true }).waitFor({ state: 'detached' });
    for (const { name } of [node, master]) {
      await page.getByRole('button', { name: `Make master: ${name}` }).click();
      await page.getByRole('status').getByText(`${name} is master`).waitFor();
    }
  });

  await t.test(
    'the dashboard offers no actions to a read-only token, and refuses a wrong token',
    async () => {
      const { status, json } = await node.post('/tokens', { kind: 'api', scope: 'read' });
      assert.equal(status, 201, JSON.stringify(json));
      const { page: reader } = await visit(browser, `${node.rest}/ui#/functions`, json.token);
      await reader.getByRole('heading', { name: 'nap@1' }).waitFor();
      for (const [tab, region] of [
        ['Overview', 'Last failure'],
        ['Runs', 'Durable runs'],
        ['Versions', 'Aliases'],
        ['Settings', 'Settings'],
        ['Cache', 'Slowdown by cache size'],
      ] as const) {
        await openTab(reader, tab);
        await reader.getByRole('region', { name: region }).waitFor();
        const buttons = reader.getByRole('main').getByRole('button', { name: /^(?!Search)/ });
        assert.equal(await buttons.count(), 0, tab);
      }
      await reader.getByRole('button', { name: 'Sign out' }).click();
      await reader.getByLabel('API token').fill('nonsense');
      await reader.getByRole('button', { name: 'Sign in' }).click();
      await reader.getByRole('alert').waitFor();
    },
  );

  await t.test('the dashboard shows a new master and its runs', async () => {
    await view('Runs');
    await master.kill('SIGKILL');
    const next = await cluster.master();
    await page.getByRole('status').getByText(`${next.name} is master`).waitFor();
    const { status, json } = await next.post('/submit', {
      function_name: 'nap',
      parameters: { input_size: 1 },
    });
    assert.equal(status, 202, JSON.stringify(json));
    // The run may first be placed on the dead master, which adds its attempt number to the row.
    const link = page.locator(`a[href$="${json.run_id}"]`);
    await page
      .getByRole('row', { name: /succeeded/ })
      .filter({ has: link })
      .waitFor();
  });

  await t.test('an unreachable node is reported, and the page resumes when it is back', async () => {
    await node.kill('SIGKILL');
    // The open view also reports the unreachable node, as soon as its own request fails.
    const notice = page.getByText('not responding').first();
    await notice.waitFor();
    await node.start(['--rest', new URL(node.rest).host]);
    await notice.waitFor({ state: 'detached' });
    await page.getByRole('row', { name: /nap/ }).first().waitFor();
  });
  assert.deepEqual(complaints, []);
});

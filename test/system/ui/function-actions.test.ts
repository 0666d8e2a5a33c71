/** What an operator does to a function in the dashboard. The tests share one node. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { HANG_MS } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { barriers, launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

describe('actions on a function', { skip: WITHOUT_BROWSER }, () => {
  const cluster = sharedCluster(1);

  test('the function page can update a function, start a canary and roll back', async () => {
    const node = await (await cluster()).master();
    const api = new TenantCaller(node);
    using user = new FunctionUser(node);
    user.write({ 'f.py': 'import os\ndef handler(event): return [os.environ["A"], os.environ["B"]]\n' });
    await user.ok('deploy', 'f.py', '--env', 'A=1', '--env', 'B=<b>2</b>');
    await api.ok('PUT', '/routes/shop', {
      routes: [{ method: 'GET', path: '/items', function_name: 'f', authorizer: 'own' }],
      authorizers: [{ name: 'own', type: 'token', function_name: 'f' }],
    });
    const invoke = async (name: string) => (await node.post(`/functions/${name}/invoke`, {})).json;
    await using browser = await launchBrowser();
    const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const shows = (region: string, text: string | RegExp) =>
      page.getByRole('region', { name: region, exact: true }).getByText(text).first().waitFor();
    const opens = (name: string) => page.getByRole('heading', { name, exact: true }).waitFor();
    await page.goto(`${node.rest}/ui#/functions/f`);
    await openTab(page, 'Settings');
    await shows('Settings', 'B=<b>2</b>');
    await shows('HTTP routes', 'GET /items');
    await shows('HTTP routes', 'token, decided by f, not cached');

    await click('Update…');
    const settings = page.getByLabel('Settings (JSON');
    await settings.fill((await settings.inputValue()).replace('"1"', '"9"'));
    assert.deepEqual(await barriers(page), []);
    await click('Update');
    await opens('f@2');
    assert.deepEqual(await invoke('f'), ['9', '<b>2</b>']);

    await openTab(page, 'Versions');
    await click('New alias…');
    await page.getByLabel('Alias name').fill('live');
    await page.getByLabel('Main version').selectOption('1');
    await page.getByLabel('Canary version').selectOption('2');
    await page.getByLabel('Canary share').fill('7');
    await click('Save alias');
    await shows('Versions', 'live 7%');
    assert.deepEqual((await api.ok('GET', '/functions/f/aliases/live')).canary, { version: 2, weight: 0.07 });
    await click('Promote the canary of live');
    await shows('Aliases', /^version 2$/);

    await click('Move live');
    await api.ok('PUT', '/functions/f/aliases/live', { description: 'changed elsewhere' });
    await page.getByLabel('Main version').selectOption('1');
    await click('Save alias');
    await page.locator('form .refusal').waitFor();

    await page
      .getByRole('region', { name: 'Versions' })
      .getByRole('link', { name: '1', exact: true })
      .click();
    await click('Roll back to 1…');
    await click('Roll back');
    // The browser stays on this page. The page offers a command to move the alias, because the rollback did not move it.
    await shows('Settings', 'fsched alias set f@live 3');
    await page.getByRole('link', { name: 'f@3', exact: true }).click();
    await opens('f@3');
    assert.deepEqual([(await invoke('f'))[0], (await invoke('f@live'))[0]], ['1', '9']);
    assert.deepEqual(complaints, []);
  });

  test('an update asks before it deletes a database outside a volume', async () => {
    const node = await (await cluster()).master();
    using user = new FunctionUser(node);
    user.write({
      'notes.py': 'import os\ndef handler(event): open(os.path.expanduser("~/notes.db"), "w").write("1")\n',
    });
    await user.ok('deploy', 'notes.py', '--env', 'A=1');
    await user.ok('invoke', 'notes', '{}');
    await using browser = await launchBrowser();
    const { page } = await visit(browser, `${node.rest}/ui`, node.apiToken);
    await page.goto(`${node.rest}/ui#/functions/notes`);
    await openTab(page, 'Settings');
    await page.getByRole('button', { name: 'Update…', exact: true }).click();
    await page.getByLabel('Settings (JSON').fill('{}');
    const questions: string[] = [];
    page.once('dialog', (dialog) => {
      questions.push(dialog.message());
      void dialog.dismiss();
    });
    await page.getByRole('button', { name: 'Update', exact: true }).click();
    await page.locator('form .refusal').waitFor();
    assert.match(questions.join(), /notes\.db/);
    assert.equal((await user.json('task', 'show', 'notes')).version, 1);
  });

  test('failed events are listed, shown as text, discarded and replayed', async () => {
    const node = await (await cluster()).master();
    using user = new FunctionUser(node);
    user.write({ 'mail.py': 'def handler(event): raise ValueError(event["to"])' });
    await user.ok('deploy', 'mail.py', '--on-failure', 'missing');
    const ids: string[] = [];
    for (let count = 0; count < 4; count++) {
      ids.push(await user.ok('submit', 'mail', '{"to": "<img src=x>", "id": 9007199254740993}'));
      await user.fails(1, 'watch', ids[count] ?? '');
    }
    user.write({ 'mail.py': 'def handler(event): return "sent"' });
    const { task_id: taskId } = await user.json('deploy', 'mail.py', '--on-failure', 'missing');
    await using browser = await launchBrowser();
    const { page, complaints } = await visit(browser, `${node.rest}/ui#/runs/${ids[0]}`, node.apiToken);
    const event = page.getByRole('region', { name: 'Failed event' });
    await event.getByText('{"to": "<img src=x>", "id": 9007199254740993}').waitFor();
    assert.deepEqual(await barriers(page), []);
    page.once('dialog', (dialog) => dialog.accept());
    await event.getByRole('button', { name: 'Discard' }).click();
    await event.waitFor({ state: 'detached' });
    await page.goto(`${node.rest}/ui#/runs/${ids[1]}`);
    await event.getByRole('button', { name: 'Replay' }).click();
    await page.getByRole('region', { name: 'Return value' }).getByText('"sent"').waitFor();

    await page.goto(`${node.rest}/ui#/functions/${taskId}`);
    await page.getByRole('region', { name: 'Health', exact: true }).getByText('2 failed events').waitFor();
    await openTab(page, 'Runs');
    const list = page.getByRole('region', { name: 'Failed events' });
    await list.getByText(/on_failure: 4 pending, because there is no function/).waitFor();
    assert.match(await list.getByRole('row').last().innerText(), /ValueError: <img src=x>/);
    assert.deepEqual(await barriers(page), []);
    await list.getByRole('button', { name: `Replay ${ids[2]?.slice(0, 8)}` }).click();
    await list.getByRole('button', { name: 'Replay all 1' }).click();
    await list.getByText('No failed events.').waitFor();
    assert.equal((await node.get('/runs?function_name=mail')).json.total, 7);
    assert.deepEqual(complaints, []);
  });

  test("the dashboard's form benchmarks a handler with an event and no input size", async () => {
    const node = await (await cluster()).master();
    using user = new FunctionUser(node);
    user.write({ 'echo.py': 'def handler(event):\n    return event\n' });
    const { task_id } = await user.json('deploy', 'echo.py');
    // This run gets a guessed input size, which must not become the default value of the form.
    await user.ok('invoke', '--durable', 'echo', '{"rows":5}');
    await using browser = await launchBrowser();
    const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
    await page.goto(`${node.rest}/ui#/functions/${task_id}`);
    await openTab(page, 'Cache');
    await page.getByRole('radio', { name: '10', exact: true }).waitFor();

    const form = page.getByRole('form', { name: 'Benchmark' });
    await form.getByLabel('Typical event').fill('{"rows": 5}');
    await form.getByRole('button', { name: 'Benchmark' }).click();
    const shown = await form.getByRole('status').locator('strong').textContent({ timeout: HANG_MS });

    const { profiles } = (await node.get(`/tasks/${task_id}`)).json;
    assert.deepEqual([profiles[0].input_size, profiles[0].unsized], [0, true]);
    const { recommendation } = (await node.get(`/predictor/explain?task_id=${task_id}&input_size=0`)).json;
    assert.equal(shown, recommendation.message);
    assert.deepEqual(complaints, []);
  });

  test("the dashboard runs the function it shows, not the caller's function of the same name", async () => {
    const node = await (await cluster()).master();
    const operator = new TenantCaller(node);
    const upload = (actsFor: string): Promise<string> =>
      new TenantCaller(node, { actsFor }).upload('report', `echo ran in ${actsFor}`);
    for (const tenant of ['red', 'red.web']) await operator.ok('PUT', `/tenants/${tenant}`, {});
    const [shown] = await Promise.all(['red.web', 'red', 'default'].map(upload));
    const parent = await operator.ok('POST', '/tokens', { kind: 'api', scope: 'submit', tenant: 'red' });
    await using browser = await launchBrowser();
    for (const token of [node.apiToken, parent.token]) {
      const { page, complaints } = await visit(browser, `${node.rest}/ui#/functions/${shown}`, token);
      await openTab(page, 'Runs');
      const form = page.getByRole('form', { name: 'Run' });
      await form.getByLabel('Input size').fill('1');
      await form.getByRole('button', { name: 'Run' }).click();
      assert.equal((await page.getByText(/^ran in /).innerText()).trim(), 'ran in red.web');
      assert.deepEqual(complaints, []);
    }
  });
});

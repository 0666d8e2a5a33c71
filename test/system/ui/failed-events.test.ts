import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { barriers, launchBrowser, openTab, visit, WITHOUT_BROWSER } from './browser.ts';

test('failed events are listed, shown as text, discarded and replayed', {
  skip: WITHOUT_BROWSER,
}, async () => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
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

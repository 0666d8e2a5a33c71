/** Frozen nodes close no connection, and the dashboard must notice them all the same. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { fitsPhone, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

function freeze({ pid }: DaemonProcess): Disposable {
  process.kill(pid, 'SIGSTOP');
  return { [Symbol.dispose]: () => void process.kill(pid, 'SIGCONT') };
}

test('the dashboard notices frozen nodes, and follows a failover', { skip: WITHOUT_BROWSER }, async (t) => {
  await using cluster = await TestCluster.of(3);
  const node = await cluster.follower();
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, `${node.rest}/ui`, node.apiToken);
  const connection = page.getByRole('banner').getByRole('status');
  const problems = page.getByRole('list', { name: 'Problems' });
  const view = (name: string) =>
    page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name }).click();
  const isWell = async (): Promise<void> => {
    await connection.getByText('is master').waitFor();
    await page.getByText('3 of 3 nodes up').waitFor();
  };

  await t.test('the node that serves the page is frozen, and thaws', async () => {
    await isWell();
    {
      using _ = freeze(node);
      await connection.getByText('Disconnected').waitFor();
      await page.getByRole('heading', { name: 'Health cannot be read' }).waitFor();
    }
    await isWell();
  });

  await t.test('a frozen master is replaced, and shown as down', async () => {
    const old = await cluster.master();
    const others = cluster.nodes.filter((each) => each !== old);
    // The page's node may have been elected meanwhile.
    await page.goto(`${others[0]?.rest}/ui`);
    if (others[0] !== node) {
      await page.getByLabel('API token').fill(node.apiToken);
      await page.getByRole('button', { name: 'Sign in' }).click();
    }
    await isWell();
    using _ = freeze(old);
    await connection.getByText(`${(await cluster.master(others)).name} is master`).waitFor();
    await page.getByRole('article', { name: old.name }).getByText('down', { exact: true }).waitFor();
    await problems.getByText(new RegExp(`^${old.name} .* unresponsive`)).waitFor();
    assert.ok(await fitsPhone(page));
    await view('Nodes');
    await page.getByRole('row', { name: /^\S+ ?master.* 0$/ }).waitFor();
    assert.equal(await page.getByRole('row', { name: old.name }).getByRole('cell').last().innerText(), '–');
    await view('Cluster');

    using __ = freeze(others[1] ?? assert.fail());
    await connection.getByText('No master').waitFor();
    await problems.getByText('there is no master').waitFor();
  });

  await t.test('the page recovers with the cluster', isWell);
  assert.deepEqual(complaints, []);
});

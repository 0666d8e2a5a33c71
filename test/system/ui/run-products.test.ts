import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { barriers, launchBrowser, visit, WITHOUT_BROWSER } from './browser.ts';

const HANDLER = `def handler(event):
    print("a log line\\n" * 20)
    open("report.txt", "w").write("the report")
    return {"id": 2**53 + 1, "width": event["width"]}
`;

test('the run page shows the value, exception, files, guessed size and truncation', {
  skip: WITHOUT_BROWSER,
}, async () => {
  await using cluster = await TestCluster.of(1, ['--output-limit-bytes', '40']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'report.py': HANDLER });
  await user.ok('deploy', 'report.py', '--output', 'report.txt');
  const pageOf = async (event: object): Promise<string> =>
    `${node.rest}/ui#/runs/${(await node.post('/functions/report/invoke?durable=true', event)).headers.get('fsched-run-id')}`;
  await using browser = await launchBrowser();
  const { page, complaints } = await visit(browser, await pageOf({ width: 200 }), node.apiToken);
  assert.match(
    await page.getByRole('region', { name: 'Return value' }).innerText(),
    /"id":9007199254740993,/,
  );
  await page.getByText('guessed size').waitFor();
  await page.getByText(/^Truncated/).waitFor();
  const download = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download report.txt' }).click();
  assert.equal(await text(await (await download).createReadStream()), 'the report');
  assert.deepEqual(await barriers(page), []);
  await page.goto(await pageOf({}));
  assert.match(await page.getByRole('region', { name: 'Exception' }).innerText(), /line 4.*KeyError/s);
  assert.deepEqual(complaints, []);
});

/** Shows that the tables of Fetch handlers' responses are workerd's. `system/cluster/fetch` checks them on a daemon. */
import { test } from 'node:test';
import { ASSET_PROJECTS, checkAssetCases } from '../support/asset-cases.ts';
import { checkFetchCases, WORKER } from '../support/fetch-cases.ts';
import { startWorkerd, startWrangler } from '../support/workerd.ts';

test('workerd responds as the table says', async (t) => {
  await using stack = new AsyncDisposableStack();
  await checkFetchCases(t, (await startWorkerd(stack, WORKER)).url, 'workerd');
});

for (const [name, files] of Object.entries(ASSET_PROJECTS))
  test(`Wrangler serves assets as the table says, with the Worker ${name}`, async () => {
    await using stack = new AsyncDisposableStack();
    await checkAssetCases((await startWrangler(stack, files)).url, 'workerd');
  });

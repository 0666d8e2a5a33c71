/** Shows that the table of Fetch handlers' responses is workerd's. `system/cluster/fetch` checks it on a daemon. */
import { test } from 'node:test';
import { checkFetchCases, WORKER } from '../support/fetch-cases.ts';
import { startWorkerd } from '../support/workerd.ts';

test('workerd responds as the table says', async (t) => {
  await using stack = new AsyncDisposableStack();
  await checkFetchCases(t, (await startWorkerd(stack, WORKER)).url, 'workerd');
});

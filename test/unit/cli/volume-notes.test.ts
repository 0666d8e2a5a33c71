import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApiClient, ApiFailure } from '../../../cli/api-client.ts';
import { removalWarning } from '../../../cli/volume-notes.ts';

function warningAfter(get: () => Promise<unknown>): Promise<string | null> {
  const client: ApiClient = Object.assign(Object.create(ApiClient.prototype), { get });
  return removalWarning(client, { id: 'id1', name: 'n1' });
}
const listing = (node: string) => async () => ({
  volumes: [{ name: 'orders', tenant: 'red', node_id: node }],
});
const failing = (code: string, message: string) => () => Promise.reject(new ApiFailure(404, code, message));

test('removing a node has no warning only if the node is known to have no volumes', async () => {
  assert.match((await warningAfter(listing('id1'))) ?? '', /orders of red/);
  assert.match((await warningAfter(failing('NO_MASTER', 'no master'))) ?? '', /may have volumes/);
  assert.equal(await warningAfter(listing('id2')), null);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApiFailure } from '../../../cli/api-client.ts';
import { workerRows } from '../../../cli/commands/status.ts';

test('status says that it cannot check workers, unless the master lacks the route', async () => {
  const rows = (status: number, code: string) => workerRows(Promise.reject(new ApiFailure(status, code, '')));
  assert.match((await rows(409, 'CONFLICT')).join(), /^workers,.* level 7$/);
  assert.deepEqual(await rows(404, 'NOT_FOUND'), []);
});

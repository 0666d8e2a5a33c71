import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApiClient } from '../../../cli/api-client.ts';
import { fetchLostVolumes, reportLostVolumes } from '../../../cli/lost-volumes.ts';

const fetchFrom = (post: () => Promise<unknown>) =>
  fetchLostVolumes({ post } as unknown as ApiClient, 'shop', {});
const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

test('only an older cluster or a conflict lets a change go on unchecked', async () => {
  assert.deepEqual(await fetchFrom(async () => ({ lost_volumes: ['data'] })), ['data']);
  for (const code of ['NOT_FOUND', 'CONFLICT']) assert.deepEqual(await fetchFrom(failing(code)), []);
  await assert.rejects(fetchFrom(failing('INTERNAL')), { code: 'INTERNAL' });
});

test('each lost volume is a warning', () => {
  const lines: string[] = [];
  const report = (...lost: string[]) => reportLostVolumes(lost, (line) => lines.push(line));
  assert.equal(report(), false);
  assert.equal(report('a', 'b'), true);
  assert.deepEqual(lines, ['warning: a', 'warning: b']);
});

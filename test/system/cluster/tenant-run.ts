import assert from 'node:assert/strict';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { SQUARES } from './programs.ts';

/** Creates a tenant and runs its function with retries and a priority. All of these need only feature level 1. */
export async function runAsTenant(node: DaemonProcess): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  const put = await node.request('/tenants/red', { method: 'PUT', headers, body: '{}' });
  assert.ok(put.status < 300, JSON.stringify(put.json));
  const created = await node.post('/tokens', { kind: 'api', scope: 'submit', tenant: 'red' });
  const asTenant = { authorization: `Bearer ${created.json.token}` };
  const form = new FormData();
  form.set('file', new Blob([SQUARES]), 'squares.mjs');
  const uploaded = await node.request('/controller/task/new', {
    method: 'POST',
    headers: asTenant,
    body: form,
  });
  assert.equal(uploaded.status, 200, JSON.stringify(uploaded.json));
  const body = { function_name: 'squares', parameters: { input_size: 4 }, retries: 2, priority: 1 };
  const { json } = await node.post('/submit?wait=300', body, asTenant);
  assert.deepEqual([json.result?.stdout, json.tenant], ['14\n', 'red'], JSON.stringify(json));
}

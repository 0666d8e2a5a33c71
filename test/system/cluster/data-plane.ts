/** Helpers for the tests of how bytes and connections pass through a node. */
import assert from 'node:assert/strict';
import type { DeployRequest } from '../../../client/index.ts';
import type { DaemonProcess } from '../../support/daemon-process.ts';

/** Deploys one file of JavaScript with a public URL. No instance starts before the first call. */
export async function deployScript(
  node: DaemonProcess,
  name: string,
  source: string,
  settings: Partial<DeployRequest>,
  tenant = 'default',
): Promise<void> {
  const headers = { 'fsched-tenant': tenant };
  const stored = await node.post('/files', source, {
    ...headers,
    'content-type': 'application/octet-stream',
  });
  assert.ok(stored.status < 300, JSON.stringify(stored.json));
  const common = { name, sha256: stored.json.sha256, file_name: 'index.js', url: 'public', verify: false };
  const { status, json } = await node.post('/functions', { ...common, ...settings }, headers);
  assert.ok(status < 300, JSON.stringify(json));
}

export const AS_SERVER = { serve: 'node index.js' } as const;
export const AS_HANDLER = { handler: 'index.js:handler' } as const;

/** Returns 0 for a sample that does not exist. */
export async function metricOf(node: DaemonProcess, sample: string): Promise<number> {
  const lines = (await (await node.fetch('/metrics')).text()).split('\n');
  return Number(lines.find((line) => line.startsWith(`${sample} `))?.split(' ')[1] ?? 0);
}

/** Helpers for the tests that run the releases which upgrade.ts has built. */
import assert from 'node:assert/strict';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

export const release = (variable: string): string =>
  process.env[variable] ?? assert.fail('run this test with: npm run test:upgrade');

/** The options of a test that upgrades from a release before the last two. */
export const FROM_EARLY = { skip: process.env.TEST_RECENT_RELEASES === '1' && 'runs without --recent' };

export async function resultOf(node: DaemonProcess, name: string): Promise<string> {
  const response = await node.fetch(`/functions/${name}/invoke`, {
    method: 'POST',
    body: '{}',
    headers: { 'content-type': 'application/json' },
  });
  const text = await response.text();
  return response.ok ? text : (/"type":"([\w.]+)"/.exec(text)?.[1] ?? text);
}

export async function restart(
  node: DaemonProcess,
  bundle: string,
  level: number,
  flags: string[] = [],
): Promise<void> {
  await node.kill('SIGTERM');
  node.bundle = bundle;
  await node.start(flags);
  await eventually(`level ${level}`, async () => (await node.get('/cluster')).json.feature_level === level);
}

/** Measures what a notification webhook and an open dashboard cost a node with many loaded functions. Needs Chromium. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { listenOnFreePort } from '../../support/local-server.ts';
import { launchBrowser, visit } from '../../system/ui/browser.ts';
import { call, tally } from './calls.ts';
import { growthOf } from './light.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy } from './testbed.ts';
import { readDaemonMs } from './usage.ts';

const DEPLOYS_AT_A_TIME = 8;
/** Longer than the benchmark, so that every function stays loaded. */
const KEPT = { idle_timeout_seconds: 3600 };

export const watched: Scenario = async (settings) => {
  const names = Array.from({ length: scaled(1000, settings) }, (_, index) => `work-${index}`);
  const periodMs = scaled(60_000, settings);
  await using stack = new AsyncDisposableStack();
  const { first: node } = stack.use(await TestCluster.of(1, AS_SHIPPED, settings.bundle));
  stack.defer(async () => void (await node.kill('SIGTERM')));
  const load = (name: string) => deploy(node, name, 'work.py', KEPT).then(() => call(node, name, {}));
  const outcomes = await pMap(names, load, { concurrency: DEPLOYS_AT_A_TIME });
  const cpuShare = async (): Promise<number> => {
    await sleep(periodMs / 2);
    const [ms = 0] = await growthOf(() => [readDaemonMs(node.pid)], periodMs);
    return (100 * ms) / periodMs;
  };
  // New versions are compiled in the background.
  await sleep(periodMs);
  const before = await cpuShare();

  const receiver = createServer((request, response) => request.resume().on('end', () => response.end()));
  stack.defer(() => receiver.close().closeAllConnections());
  const url = `http://127.0.0.1:${await listenOnFreePort(receiver)}`;
  const created = await node.post('/webhooks', { name: 'ops', url, events: 'problems' });
  assert.ok(created.status < 300, JSON.stringify(created.json));
  const browser = stack.use(await launchBrowser());
  const { page } = await visit(browser, `${node.rest}/ui#/functions`, node.apiToken);
  await page
    .getByRole('link', { name: /^work-/ })
    .first()
    .waitFor();
  const during = await cpuShare();

  await browser.close();
  assert.ok((await node.request('/webhooks/ops', { method: 'DELETE' })).status < 300);
  const after = await cpuShare();
  const { instances } = (await node.get('/instances')).json;
  return {
    setup: `${names.length} loaded functions without calls; ${periodMs / 1000} s each before, with and after a webhook and the dashboard's list of functions`,
    figures: [
      ...tally(outcomes),
      figure('instances at the end', instances.length, ''),
      figure('before', before, '% CPU'),
      figure('with both', during, '% CPU'),
      figure('after', after, '% CPU'),
      figure('with both over without', (2 * during) / (before + after), 'x', { relation: '<=', value: 2 }),
    ],
  };
};

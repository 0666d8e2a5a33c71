/**
 * Measures calls that follow a pause, beside a plain Node proxy. Each call has its own function, token and connection,
 * so that it finds none of them cached by an earlier sample.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { urlAt } from '../../support/streaming/client.ts';
import { processMs } from '../invoke/daemon-cpu.ts';
import { quantile } from '../statistics.ts';
import { growthOf, startProxy } from './light.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploySource } from './testbed.ts';
import { readDaemonMs } from './usage.ts';

const GOALS = { handler: 1.5, 'other node': 2.5, 'web server': 2 };
const HANDLER = 'export const handler = async () => ({});';
const WARM_UP_CALLS = 50;

async function time(url: string, token = ''): Promise<number> {
  const { host, port } = new URL(url);
  const headers = { host, 'content-type': 'application/json', authorization: `Bearer ${token}` };
  const startMs = performance.now();
  const sent = request({ host: '127.0.0.1', port, method: 'POST', headers, agent: false }).end('{}');
  const [response] = await once(sent, 'response');
  const body = await text(response);
  assert.equal(response.statusCode, 200, body);
  return performance.now() - startMs;
}

export const pauses: Scenario = async (settings) => {
  const samples = scaled(8, settings);
  const secondMs = scaled(1000, settings);
  await using stack = new AsyncDisposableStack();
  const proxy = await startProxy(stack);
  const callProxy = () => time(`http://127.0.0.1:${proxy.port}`);
  const flags = [...AS_SHIPPED, '--function-urls', '127.0.0.1:0'];
  const cluster = stack.use(await TestCluster.of(1, flags, settings.bundle));
  const { first: host, nodes } = cluster;
  stack.defer(async () => void (await Promise.all(nodes.map((node) => node.kill('SIGTERM')))));
  const server = await readFile(join(import.meta.dirname, 'plain-proxy.mjs'));
  const targets = [];
  for (const kind of Array(samples).fill(Object.keys(GOALS)).flat()) {
    const name: string = `f${targets.length}`;
    const config = { name, file_name: 'app.mjs', url: 'token' };
    if (kind === 'web server') await deploySource(host, server, { ...config, serve: 'node app.mjs' });
    else await deploySource(host, HANDLER, config);
    const { token } = (await host.post('/tokens', { kind: 'api', scope: 'submit' })).json;
    // The instance starts while there is no other node.
    await time(urlAt(host, name), token);
    const call = () => time(urlAt(nodes[Number(kind === 'other node')] ?? assert.fail(), name), token);
    targets.push({ kind, call, ms: 0, proxyMs: 0 });
  }
  await cluster.join();
  await cluster.join();
  await cluster.untilVoters(3);
  for (let round = 0; round < WARM_UP_CALLS; round++)
    for (const { call } of targets) await call().then(callProxy);

  const readMs = (): number[] => [
    processMs(proxy.pid),
    nodes.reduce((sum, { pid }) => sum + readDaemonMs(pid), 0),
  ];
  const periodMs = 5 * secondMs * samples;
  await sleep(35 * secondMs);
  const [, idleMs = 0] = await growthOf(readMs, periodMs);
  const growth = growthOf(readMs, periodMs);
  const [lone = assert.fail()] = targets;
  for (let count = 0; count < samples; count++)
    await Promise.all([lone.call().then(callProxy), sleep(5 * secondMs)]);
  const [proxyMs = 0, calledMs = 0] = await growth;
  for (const target of targets.toReversed()) {
    target.ms = await sleep(secondMs).then(target.call);
    target.proxyMs = await sleep(secondMs).then(callProxy);
  }

  const plainMs = quantile(
    targets.map((each) => each.proxyMs),
    0.5,
  );
  const byKind = Object.groupBy(targets, ({ kind }) => kind);
  return {
    setup: `${samples} calls of each kind after a pause of ${(35 * secondMs + 2 * periodMs) / 1000} s, on three nodes`,
    figures: [
      figure('plain proxy, median', plainMs, 'ms'),
      ...Object.entries(GOALS).map(([kind, value]) => {
        const ms = quantile(byKind[kind]?.map((each) => each.ms) ?? [], 0.5);
        return figure(`${kind} over proxy`, ms / plainMs, 'x', { relation: '<=', value });
      }),
      figure('CPU beyond idle, one call every 5 s', (calledMs - idleMs) / samples, 'ms'),
      figure('that CPU over proxy', (calledMs - idleMs) / proxyMs, 'x', { relation: '<=', value: 5 }),
      figure('idle node, mean', (100 * idleMs) / periodMs / nodes.length, '% CPU'),
    ],
  };
};

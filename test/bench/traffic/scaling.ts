/** Scenarios on one node that test how many processes a function gets. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { prng } from '../../model/simulation/prng.ts';
import { daemonCpu } from '../invoke/daemon-cpu.ts';
import { periodic } from './arrivals.ts';
import { call, countProcesses, isServed, latencyAt, repeatFor, replay, tally } from './calls.ts';
import { figure, NONE, type Scenario, scaled } from './scenario.ts';
import { deploy, deployCopies, firstCpus, type HandlerFile, startNode } from './testbed.ts';

export function burst(file: HandlerFile, durable: boolean): Scenario {
  return async (settings) => {
    await using node = await startNode(settings, 2);
    await deploy(node, 'wait', file);
    const count = scaled(100, settings);
    const cpuMs = () => daemonCpu(node.pid ?? assert.fail()).mainMs;
    const beforeMs = cpuMs();
    const options = { durable, dueMs: performance.now() };
    const outcomes = await Promise.all(
      Array.from({ length: count }, () => call(node, 'wait', { wait_ms: 1000 }, options)),
    );
    const lastMs = Math.max(...outcomes.map(({ latencyMs }) => latencyMs));
    return {
      setup: `${count} simultaneous ${durable ? 'durable' : 'direct'} calls that wait 1 s; no process at first; two CPUs`,
      figures: [
        ...tally(outcomes),
        figure('last response after', lastMs / 1000, 's', { relation: '<=', value: 5 }),
        figure('processes', countProcesses(outcomes), ''),
        figure("the daemon's event loop, per process", (cpuMs() - beforeMs) / countProcesses(outcomes), 'ms'),
      ],
    };
  };
}

/** A scenario of short durable runs that compete with other programs for every CPU. */
export function backlog(waitMs: number, maxProcesses: number): Scenario {
  return async (settings) => {
    await using node = await startNode(settings, 2, ['--llc', 'emulated']);
    await deploy(node, 'short', 'work.py');
    using competitors = new DisposableStack();
    const cpus = (await firstCpus(2)).join();
    for (let left = 3; left > 0; left--)
      competitors.use(
        spawn('taskset', ['--cpu-list', cpus, 'sh', '-c', 'while :; do :; done'], { stdio: 'ignore' }),
      );
    const count = scaled(100, settings);
    const options = { durable: true, dueMs: performance.now() };
    const event = waitMs > 0 ? { wait_ms: waitMs } : {};
    const outcomes = await Promise.all(
      Array.from({ length: count }, () => call(node, 'short', event, options)),
    );
    return {
      setup: `${count} simultaneous durable calls that wait ${waitMs} ms, beside three busy loops; two CPUs, emulated resctrl`,
      figures: [
        ...tally(outcomes),
        figure('last response after', latencyAt(outcomes, 1) / 1000, 's'),
        figure('processes', countProcesses(outcomes), '', { relation: '<=', value: maxProcesses }),
      ],
    };
  };
}

/** A scenario in which each function in `names` calls the next one and waits for its response. */
export function chain(...names: [string, ...string[]]): Scenario {
  return async (settings) => {
    await using node = await startNode(settings, 2, ['--allow-network']);
    for (const name of new Set(names)) await deploy(node, name, 'relay.py', { network: true });
    const urls = names.slice(1).map((name) => `${node.rest}/functions/${name}/invoke`);
    const outcome = await call(node, names[0], { urls, token: node.apiToken });
    return {
      setup: `nested synchronous calls of the functions ${names.join(', ')}; two CPUs, --allow-network`,
      figures: [
        ...tally([outcome]),
        figure('calls that returned', outcome.value.depth ?? 0, '', { relation: '=', value: names.length }),
        figure('response after', outcome.latencyMs / 1000, 's'),
      ],
    };
  };
}

export const compute: Scenario = async (settings) => {
  const cpus = 2;
  await using node = await startNode(settings, cpus);
  await deploy(node, 'compute', 'work.py');
  const clients = scaled(32, settings);
  const outcomes = await repeatFor(scaled(8000, settings), clients, () =>
    call(node, 'compute', { cpu_ms: 50 }),
  );
  const settled = outcomes.slice(Math.floor(outcomes.length / 2));
  return {
    setup: `${clients} clients of a function that computes for 50 ms; two CPUs`,
    figures: [
      ...tally(outcomes),
      figure('processes per CPU, in all', countProcesses(outcomes) / cpus, ''),
      figure('processes per CPU, second half', countProcesses(settled) / cpus, '', {
        relation: '<=',
        value: 1.5,
      }),
    ],
  };
};

export const quota: Scenario = async (settings) => {
  await using node = await startNode(settings, 1);
  const names = await deployCopies(node, scaled(14, settings));
  const requests = names.map((name) => ({ name, event: { wait_ms: 5 } }));
  const arrivals = periodic(prng(settings.seed), requests, [500, 1500], scaled(6000, settings));
  const warmUp = await Promise.all(requests.map(({ name, event }) => call(node, name, event)));
  const before = await replay([node], arrivals);
  const { status, json } = await node.request('/tenants/default', {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ limits: { runs: 64 } }),
  });
  assert.ok(status < 300, JSON.stringify(json));
  const after = await replay([node], arrivals);
  const delayed = after.filter((outcome) => !isServed(outcome) || outcome.latencyMs > 1000);
  return {
    setup: `${names.length} light functions on one CPU; the same calls before and after a tenant quota of 64 runs`,
    figures: [
      ...tally([...warmUp, ...before, ...after]),
      figure('p95 without the quota', latencyAt(before, 0.95), 'ms'),
      figure('p95 with the quota', latencyAt(after, 0.95), 'ms'),
      figure('not served within 1 s, with the quota', delayed.length, 'calls', NONE),
    ],
  };
};

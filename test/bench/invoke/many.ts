/**
 * Measures calls that are spread over many Python functions, through their URLs, beside calls to one function on the
 * same node and to Granian. The functions belong to three tenants in turn, and the second tenant has a `queued` limit.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import pMap from 'p-map';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { deploySource } from '../traffic/testbed.ts';
import { compare, type Durations, type System } from './compare.ts';
import { FLAGS } from './setups.ts';
import { callOnce, HANDLERS, startGranian } from './systems.ts';

const TENANTS = { north: {}, south: { queued: 100 }, west: {} };
const DEPLOYS_AT_A_TIME = 8;
const GOAL = 0.8;

const weights = (length: number, ofRank: (rank: number) => number): number[] =>
  Array.from({ length }, (_, index) => ofRank(index + 1));

/** The relative call rates of each row's functions. */
const ROWS: Readonly<Record<string, readonly number[]>> = {
  'uniform-30': weights(30, () => 1),
  'zipf-300': weights(300, (rank) => 1 / rank),
};

async function readGatewayCalls(node: DaemonProcess): Promise<Record<string, number>> {
  const metrics = await (await node.fetch('/metrics')).text();
  const rows = metrics.matchAll(/^fsched_gateway_calls_total\{.*?path="(\w+)".*\} (\d+)/gm);
  return Object.fromEntries(Array.from(rows, ([, path, count]) => [path, Number(count)]));
}

/** Starts a node with `count` loaded functions. Returns a function that spreads calls over the first of them. */
export async function startLoaded(
  stack: AsyncDisposableStack,
  count: number,
  bundle?: string,
  flags: readonly string[] = [],
) {
  const node = stack.use(await TestCluster.of(1, [...FLAGS, ...flags], bundle)).first;
  // A killed daemon would leave hundreds of user ids for the next daemon of this machine to clean up.
  stack.defer(async () => void (await node.kill('SIGTERM')));
  for (const [tenant, limits] of Object.entries(TENANTS)) {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify({ limits });
    const { status, json } = await node.request(`/tenants/${tenant}`, { method: 'PUT', headers, body });
    assert.ok(status < 300, JSON.stringify(json));
  }
  const tenants = Object.keys(TENANTS);
  const pattern = node.functionUrls ?? assert.fail();
  const endpoint = { url: `http://127.0.0.1:${pattern.split(':').at(-1)}/`, token: node.apiToken };
  const load = async (index: number): Promise<string> => {
    const name = `web-${index}`;
    const tenant = tenants[index % tenants.length];
    await deploySource(node, HANDLERS['web.py'], { name, file_name: 'web.py', url: 'token' }, tenant);
    const { host } = new URL(pattern.replace('*', `${name}.${tenant}`));
    await callOnce({ ...endpoint, host });
    return host;
  };
  const hosts = await pMap(Array(count).keys(), load, { concurrency: DEPLOYS_AT_A_TIME });
  return (rates: readonly number[]): System => {
    const total = rates.reduce((sum, rate) => sum + rate);
    return {
      ...endpoint,
      hosts: rates.map((rate, index) => [hosts[index] ?? assert.fail(), rate / total]),
      daemons: [node.pid],
      gatewayCalls: () => readGatewayCalls(node),
    };
  };
}

/**
 * Measures each row on a node of its own.
 * @param baseline a built checkout of another version, which is measured beside each row
 */
export async function many(
  names: readonly string[] = Object.keys(ROWS),
  baseline?: string,
  durations?: Durations,
): Promise<void> {
  const rows = names.map((name) => ({
    name,
    rates: ROWS[name] ?? assert.fail(`${name} is not one of ${Object.keys(ROWS).join(', ')}`),
  }));
  const builds: [suffix: string, bundle?: string][] = [['']];
  if (baseline !== undefined) builds.push([', baseline', join(baseline, 'dist/fsched.js')]);
  for (const { name, rates } of rows) {
    await using stack = new AsyncDisposableStack();
    const systems: Record<string, System> = { granian: await startGranian(stack) };
    await callOnce(systems.granian ?? assert.fail());
    for (const [suffix, bundle] of builds) {
      const spread = await startLoaded(stack, rates.length, bundle);
      systems[`one${suffix}`] = spread([1]);
      systems[name + suffix] = { ...spread(rates), peer: `one${suffix}`, goal: GOAL };
    }
    await compare(systems, durations);
  }
}

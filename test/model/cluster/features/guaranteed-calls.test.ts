/** Calls with a slowdown target, under emulated resctrl. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { underLoad } from './load.ts';

const HANDLER = 'exports.handler = ({ ms = 50 }) => new Promise((resolve) => setTimeout(resolve, ms));';
const ONE = { verify: false, max_instances: 1, concurrency: 8 };

/** Returns what the `fsched-cache` header says. */
async function cacheOf(api: Caller, name: string, event: object = {}) {
  const { status, text, headers } = await api.request('POST', `/functions/${name}/invoke`, event);
  assert.equal(status, 200, text);
  const header = String(headers['fsched-cache']);
  const [, kind, ways, mask] =
    /^class=(\w+), ways=(\d+), mask="(\w+)", enforcement=emulated\b/.exec(header) ?? assert.fail(header);
  return { class: kind, ways: Number(ways), mask: Number(`0x${mask}`) };
}

test('the response header, the statistics and the overview report the same cache ways for a call', async () => {
  using cluster = await SimulatedCluster.of(2, { llc: 'emulated' });
  const { api } = await cluster.follower();
  await api.deploy('f', HANDLER, ONE);
  const { ways, mask } = await cacheOf(api, 'f');
  assert.partialDeepStrictEqual(await api.ok('GET', '/functions/f/stats'), {
    cache: [{ class: 'shared', ways, enforcement: 'emulated', calls: 1 }],
    instances: [{ cache: { ways, mask } }],
  });
  assert.partialDeepStrictEqual((await api.ok('GET', '/calls')).functions, [
    { name: 'f', calls: 1, cache: [{ mask }] },
  ]);
});

test('calls through every node are guaranteed from the first one, also while the master is replaced', async () => {
  using cluster = await SimulatedCluster.of(3, { llc: 'emulated' });
  const { api } = cluster.first;
  await api.deploy('f', HANDLER, { ...ONE, max_slowdown: 1.05 });
  const call = async (via: { api: Caller }) =>
    assert.equal((await cacheOf(via.api, 'f')).class, 'guaranteed');
  for (const node of cluster.nodes) await call(node);
  const [{ node: host }] = (await api.ok('GET', '/instances')).instances;
  const master = cluster.nodes.findLast(({ name }) => name !== host) ?? assert.fail();
  await api.ok('POST', '/cluster/master/transfer', { to: master.id });
  await cluster.time.until('the transfer', async () => (await cluster.master()) === master);
  master.crash();
  await underLoad(cluster.up, call, async () => (await cluster.master()).api.ok('PUT', '/tenants/later', {}));
});

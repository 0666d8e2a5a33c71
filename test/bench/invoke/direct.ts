/** Benchmarks of direct invocations. Each benchmark uses a token, a rate limit and the default election timeout. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { median } from '../../../protocols/schema/statistics.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { addProbedNode } from '../probed-node.ts';
import { compare } from './compare.ts';
import { callOnce, deploy, endpointOf } from './systems.ts';
import { wrk } from './wrk.ts';

const COLD_STARTS = 11;

const instancesOf = async (node: DaemonProcess) => (await node.get('/functions/double/stats')).json.instances;

/**
 * Measures calls to a function whose only instance is on a follower. The calls are sent both to that follower and to
 * the other follower. Then kills the master.
 */
export async function hop(): Promise<void> {
  await using cluster = await TestCluster.of(3, AS_SHIPPED);
  await cluster.untilVoters(3);
  using user = new FunctionUser(cluster.first);
  await deploy(user, 'double.py', '--max-instances', '1');
  const { master, host } = await eventually('an instance on a follower', async () => {
    await callOnce(endpointOf(cluster.first));
    const master = await cluster.master();
    const { node } = (await instancesOf(cluster.first)).at(-1);
    if (node !== master.name)
      return { master, host: cluster.nodes.find(({ name }) => name === node) ?? assert.fail() };
    for (const verb of ['drain', 'undrain']) await user.ok(verb, node);
    return null;
  });
  const other = cluster.nodes.find((node) => node !== master && node !== host) ?? assert.fail();
  await compare({ 'same node': endpointOf(host), 'one hop': endpointOf(other) });
  const loads = Promise.all([wrk(endpointOf(host), 8, 6), wrk(endpointOf(other), 8, 6)]);
  await delay(2000);
  assert.equal(await cluster.master(), master);
  await master.kill('SIGKILL');
  const [same, hopped] = await loads;
  console.table({ 'master killed, same node': same, 'master killed, one hop': hopped });
}

/**
 * Measures cold starts of a function without instances. The baseline is an interpreter that only imports the handler.
 */
export async function cold(): Promise<void> {
  await using cluster = await TestCluster.of(3, AS_SHIPPED);
  await cluster.untilVoters(3);
  using user = new FunctionUser(await cluster.follower());
  // Resolve the real interpreter, because starting it through a version manager's shim would inflate the baseline.
  const python = execFileSync('python3', ['-c', 'import sys; print(sys.executable)']).toString().trim();
  const rows = [];
  for (const [file, program, ...args] of [
    ['double.py', python, '-c', 'import double'],
    ['double.mjs', process.execPath, 'double.mjs'],
  ] as const) {
    await deploy(user, file, '--idle-timeout', '0', '--no-verify');
    const ours: number[] = [];
    const bare: number[] = [];
    for (let round = 0; round < COLD_STARTS; round++) {
      await eventually('zero instances', async () => (await instancesOf(user.node)).length === 0);
      const startMs = performance.now();
      execFileSync(program, args, { cwd: user.directory, env: {} });
      const middleMs = performance.now();
      const { headers } = await callOnce(endpointOf(user.node));
      ours.push(performance.now() - middleMs);
      bare.push(middleMs - startMs);
      assert.match(String(headers['server-timing']), /cold-start/);
    }
    rows.push({ file, 'cold call ms': median(ours)?.toFixed(1), 'interpreter ms': median(bare)?.toFixed(1) });
  }
  console.table(rows);
}

/** Sends `total` calls to the master of a three-node cluster, and samples memory usage after garbage collections. */
export async function soak(total: number): Promise<void> {
  await using cluster = await TestCluster.create(AS_SHIPPED);
  const { node, readMemory } = await addProbedNode(cluster);
  await cluster.join();
  await cluster.join();
  await cluster.untilVoters(3);
  using user = new FunctionUser(node);
  await deploy(user, 'double.py');
  const rows = [];
  let calls = 0;
  let failed = 0;
  for (;;) {
    const { heapUsed, rss } = await readMemory();
    rows.push({
      calls,
      failed,
      heapMiB: heapUsed >> 20,
      rssMiB: rss >> 20,
      term: (await node.get('/cluster')).json.term,
    });
    if (calls >= total) return console.table(rows);
    const load = await wrk(endpointOf(node), 16, 15);
    calls += load.calls;
    failed += load.failed;
  }
}

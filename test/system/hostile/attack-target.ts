/** Sets up three daemons and a compromised member, and checks the cluster's health. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SQUARES } from '../cluster/programs.ts';
import type { AttackTarget } from './attacks.ts';
import { HostilePeer } from './hostile-peer.ts';

/** The bound on a daemon's resident memory. A daemon normally uses a fifth of this. */
const MAX_RESIDENT_MIB = 1024;
const SUM_OF_100 = '328350\n';

export async function prepare(
  stack: AsyncDisposableStack,
  flags: readonly string[] = [],
): Promise<AttackTarget> {
  const cluster = stack.use(await TestCluster.of(3, flags));
  const nodes = [...cluster.nodes];
  const attacker = stack.use(await HostilePeer.member(cluster));
  const taskId = await cluster.first.upload('squares.mjs', SQUARES, { command: NODE });
  const runId = await runOnce(cluster.first);
  const { clusterId } = (await cluster.first.get('/cluster')).json;
  return { cluster, nodes, clusterId, taskId, runId, attacker };
}

/** Retries until a run succeeds, and returns its id. */
async function runOnce(node: DaemonProcess): Promise<string> {
  return eventually('a run', async () => {
    const body = { function_name: 'squares', parameters: { input_size: 100 } };
    const reply = await node.post('/submit?wait=60', body);
    const isCorrect = reply.status === 200 && reply.json.result?.stdout === SUM_OF_100;
    if (!isCorrect) throw new Error(`${reply.status}: ${JSON.stringify(reply.json)}`);
    return reply.json.run_id as string;
  });
}

/**
 * Asserts that all three daemons are alive, stay within the memory bound, are voters with the same master, and can
 * serve a run.
 */
export async function assertHealthy({ nodes, attacker, cluster }: AttackTarget): Promise<void> {
  for (const node of nodes) assert.ok(node.isUp, `${node.name} has ended:\n${node.logs.slice(-4000)}`);
  await eventually('an agreed master and three voters', async () => {
    const views = await Promise.all(nodes.map(async (node) => (await node.get('/cluster')).json));
    const [{ master, term }] = views;
    const ids = nodes.map(({ peer }) => peer).sort();
    return views.every(
      (view) =>
        view.master === master &&
        view.term === term &&
        ids.includes(master) &&
        view.voters.length === 3 &&
        view.members.length === cluster.nodes.length &&
        view.voters.every((voter: string) => voter !== attacker.id),
    );
  });
  for (const node of nodes) {
    assert.equal((await node.get('/healthz')).status, 200);
    await runOnce(node);
    const status = await readFile(`/proc/${node.pid}/status`, 'utf8');
    const mebibytes = Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024;
    assert.ok(mebibytes < MAX_RESIDENT_MIB, `${node.name} took ${Math.round(mebibytes)} MiB`);
  }
}

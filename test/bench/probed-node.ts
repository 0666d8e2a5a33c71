/** Starts a daemon whose memory can be read after a garbage collection. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import type { DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';

export interface ProbedNode {
  readonly node: DaemonProcess;
  readonly readMemory: () => Promise<NodeJS.MemoryUsage>;
}

/** Adds a node, which joins the cluster unless it is the first. */
export async function addProbedNode(cluster: TestCluster): Promise<ProbedNode> {
  const file = `${cluster.nextDataDir}.heap`;
  const options = `NODE_OPTIONS=--expose-gc --import=${import.meta.resolve('./heap-probe.mjs')}`;
  const node = await cluster[cluster.nodes.length === 0 ? 'add' : 'join']([], undefined, [
    'env',
    options,
    `HEAP_PROBE_FILE=${file}`,
  ]);
  async function readMemory(): Promise<NodeJS.MemoryUsage> {
    process.kill(node.pid, 'SIGWINCH');
    await eventually('the memory probe', () => existsSync(file));
    const usage = JSON.parse(readFileSync(file, 'utf8'));
    rmSync(file);
    return usage;
  }
  return { node, readMemory };
}

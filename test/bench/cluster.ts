/**
 * Measures the overhead of real daemons on this machine:
 *
 *     npm run bench -- cluster [--idle SECONDS]
 *
 * The benchmark reports the start-up time, idle memory, and the latency of a trivial run against a bare spawn of the
 * same program. The gauntlet measures recovery time.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { printHead, printRow } from './statistics.ts';

const { values } = parseArgs({ options: { idle: { type: 'string', default: '30' } } });

const elapsed = async (work: () => Promise<unknown>): Promise<number> => {
  const start = performance.now();
  await work();
  return performance.now() - start;
};

async function measureStart(): Promise<void> {
  const fresh: number[] = [];
  const again: number[] = [];
  for (let i = 0; i < 10; i += 1) {
    await using cluster = await TestCluster.create(AS_SHIPPED);
    fresh.push(await elapsed(() => cluster.add()));
    await cluster.first.kill('SIGTERM');
    again.push(await elapsed(() => cluster.first.start()));
  }
  printRow('start to ready, new data directory', 'ms', fresh);
  printRow('start to ready, existing data directory', 'ms', again);
}

async function residentMiB(node: DaemonProcess): Promise<number> {
  const status = await readFile(`/proc/${node.pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
}

async function measureIdle(cluster: TestCluster): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, Number(values.idle) * 1000));
  const resident = await Promise.all(cluster.nodes.map(residentMiB));
  printRow(`resident memory, idle for ${values.idle} s`, 'MiB', resident);
}

/** Alternates bare spawns and scheduled runs, so that a slow phase of the machine affects both. */
async function measureOverhead(cluster: TestCluster): Promise<void> {
  const { first } = cluster;
  const file = join(first.dataDir, 'trivial.sh');
  await writeFile(file, 'echo hello\n');
  const task = await first.upload('trivial.sh', 'echo hello\n');
  const request = { command: 'sh', task_id: task, input_size: 1 };
  await first.post('/controller/task/benchmark', request);
  const master = await cluster.master();
  const follower = await cluster.follower();
  const bare: number[] = [];
  const viaMaster: number[] = [];
  const viaFollower: number[] = [];
  for (let i = 0; i < 100; i += 1) {
    bare.push(await elapsed(() => once(spawn('sh', [file, '1']), 'close')));
    viaMaster.push(await elapsed(() => master.post('/controller/task/run', request)));
    viaFollower.push(await elapsed(() => follower.post('/controller/task/run', request)));
  }
  printRow('trivial program, bare spawn', 'ms', bare);
  printRow('trivial run, asked of the master', 'ms', viaMaster);
  printRow('trivial run, asked of a follower', 'ms', viaFollower);
}

printHead();
await measureStart();
await using cluster = await TestCluster.of(3, AS_SHIPPED);
await measureIdle(cluster);
await measureOverhead(cluster);

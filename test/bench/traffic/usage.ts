/** Reads CPU and memory use from procfs, and the length of a node's log. */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { listProcesses } from '../../../node/base/os/procfs.ts';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { processMs } from '../invoke/daemon-cpu.ts';

/** USER_HZ is 100 on every architecture that fsched supports. */
const TICK_MS = 10;

/** The time that these CPUs have been idle since boot, including waits for I/O. */
export async function readIdleMs(cpus: readonly number[]): Promise<number> {
  const rows = (await readFile('/proc/stat', 'latin1')).split('\n').map((line) => line.split(' '));
  return rows
    .filter(([name]) => cpus.some((cpu) => name === `cpu${cpu}`))
    .reduce((sum, [, , , , idle, ioWait]) => sum + (Number(idle) + Number(ioWait)) * TICK_MS, 0);
}

/** The CPU time of a daemon and of its children, which are its launcher and its gateways. */
export function readDaemonMs(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? [];
  return children.reduce((sum, child) => sum + (orNull(() => processMs(Number(child))) ?? 0), processMs(pid));
}

/** Returns the total proportional set size (PSS), which counts each shared page once. Exited processes count as 0. */
async function readPssMib(pids: readonly number[]): Promise<number> {
  let kib = 0;
  for (const pid of pids) {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'latin1').catch((error) => {
      if (error.code === 'ENOENT' || error.code === 'ESRCH') return '';
      throw error;
    });
    kib += Number(/^Pss:\s+(\d+)/m.exec(text)?.[1] ?? 0);
  }
  return kib / 1024;
}

export interface Memory {
  readonly daemonsMib: number;
  /**
   * The memory of all descendants of the daemons, including launchers and sandboxes. NaN if this user may not read
   * their memory usage.
   */
  readonly handlersMib: number;
}

export async function readMemory(daemons: readonly number[]): Promise<Memory> {
  const children = Map.groupBy((await listProcesses())?.entries ?? [], ({ parent }) => parent);
  const descendantsOf = (parent: number): number[] =>
    (children.get(parent) ?? []).flatMap(({ pid }) => [pid, ...descendantsOf(pid)]);
  return {
    daemonsMib: await readPssMib(daemons),
    handlersMib: await readPssMib(daemons.flatMap(descendantsOf)).catch(() => Number.NaN),
  };
}

export async function readCommitIndex(node: DaemonProcess): Promise<number> {
  const metrics = await (await node.fetch('/metrics')).text();
  return Number(/^fsched_commit_index\S* (\d+)/m.exec(metrics)?.[1]);
}

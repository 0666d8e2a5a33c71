/** Reads the CPU time of a daemon's main thread, which runs Raft, of all its threads, and of its gateway processes. */
import { readdirSync, readFileSync } from 'node:fs';
import { gatewaysOf } from '../../support/gateways.ts';

const runMs = (pid: number, thread: number | string): number =>
  Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').split(' ')[0]) / 1e6;

/** The CPU time of all threads of a process. */
export const processMs = (pid: number): number =>
  readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + runMs(pid, thread), 0);

export interface DaemonCpu {
  readonly mainMs: number;
  /** All threads of the daemon, including the main thread. */
  readonly daemonMs: number;
  readonly gatewaysMs: number;
}

export function daemonCpu(pid: number): DaemonCpu {
  const gatewaysMs = gatewaysOf(pid).reduce((sum, gateway) => sum + processMs(gateway), 0);
  return { mainMs: runMs(pid, pid), daemonMs: processMs(pid), gatewaysMs };
}

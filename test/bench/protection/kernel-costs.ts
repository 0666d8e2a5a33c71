/** Measures the CPU time that each operation of `modelFiles` costs its caller on this kernel. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { systemClock } from '../../../node/base/os/adapters.ts';
import { findOwnCgroup } from '../../../node/base/os/own-cgroup.ts';
import { readSmallFile } from '../../../node/base/os/procfs.ts';
import { RunCgroup } from '../../../node/worker/isolation/run-cgroup.ts';
import { quantile } from '../statistics.ts';

const MANY_THREADS = 128;
const REPEATS = 200;
const OWN_CPUS = cpus().length;
const SLEEPER = `import sys, threading, time
for _ in range(int(sys.argv[1]) - 1): threading.Thread(target=time.sleep, args=(60,)).start()
print(flush=True)
time.sleep(60)`;

export type CostMs = (operation: string, threads: number) => number;

export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function costOf(operation: (isEven: boolean) => unknown): number {
  const rounds = Array.from({ length: 7 }, () => {
    const beforeMs = cpuMs();
    for (let count = 0; count < REPEATS; count++) operation(count % 2 === 0);
    return (cpuMs() - beforeMs) / REPEATS;
  });
  return quantile(rounds, 0.5);
}

async function costsWith(threads: number): Promise<Record<string, number>> {
  const own = findOwnCgroup();
  if (own === null) throw new Error('this benchmark needs a writable cgroup v2');
  const directory = `${own}/fsched-bench-${process.pid}`;
  mkdirSync(directory);
  const group = new RunCgroup(directory, systemClock);
  const child = spawn('python3', ['-c', SLEEPER, `${threads}`]);
  try {
    await once(child.stdout, 'data');
    const pid = Number(child.pid);
    group.enter(pid);
    const read = (path: string): number => costOf(() => readSmallFile(path));
    // The cpu controller may be missing, so another setting stands for its files.
    const setting = costOf(() => writeFileSync(`${directory}/cgroup.max.depth`, '1'));
    return {
      stat: read(`/proc/${pid}/stat`),
      schedstat: read(`/proc/${pid}/task/${pid}/schedstat`),
      children: read(`/proc/${pid}/task/${pid}/children`),
      autogroup: read(`/proc/${pid}/autogroup`),
      task: costOf(() => readdirSync(`/proc/${pid}/task`)),
      'cpu.stat': read(`${directory}/cpu.stat`),
      'cgroup.threads': read(`${directory}/cgroup.threads`),
      'cpu.idle': setting,
      'cpu.weight': setting,
      'cgroup.freeze': costOf((isEven) => group.setFrozen(isEven)),
      signal: costOf((isEven) => process.kill(pid, isEven ? 'SIGSTOP' : 'SIGCONT')),
      '/proc/stat': read('/proc/stat'),
    };
  } finally {
    child.kill('SIGKILL');
    await group.remove();
  }
}

/** Costs are interpolated by the number of threads. That of /proc/stat is scaled to `modelCpus`. */
export async function measureCosts(modelCpus: number): Promise<CostMs> {
  const many = await costsWith(MANY_THREADS);
  const one = await costsWith(1);
  return (operation, threads) => {
    const leastMs = Number(one[operation]);
    if (operation === '/proc/stat') return (leastMs * modelCpus) / OWN_CPUS;
    return leastMs + ((Number(many[operation]) - leastMs) * (threads - 1)) / (MANY_THREADS - 1);
  };
}

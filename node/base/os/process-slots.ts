/** How many more resident processes fit into the daemon's file descriptors and the kernel's limits on tasks. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { orNull } from '../lib/or-null.ts';

/** What one resident process takes: descriptors of the daemon, and the threads of a busy Node process. */
const PER_PROCESS = { descriptors: 5, tasks: 16 };
/** The descriptors that stay free for connections, runs and the log: half of them, up to this number. */
const RESERVED_DESCRIPTORS = 4096;
const RESERVED_TASK_SHARE = 0.1;
/** The pids controller in cgroup v2 and v1. */
const VERSIONS = [
  { line: /^0::(.*)$/m, mount: '' },
  { line: /^\d+:(?:\w+,)*pids(?:,\w+)*:(.*)$/m, mount: 'pids' },
] as const;

const read = (path: string): string => orNull(() => readFileSync(path, 'latin1')) ?? '';
/** Reads "max", "unlimited" and a missing file as no limit. */
const limitOf = (text = ''): number =>
  /^\d/.test(text) ? Number.parseInt(text, 10) : Number.POSITIVE_INFINITY;

/** Reads the limits once, and returns a function of the number of resident processes that reads the current use. */
export function openProcessSlots(proc = '/proc', cgroups = '/sys/fs/cgroup'): (resident: number) => number {
  const descriptors = limitOf(/^Max open files\s+(\S+)/m.exec(read(join(proc, 'self/limits')))?.[1]);
  const usable = descriptors - Math.min(RESERVED_DESCRIPTORS, descriptors / 2);
  const kernel = ['pid_max', 'threads-max'].map((name) => limitOf(read(join(proc, 'sys/kernel', name))));
  const tasks = [{ limit: Math.min(...kernel), path: join(proc, 'loadavg'), pattern: /\/(\d+)/ }];
  const membership = read(join(proc, 'self/cgroup'));
  for (const { line, mount } of VERSIONS)
    for (
      let at = line.exec(membership)?.[1];
      at?.startsWith('/');
      at = at === '/' ? undefined : dirname(at)
    ) {
      const limit = limitOf(read(join(cgroups, mount, at, 'pids.max')));
      const path = join(cgroups, mount, at, 'pids.current');
      if (Number.isFinite(limit)) tasks.push({ limit, path, pattern: /(\d+)/ });
    }
  return (resident) => {
    const byTasks = tasks.map(({ limit, path, pattern }) => {
      const used = Number(pattern.exec(read(path))?.[1] ?? 0);
      return (limit * (1 - RESERVED_TASK_SHARE) - used) / PER_PROCESS.tasks;
    });
    return Math.max(0, Math.floor(Math.min(usable / PER_PROCESS.descriptors - resident, ...byTasks)));
  };
}

/** The memory that this node can still use: the minimum over the machine and all enclosing cgroups. */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { orNull } from '../lib/or-null.ts';

export interface NodeMemory {
  readonly totalBytes: number;
  readonly availableBytes: number;
}

/** The files of cgroup v2 and v1 (kernel documentation, admin-guide/cgroup-v2 and cgroup-v1/memory). */
const VERSIONS = [
  { line: /^0::(.*)$/m, mount: '', limit: 'memory.max', usage: 'memory.current', prefix: '' },
  {
    line: /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m,
    mount: 'memory',
    limit: 'memory.limit_in_bytes',
    usage: 'memory.usage_in_bytes',
    prefix: 'total_',
  },
] as const;

const read = (path: string): string => orNull(() => readFileSync(path, 'latin1')) ?? '';

/**
 * `process.availableMemory` is unsuitable: it counts the page cache as used, and ignores the limits of parent cgroups.
 */
export function readNodeMemory(membership = '/proc/self/cgroup', root = '/sys/fs/cgroup'): NodeMemory {
  const machineBytes = totalmem();
  const memory = { totalBytes: machineBytes, availableBytes: freemem() };
  const lines = read(membership);
  for (const { line, mount, limit, usage, prefix } of VERSIONS) {
    for (
      let path = line.exec(lines)?.[1];
      path?.startsWith('/');
      path = path === '/' ? undefined : dirname(path)
    ) {
      const directory = join(root, mount, path);
      const limitBytes = Number.parseInt(read(join(directory, limit)), 10);
      if (!(limitBytes < machineBytes)) continue;
      const cached = read(join(directory, 'memory.stat')).matchAll(
        new RegExp(`^${prefix}(?:in)?active_file (\\d+)`, 'gm'),
      );
      const usedBytes = cached.reduce(
        (sum, [, bytes]) => sum - Number(bytes),
        Number(read(join(directory, usage))),
      );
      memory.totalBytes = Math.min(memory.totalBytes, limitBytes);
      memory.availableBytes = Math.min(memory.availableBytes, Math.max(0, limitBytes - usedBytes));
    }
  }
  return memory;
}

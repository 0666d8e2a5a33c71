/** The memory that this node can still use: the minimum over the machine and all enclosing cgroups. */
import { freemem, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { readProcFile as read } from './procfs.ts';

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

/** Limits seldom change, and the start of each process asks for the memory several times. */
const LIMITS_VALID_MS = 1000;

interface Limit {
  readonly directory: string;
  readonly bytes: number;
  readonly version: (typeof VERSIONS)[number];
}

function* limitsOf(lines: string, root: string): Generator<Limit> {
  for (const version of VERSIONS)
    for (
      let path = version.line.exec(lines)?.[1];
      path?.startsWith('/');
      path = path === '/' ? undefined : dirname(path)
    ) {
      const directory = join(root, version.mount, path);
      yield { directory, version, bytes: Number.parseInt(read(join(directory, version.limit)), 10) };
    }
}

function availableUnder({ directory, bytes, version: { usage, prefix } }: Limit): number {
  const cached = read(join(directory, 'memory.stat')).matchAll(
    new RegExp(`^${prefix}(?:in)?active_file (\\d+)`, 'gm'),
  );
  const usedBytes = cached.reduce(
    (sum, [, each]) => sum - Number(each),
    Number(read(join(directory, usage))),
  );
  return Math.max(0, bytes - usedBytes);
}

/**
 * `process.availableMemory` is unsuitable: it counts the page cache as used, and ignores the limits of parent cgroups.
 */
export function nodeMemoryReader(
  { membership = '/proc/self/cgroup', root = '/sys/fs/cgroup' } = {},
  monotonicMs = (): number => performance.now(),
): () => NodeMemory {
  let known = { untilMs: Number.NEGATIVE_INFINITY, totalBytes: 0, limits: [] as Limit[] };
  return () => {
    if (monotonicMs() >= known.untilMs) {
      const machineBytes = totalmem();
      const limits = [...limitsOf(read(membership), root)].filter(({ bytes }) => bytes < machineBytes);
      const totalBytes = Math.min(machineBytes, ...limits.map(({ bytes }) => bytes));
      known = { untilMs: monotonicMs() + LIMITS_VALID_MS, totalBytes, limits };
    }
    return {
      totalBytes: known.totalBytes,
      availableBytes: Math.min(freemem(), ...known.limits.map(availableUnder)),
    };
  };
}

export const readNodeMemory = nodeMemoryReader();

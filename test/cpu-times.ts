/** Measures the CPU time of test processes, records it, and orders and divides the processes by it. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const RECORD = join(import.meta.dirname, 'cpu-times.json');
/** The unit of the times in /proc, on x86-64 and arm64. */
const TICKS_PER_SECOND = 100;
/** The cost that is assumed for a process without a record: that of an average test of real daemons. */
const UNKNOWN_SECONDS = 20;

/** The time includes all descendants that were waited for. It lacks the children of a daemon that was killed. */
export function writeCpuTimeAtExit(path: string): void {
  process.once('exit', () => {
    const stat = readFileSync('/proc/self/stat', 'utf8');
    // utime, stime, cutime and cstime of proc_pid_stat(5).
    const ticks = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 15);
    writeFileSync(path, String(ticks.reduce((sum, each) => sum + Number(each), 0) / TICKS_PER_SECOND));
  });
}

export const readCpuTimes = (): ReadonlyMap<string, number> =>
  new Map(Object.entries<number>(JSON.parse(readFileSync(RECORD, 'utf8'))));

/** Keeps the times of the processes that did not run, if their tests still exist. */
export function recordCpuTimes(measured: ReadonlyMap<string, number>): void {
  const seconds = new Map([...readCpuTimes(), ...measured]);
  const names = [...seconds.keys()].filter((name) => existsSync(join(import.meta.dirname, '..', name)));
  const rows = names.sort().map((name) => [name, Math.ceil(seconds.get(name) ?? 0)]);
  writeFileSync(RECORD, `${JSON.stringify(Object.fromEntries(rows), null, 2)}\n`);
}

/**
 * Gives each process, from the most expensive down, to the shard with the least time so far. That is also their
 * start order, because an expensive process that starts late finishes alone while the other cores idle.
 * @param index from 1 to `count`
 */
export function shardOf(
  names: readonly string[],
  index: number,
  count: number,
  seconds: ReadonlyMap<string, number>,
): string[] {
  const costOf = (name: string): number => seconds.get(name) ?? UNKNOWN_SECONDS;
  const shards = Array.from({ length: count }, () => ({ names: [] as string[], seconds: 0 }));
  for (const name of names.toSorted().sort((a, b) => costOf(b) - costOf(a))) {
    const least = shards.reduce((best, each) => (each.seconds < best.seconds ? each : best));
    least.names.push(name);
    least.seconds += costOf(name);
  }
  return shards[index - 1]?.names ?? [];
}

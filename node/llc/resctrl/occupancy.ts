/** Reads a group's counters: its cache occupancy and memory traffic in each domain. */
import { inGroup, nullIf, type ResctrlFs } from './port.ts';

export interface DomainCounters {
  readonly domain: number;
  /**
   * Bytes in the cache now. This can exceed the partition's size, because cache lines that were loaded before a mask
   * change are not moved.
   */
  readonly llcOccupancy: number | null;
  /** Cumulative bytes to and from all memory. Only differences are meaningful. */
  readonly mbmTotal: number | null;
  /** Like `mbmTotal`, but only for the local NUMA node's memory. */
  readonly mbmLocal: number | null;
}

/**
 * Returns a group's counters, ordered by domain. A missing or `Unavailable` counter is null. The list is empty if the
 * machine has no monitoring.
 * @throws ResctrlError ENOENT if the group does not exist
 */
export async function readOccupancy(fs: ResctrlFs, group: string): Promise<DomainCounters[]> {
  const names = await fs.list(group);
  if (!names.includes('mon_data')) return [];
  const directories = (await unlessGone(fs.list(inGroup(group, 'mon_data')))) ?? [];
  const samples = directories.flatMap((name) => {
    const domain = /^mon_L3_(\d+)$/.exec(name)?.[1];
    return domain === undefined ? [] : [sample(fs, inGroup(group, `mon_data/${name}`), Number(domain))];
  });
  return (await Promise.all(samples)).sort((left, right) => left.domain - right.domain);
}

async function sample(fs: ResctrlFs, directory: string, domain: number): Promise<DomainCounters> {
  const [llcOccupancy = null, mbmTotal = null, mbmLocal = null] = await Promise.all(
    ['llc_occupancy', 'mbm_total_bytes', 'mbm_local_bytes'].map((name) =>
      readCounter(fs, `${directory}/${name}`),
    ),
  );
  return { domain, llcOccupancy, mbmTotal, mbmLocal };
}

/** Reads one counter. Returns null if the file contains `Unavailable`, `Error` or, on newer kernels, `Unassigned`. */
async function readCounter(fs: ResctrlFs, path: string): Promise<number | null> {
  const text = (await unlessGone(fs.read(path)))?.trim() ?? '';
  return /^\d+$/.test(text) ? Number(text) : null;
}

/**
 * Turns expected read errors into null. A domain's files disappear when its last CPU goes offline, and the kernel may
 * refuse to read a counter.
 */
const unlessGone = <T>(reading: Promise<T>): Promise<T | null> =>
  nullIf(['ENOENT', 'ENODEV', 'EIO', 'EINVAL'], reading);

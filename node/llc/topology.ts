/** The last-level caches of this machine: their geometry, and the CPUs that share each one. */
import { readFile } from 'node:fs/promises';
import { availableParallelism, cpus as machineCpus } from 'node:os';
import { join } from 'node:path';
import { type CpuInfo, hasInclusiveL3, INTEL, parseCpuInfo } from './cpu-info.ts';
import { readAllowedCpus } from './cpu-list.ts';
import { ASSUMED_GEOMETRY, type LlcGeometry } from './geometry.ts';
import { readCpus, readNumaNodes, type SysfsCache, type SysfsCpu } from './sysfs.ts';
import type { LlcDomain, Topology } from './types.ts';

export interface TopologyOptions {
  /** Overrides the reported number and size of ways. Which CPUs share a cache is still detected. @default null */
  readonly geometry?: LlcGeometry | null;
  /** Where sysfs is mounted. @default /sys */
  readonly sysfsRoot?: string;
  /** Where procfs is mounted. @default /proc */
  readonly procRoot?: string;
}

type NumaNodes = readonly (readonly number[])[];

/** The usable CPUs of one domain. `cache` is null if sysfs does not list the cache that they share. */
interface CpuGroup {
  readonly id: number;
  readonly cpus: readonly SysfsCpu[];
  readonly cache: SysfsCache | null;
}

/** Detects the LLC domains, and never fails. If the machine reports no shared cache, each NUMA node is one domain. */
export async function discoverTopology(options: TopologyOptions = {}): Promise<Topology> {
  const { sysfsRoot = '/sys', procRoot = '/proc', geometry: override = null } = options;
  const allowed = await readAllowedCpus(procRoot);
  const [listed, numa, cpuinfo] = await Promise.all([
    readCpus(sysfsRoot, allowed),
    readNumaNodes(sysfsRoot),
    readFile(join(procRoot, 'cpuinfo'), 'utf8').catch(() => ''),
  ]);
  const cpus = listed.length > 0 ? listed : assumedCpus(allowed);
  const groups = (groupByCache(cpus) ?? groupByNumaNode(cpus, numa)).sort((a, b) => a.id - b.id);
  const info = parseCpuInfo(cpuinfo);
  const domains = groups.map((group): LlcDomain => {
    const cores = new Set(group.cpus.map(({ siblings }) => siblings[0])).size;
    const socket = group.cpus[0]?.socket ?? 0;
    return {
      id: group.id,
      cpus: group.cpus.map(({ id }) => id),
      ...(socket > 0 && { socket }),
      ...(cores < group.cpus.length && { cores }),
      ...(override ?? hierarchyOf(group, numa, info)),
    };
  });
  const detected = groups.every(({ cache }) => cache?.geometry) ? 'sysfs' : 'assumed';
  return { domains, source: override === null ? detected : 'override', cpuModel: modelName(cpuinfo) };
}

function assumedCpus(allowed: readonly number[] | null): SysfsCpu[] {
  const ids = allowed ?? Array.from({ length: availableParallelism() }, (_, cpu) => cpu);
  return ids.map((id) => ({ id, socket: 0, siblings: [id], caches: [] }));
}

/**
 * Groups CPUs by their last-level cache. Returns null if the last listed level is private to each core, as on Arm
 * servers whose system-level cache is not listed.
 */
function groupByCache(cpus: readonly SysfsCpu[]): CpuGroup[] | null {
  // Level 3 wins over a level 4 (memory-side eDRAM), because cache allocation works on level 3.
  const levels = cpus.flatMap(({ caches }) => caches.map(({ level }) => level));
  const last = levels.includes(3) ? 3 : Math.max(0, ...levels);
  const entries = cpus.flatMap((cpu) => {
    const cache = cpu.caches.find(({ level }) => level === last);
    return cache === undefined ? [] : [{ cpu, cache }];
  });
  if (last < 3 && entries.every(({ cpu, cache }) => cache.sharedBy.length <= cpu.siblings.length))
    return null;
  const groups = [...Map.groupBy(entries, ({ cache }) => cache.sharedBy.join()).values()].flatMap((group) =>
    group[0] === undefined ? [] : [{ cache: group[0].cache, cpus: group.map(({ cpu }) => cpu) }],
  );
  // Without an `id` file (kernels before 4.11), or if a hypervisor reports duplicate ids, use the lowest CPU that
  // shares the cache. That CPU number is stable on a given machine, whichever CPUs this process may use.
  const ids = new Set(groups.map(({ cache }) => cache.id));
  const trusted = !ids.has(null) && ids.size === groups.length;
  return groups.map((group) => ({
    ...group,
    id: (trusted ? group.cache.id : null) ?? Math.min(...group.cache.sharedBy),
  }));
}

function groupByNumaNode(cpus: readonly SysfsCpu[], numa: NumaNodes): CpuGroup[] {
  const groups = Map.groupBy(cpus, ({ id }) => numa.find((node) => node.includes(id))?.[0] ?? 0);
  return [...groups].map(([id, members]) => ({ id, cpus: members, cache: null }));
}

function hierarchyOf(
  { cache, cpus }: CpuGroup,
  numa: NumaNodes,
  info: CpuInfo,
): Omit<LlcDomain, 'id' | 'cpus'> {
  const { ways, wayBytes } = cache?.geometry ?? ASSUMED_GEOMETRY;
  if (cache !== null && cache.level < 3) return { ways, wayBytes };
  const l2Bytes = Math.min(...cpus.map(l2BytesPerCore));
  const inclusive = cache === null ? undefined : hasInclusiveL3(info);
  // The kernel infers sub-NUMA clustering in the same way; see "Notes on Sub-NUMA Cluster mode" in resctrl.rst.
  const nodes = numa.filter((node) => node.some((cpu) => cache?.sharedBy.includes(cpu))).length;
  const subNumaNodes = info.vendor === INTEL ? Math.max(1, nodes) : 1;
  return {
    ways,
    wayBytes: Math.floor(wayBytes / subNumaNodes),
    ...(l2Bytes > 0 && { l2Bytes }),
    ...(inclusive !== undefined && { inclusive }),
    ...(subNumaNodes > 1 && { subNumaNodes }),
  };
}

/**
 * Returns the L2 size per core, or 0 if it is unknown. An L2 that several cores share is divided among those cores.
 */
function l2BytesPerCore({ caches, siblings }: SysfsCpu): number {
  const l2 = caches.find(({ level }) => level === 2);
  if (!l2?.geometry) return 0;
  const cores = Math.max(1, l2.sharedBy.length / siblings.length);
  return Math.floor((l2.geometry.ways * l2.geometry.wayBytes) / cores);
}

/** Returns the CPU model name. Arm kernels print no model name in cpuinfo, so libuv's name is the fallback. */
function modelName(cpuinfo: string): string {
  const named = /^(?:model name|cpu model|cpu)\s*:\s*(.*\S)/im.exec(cpuinfo)?.[1];
  return named ?? machineCpus()[0]?.model.trim() ?? 'unknown';
}

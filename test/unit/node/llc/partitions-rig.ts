/** An emulated machine with partition managers, and an independent check of the kernel's state. */
import assert from 'node:assert/strict';
import type { Logger } from '../../../../node/base/lib/ports.ts';
import type { RootMaskStore } from '../../../../node/llc/classes/root-group.ts';
import { EmulatedResctrl, type EmulatorDependencies } from '../../../../node/llc/emulator/emulator.ts';
import type { EmulatedMachine } from '../../../../node/llc/emulator/machine.ts';
import { PartitionManager, type PartitionManagerOptions } from '../../../../node/llc/partitions/manager.ts';
import type {
  EnforcementStatus,
  PartitionLease,
  PartitionRequest,
  Partitions,
} from '../../../../node/llc/partitions/types.ts';
import type { ResctrlFs } from '../../../../node/llc/resctrl/port.ts';
import { parseSchemata } from '../../../../node/llc/resctrl/schemata.ts';
import type { Topology } from '../../../../node/llc/types.ts';
import { SimulatedProcesses } from '../../../external/resctrl/simulated-machine.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';

export interface RigOptions {
  readonly machine?: Partial<EmulatedMachine>;
  readonly cdp?: boolean;
  readonly limboMs?: number;
  readonly manager?: PartitionManagerOptions;
  readonly counters?: EmulatorDependencies['counters'];
}

const MACHINE: EmulatedMachine = {
  domains: [
    { id: 0, cpus: [0, 1] },
    { id: 8, cpus: [2, 3] },
  ],
  ways: 12,
  wayBytes: 1024 * 1024,
};

/** Creates a store that keeps the root group's saved mask only in memory. */
function memoryMaskStore(): RootMaskStore {
  let kept: string | null = null;
  return {
    load: async () => kept,
    save: async (text) => {
      kept = text;
    },
  };
}

export class Rig implements AsyncDisposable {
  readonly clock = new FakeClock();
  readonly processes = new SimulatedProcesses();
  readonly fs: EmulatedResctrl;
  readonly note: RootMaskStore = memoryMaskStore();
  readonly log: { level: string; message: string; fields: object }[] = [];
  /** The number of `onChange` calls. */
  changes = 0;
  /** The number of times that the list of all processes was scanned. */
  looks = 0;
  /** Groups of best-effort runs, which may overlap each other. */
  readonly yielding = new Set<string>();
  /** Every overlap that was observed between groups with threads. */
  readonly overlaps: string[] = [];
  readonly #options: RigOptions;
  readonly #managers: PartitionManager[] = [];
  readonly #topology: Topology;

  constructor(options: RigOptions = {}) {
    this.#options = options;
    const machine = { ...MACHINE, ...options.machine };
    this.fs = new EmulatedResctrl(
      { machine, cdp: options.cdp ?? false, limboMs: options.limboMs ?? 0 },
      {
        processes: this.processes,
        clock: this.clock,
        ...(options.counters ? { counters: options.counters } : {}),
      },
    );
    const domains = machine.domains.map(({ id, cpus }) => ({
      id,
      cpus,
      ways: machine.ways,
      wayBytes: machine.wayBytes,
    }));
    this.#topology = { domains, source: 'sysfs', cpuModel: 'paper' };
  }

  async node(
    nodeId = 'node-a',
    fs: ResctrlFs = watched(this),
    options: PartitionManagerOptions = this.#options.manager ?? {},
  ): Promise<PartitionManager> {
    const manager = new PartitionManager(options, {
      fs,
      clock: this.clock,
      logger: this.#logger(),
      nodeId,
      topology: this.#topology,
      onChange: () => {
        this.changes++;
      },
      note: nodeId === 'node-a' ? this.note : memoryMaskStore(),
      threadsOf: async (pid) =>
        (await this.processes.threads()).filter((thread) => thread.pid === pid).map(({ tid }) => tid),
      listFamilies: async () => {
        this.looks++;
        const threads = await this.processes.threads();
        return (pid) => [
          pid,
          ...threads
            .filter((each) => each.tid === each.pid && each.lineage.includes(pid))
            .map(({ tid }) => tid),
        ];
      },
    });
    this.#managers.push(manager);
    await manager.start();
    return manager;
  }

  get topology(): Topology {
    return this.#topology;
  }

  /**
   * Returns each node's reserve mask (the cache ways that the node never allocates). A node's groups get that mask in
   * a domain where they have no ways.
   */
  reserves(domain: number): number[] {
    return this.#managers.flatMap((manager) =>
      manager.view().domains.flatMap(({ id, masks }) => (id === domain ? [masks.reserve] : [])),
    );
  }

  /** Advances the clock until `work` settles. */
  async drive<T>(work: Promise<T>): Promise<T> {
    let done = false;
    const end = work.finally(() => {
      done = true;
    });
    end.catch(() => {});
    for (let round = 0; !done; round++) {
      assert.ok(round < 10_000, 'it never ends');
      for (let turn = 0; turn < 5 && !done; turn++) await settled();
      if (!done) this.clock.advance(20);
    }
    return end;
  }

  /** A group's mask in a domain. With CDP, its data and code masks must be equal. */
  async mask(group: string, domain = 0): Promise<number> {
    const lines = parseSchemata(await this.fs.read(group === '' ? 'schemata' : `${group}/schemata`));
    const masks = lines
      .filter(({ resource }) => resource.startsWith('L3'))
      .map(({ values }) => values.get(domain));
    assert.equal(new Set(masks).size, 1, `data and code of ${group} have the same ways`);
    return masks[0] ?? -1;
  }

  async groups(): Promise<string[]> {
    const files = [
      'cpus',
      'cpus_list',
      'info',
      'mode',
      'mon_data',
      'mon_groups',
      'schemata',
      'size',
      'tasks',
    ];
    return (await this.fs.list('')).filter((name) => !files.includes(name));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const manager of this.#managers) await this.drive(manager.stop());
    assert.deepEqual(this.overlaps, [], 'no two groups with tasks overlapped');
    assert.deepEqual(this.clock.pending(), [], 'no timer is left');
  }

  #logger(): Logger {
    const at = (level: string) => (fields: object, message: string) => {
      this.log.push({ level, message, fields });
    };
    const logger: Logger = {
      error: at('error'),
      warn: at('warn'),
      info: at('info'),
      debug: at('debug'),
      child: () => logger,
    };
    return logger;
  }
}

/** The reported free ways of a domain; 0 if the domain is missing. */
export const freeWaysOf = (partitions: Pick<Partitions, 'view'>, domain: number): number =>
  partitions.view().domains.find(({ id }) => id === domain)?.freeWays ?? 0;

/** A lease's enforcement status after the next maintenance round. */
export async function redetect(manager: PartitionManager, lease: PartitionLease): Promise<EnforcementStatus> {
  await manager.maintain();
  return { enforcement: lease.enforcement, reason: lease.reason };
}

let runs = 0;

export async function take(
  rig: Rig,
  manager: PartitionManager,
  request: Partial<PartitionRequest> = {},
): Promise<PartitionLease> {
  const full = { runId: `run${runs++}`, attempt: 1, domain: 0, ways: 2, sensitive: true, ...request };
  const answer = await rig.drive(manager.acquire(full));
  assert.ok(answer.ok, answer.ok ? '' : answer.error.message);
  return answer.value;
}

/** Wraps the emulator, and checks after each mask write that no groups with threads overlap. */
export function watched(rig: Rig): ResctrlFs {
  const { fs, overlaps } = rig;
  const look = async (after: string) => {
    const names = (await fs.list('')).filter((name) => name.startsWith('fsched-'));
    const busy: { name: string; masks: ReadonlyMap<number, number> }[] = [];
    for (const name of names) {
      if ((await fs.read(`${name}/tasks`)) === '') continue;
      busy.push({ name, masks: parseSchemata(await fs.read(`${name}/schemata`))[0]?.values ?? new Map() });
    }
    const root = parseSchemata(await fs.read('schemata'))[0]?.values ?? new Map<number, number>();
    for (const [index, { name, masks }] of busy.entries()) {
      for (const other of busy.slice(index + 1)) {
        if (rig.yielding.has(name) && rig.yielding.has(other.name)) continue;
        for (const [domain, mask] of masks) {
          const theirs = other.masks.get(domain) ?? 0;
          // A group that has no cache ways in a domain gets the reserve (the ways that are never allocated), which it
          // shares with the root group and other such groups. The root group may have moved from the reserve to a
          // longer span.
          if (mask === theirs && rig.reserves(domain).includes(mask)) continue;
          const shared = mask & theirs & ~(root.get(domain) ?? 0);
          if (shared !== 0)
            overlaps.push(`${name} and ${other.name} share ${shared.toString(16)} after ${after}`);
        }
      }
    }
  };
  return {
    read: (path) => fs.read(path),
    list: (path) => fs.list(path),
    locked: (work, refused) => fs.locked(work, refused),
    async write(path, text) {
      await fs.write(path, text);
      if (!path.endsWith('tasks')) await look(`write ${path} <- ${text}`);
    },
    mkdir: (path) => fs.mkdir(path),
    rmdir: (path) => fs.rmdir(path),
    [Symbol.asyncDispose]: async () => {},
  };
}

/** Threads in the group of a lease. */
export async function inGroupOf(rig: Rig, lease: PartitionLease): Promise<number[]> {
  return (await rig.fs.read(`${lease.group}/tasks`)).split('\n').filter(Boolean).map(Number);
}

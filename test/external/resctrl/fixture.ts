/** The fixture of a conformance test. It creates its own groups and processes, and restores everything afterwards. */
import { ResctrlError, type ResctrlFs, readIfThere } from '../../../node/llc/resctrl/port.ts';
import { type ResctrlTopology, readResctrlTopology } from '../../../node/llc/resctrl/resctrl-topology.ts';

export interface Subject extends AsyncDisposable {
  readonly fs: ResctrlFs;
  /** Starts an idle process in the root group. */
  spawn(): Promise<SubjectProcess>;
  /**
   * Waits briefly for the kernel to release freed monitoring ids (RMIDs) from its limbo list, or releases them
   * directly.
   */
  waitForRmids(): Promise<void>;
}

export interface SubjectProcess {
  readonly pid: number;
  /** Forks an idle child and returns its pid. */
  fork(): Promise<number>;
  /** Kills the process and its children, and resolves when they have exited. */
  end(): Promise<void>;
}

export type OpenSubject = () => Promise<Subject>;

/** The tests remove every group with this prefix, including those left by an earlier run. */
export const GROUP_PREFIX = 'fsched-conformance-';

/**
 * The kernel reuses a freed monitoring id (RMID) only once its lines are evicted from the cache, which is slow on an
 * idle machine.
 */
const RMID_ATTEMPTS = 60;

export class ConformanceFixture implements AsyncDisposable {
  readonly fs: ResctrlFs;
  readonly topology: ResctrlTopology;
  /** The bit mask of all cache ways. */
  readonly fullMask: number;
  /** Whether masks may have gaps. */
  readonly sparseMasks: boolean;
  /** The number of groups that can be monitored at once, including the root group. It is 0 without monitoring. */
  readonly rmids: number;
  readonly #subject: Subject;
  readonly #processes: SubjectProcess[] = [];
  readonly #rootSchemata: string;

  private constructor(
    subject: Subject,
    topology: ResctrlTopology,
    facts: { rootSchemata: string; fullMask: number; sparseMasks: boolean; rmids: number },
  ) {
    this.fs = subject.fs;
    this.topology = topology;
    this.fullMask = facts.fullMask;
    this.sparseMasks = facts.sparseMasks;
    this.rmids = facts.rmids;
    this.#subject = subject;
    this.#rootSchemata = facts.rootSchemata;
  }

  static async open(subject: Subject): Promise<ConformanceFixture> {
    const { fs } = subject;
    await removeOurGroups(fs);
    const topology = await readResctrlTopology(fs, { domains: [] });
    if (!topology.ok) throw new Error(topology.error.message);
    const info = `info/${topology.value.caches[0]}`;
    const sparse = await readIfThere(fs, `${info}/sparse_masks`);
    return new ConformanceFixture(subject, topology.value, {
      rootSchemata: await fs.read('schemata'),
      fullMask: Number.parseInt(await fs.read(`${info}/cbm_mask`), 16),
      // Kernels without the file `sparse_masks` allow gaps in a mask only on AMD, which is recognized by a
      // `min_cbm_bits` of 0.
      sparseMasks: sparse === null ? (await fs.read(`${info}/min_cbm_bits`)) === '0\n' : sparse === '1\n',
      rmids: Number((await readIfThere(fs, 'info/L3_MON/num_rmids')) ?? 0),
    });
  }

  get cache(): string {
    return this.topology.caches[0];
  }

  get firstDomain(): number {
    return this.topology.domains[0]?.id ?? 0;
  }

  /** Creates a group, waiting for a free RMID if necessary, and returns its path. */
  async group(name: string): Promise<string> {
    const path = GROUP_PREFIX + name;
    await this.mkdir(path);
    return path;
  }

  async mkdir(path: string): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const error = await refusal(this.fs.mkdir(path));
      if (error === null) return;
      if (error.code !== 'EBUSY' || attempt === RMID_ATTEMPTS) throw error;
      await this.#subject.waitForRmids();
    }
  }

  async spawn(): Promise<SubjectProcess> {
    const child = await this.#subject.spawn();
    this.#processes.push(child);
    return child;
  }

  /** Lists all control groups except the root group, including those of other programs. */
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
    const names = await this.fs.list('');
    const groups: string[] = [];
    for (const name of names.filter((other) => !files.includes(other))) {
      // Newer kernels have more files in the root directory, so count only the entries that are directories.
      if ((await refusal(this.fs.list(name))) === null) groups.push(name);
    }
    return groups;
  }

  async tids(group: string): Promise<number[]> {
    const text = await this.fs.read(group === '' ? 'tasks' : `${group}/tasks`);
    return text.split('\n').filter(Boolean).map(Number);
  }

  /** Returns schemata lines that set `mask` in every domain of every cache. */
  fullLines(mask: number): string {
    return this.topology.caches
      .map((cache) => {
        const fields = this.topology.domains.map(({ id }) => `${id}=${mask.toString(16)}`);
        return `${cache}:${fields.join(';')}\n`;
      })
      .join('');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#processes) await child.end();
    await removeOurGroups(this.fs);
    if ((await this.fs.read('schemata')) !== this.#rootSchemata) {
      await this.fs.write('schemata', this.#rootSchemata);
    }
  }
}

export async function removeOurGroups(fs: ResctrlFs): Promise<void> {
  for (const name of await fs.list('')) {
    if (name.startsWith(GROUP_PREFIX)) await fs.rmdir(name);
  }
}

/** Returns the error with which `work` was rejected, or null if it succeeded. */
export async function refusal(work: Promise<unknown>): Promise<ResctrlError | null> {
  try {
    await work;
    return null;
  } catch (error) {
    if (error instanceof ResctrlError) return error;
    throw error;
  }
}

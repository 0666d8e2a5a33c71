/**
 * Emulates the kernel's resctrl without the hardware, and enforces nothing. The emulator responds as Linux does,
 * including errnos, `last_cmd_status` and the padding in schemata. Tests check this against transcripts of real kernels.
 */

import { Mutex } from '../../base/lib/mutex.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { ResctrlLock } from '../resctrl/lock.ts';
import { type Errno, ResctrlError, type ResctrlFs } from '../resctrl/port.ts';
import { LastCommandStatus, Rmids } from './groups.ts';
import { MountedKernel } from './kernel.ts';
import { type CompleteMachine, completeMachine, type EmulatedMachine } from './machine.ts';
import { deserialize, type EmulatorMemory, serialize } from './memory.ts';
import type { CounterSource, ProcessTable } from './processes.ts';
import { type Directory, isDirectory, type Node, resolve, rootDirectory } from './tree.ts';

export interface EmulatorOptions {
  readonly machine: EmulatedMachine;
  /**
   * Whether resctrl is mounted with `-o cdp`.
   * @default false
   */
  readonly cdp?: boolean;
  /** How long a freed monitoring id (RMID) stays unavailable; Infinity means until `cleanLimbo()`. @default 0 */
  readonly limboMs?: number;
}

export interface EmulatorDependencies {
  readonly processes: ProcessTable;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** What `mon_data` shows. @default zeros */
  readonly counters?: CounterSource;
  /** Persists groups beyond this process. @default no persistence */
  readonly memory?: EmulatorMemory;
}

/** The default memory, which persists nothing. */
const NO_MEMORY: EmulatorMemory = { load: async () => null, save: async () => {} };

/** One write(2) to a kernfs file accepts at most one page. */
const MAX_WRITE_BYTES = 4096;

interface Done<T> {
  readonly value: T;
}

const DONE: Done<void> = { value: undefined };
const UNMOUNTED: Directory = { entries: () => new Map() };

export class EmulatedResctrl implements ResctrlFs {
  readonly machine: CompleteMachine;
  readonly #dependencies: Required<EmulatorDependencies>;
  readonly #status = new LastCommandStatus();
  readonly #rmids: Rmids;
  readonly #lock = new ResctrlLock();
  readonly #online: Set<number>;
  #kernel: MountedKernel | null = null;
  /** The emulator's state as last saved. Null until the state is first loaded. */
  #saved: string | null = null;
  /** Serializes all operations, like the kernel's own mutex. */
  readonly #mutex = new Mutex();

  constructor({ machine, cdp = false, limboMs = 0 }: EmulatorOptions, dependencies: EmulatorDependencies) {
    this.machine = completeMachine(machine);
    this.#online = new Set(this.machine.domains.flatMap(({ cpus }) => cpus));
    this.#dependencies = { counters: () => 0, memory: NO_MEMORY, ...dependencies };
    const { rmids, maxThresholdOccupancy: thresholdBytes } = this.machine;
    this.#rmids = new Rmids({ count: rmids ?? 0, limboMs, thresholdBytes }, dependencies.clock);
    this.mount({ cdp });
  }

  read(path: string): Promise<string> {
    return this.#at('reads', `read ${path}`, path, async (node) =>
      isDirectory(node) ? 'EISDIR' : { value: await node.read() },
    );
  }

  write(path: string, text: string): Promise<void> {
    return this.#at('changes', `write ${path} <- ${JSON.stringify(text)}`, path, async (node) => {
      if (isDirectory(node)) return 'EISDIR';
      if (node.write === undefined) return 'EACCES';
      if (Buffer.byteLength(text) > MAX_WRITE_BYTES) return 'E2BIG';
      return (await node.write(text)) ?? DONE;
    });
  }

  mkdir(path: string): Promise<void> {
    return this.#run('changes', `mkdir ${path}`, async () => {
      const names = namesOf(path);
      const name = names.pop() ?? '';
      const node = this.#resolve(path);
      if (node !== 'ENOENT') return typeof node === 'string' ? node : 'EEXIST';
      const directory = this.#resolve(names.join('/'));
      if (typeof directory === 'string') return directory;
      if (!isDirectory(directory)) return 'ENOTDIR';
      if (name.includes('\n')) return 'EINVAL';
      return (directory.make === undefined ? 'EPERM' : directory.make(name)) ?? DONE;
    });
  }

  rmdir(path: string): Promise<void> {
    return this.#at('changes', `rmdir ${path}`, path, async (node) => {
      if (!isDirectory(node)) return 'ENOTDIR';
      if (path === '') return 'EBUSY';
      return (node.remove === undefined ? 'EPERM' : await node.remove()) ?? DONE;
    });
  }

  /** Renames a monitor group. Only newer kernels support this, and control groups cannot be renamed. */
  rename(from: string, to: string): Promise<void> {
    return this.#at('changes', `rename ${from} ${to}`, from, async () => {
      await this.#kernel?.tasks.settle();
      return this.#kernel?.renameMonitorGroup(namesOf(from), namesOf(to)) ?? DONE;
    });
  }

  list(path: string): Promise<string[]> {
    return this.#at('reads', `list ${path}`, path, async (node) =>
      isDirectory(node) ? { value: [...node.entries().keys()].sort() } : 'ENOTDIR',
    );
  }

  locked<T>(work: () => Promise<T>, refused?: (cause: unknown) => T): Promise<T> {
    return this.#lock.hold(work, refused);
  }

  /** The number of freed RMIDs that are not yet reusable. */
  get rmidsInLimbo(): number {
    return this.#rmids.inLimbo;
  }

  /** Makes all freed RMIDs reusable, as if their cache lines had been evicted. */
  cleanLimbo(): void {
    this.#rmids.cleanAll();
  }

  /** Mounts the emulated resctrl, unless it is already mounted. */
  mount(options: { readonly cdp?: boolean } = {}): void {
    if (this.#kernel !== null) return;
    const cdp = options.cdp ?? false;
    if (cdp && !this.machine.cdpCapable) throw new RangeError('this machine has no CDP');
    const { machine } = this;
    const rmids = this.#rmids;
    const status = this.#status;
    const online = this.#online;
    this.#kernel = new MountedKernel({ ...this.#dependencies, machine, cdp, rmids, status, online });
  }

  /** Removes all groups, and leaves the directory empty. After the next mount, all threads are in the root group. */
  unmount(): void {
    this.#kernel?.removeAll();
    this.#kernel = null;
  }

  /** Emulates `/sys/devices/system/cpu/cpuN/online`. A domain disappears when its last CPU goes offline. */
  switchCpus(cpus: readonly number[], state: 'on' | 'off'): void {
    for (const cpu of cpus) this.#kernel?.switchCpu(cpu, state === 'on');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#mutex.done();
  }

  /** Loads the state that an earlier process saved, before the first operation. */
  async #load(): Promise<void> {
    if (this.#saved !== null || this.#dependencies.memory === NO_MEMORY) return;
    this.#saved = (await this.#dependencies.memory.load()) ?? '';
    if (this.#kernel !== null && this.#saved !== '') deserialize(this.#kernel, this.#saved);
  }

  async #save(): Promise<void> {
    const { memory } = this.#dependencies;
    if (memory === NO_MEMORY) return;
    const text = serialize(this.#kernel);
    if (text === this.#saved) return;
    this.#saved = text;
    await memory.save(text);
  }

  #resolve(path: string): Node | Errno {
    return resolve(this.#kernel === null ? UNMOUNTED : rootDirectory(this.#kernel), namesOf(path));
  }

  /** Runs an operation as `#run` does, but on a file or directory that must exist. */
  #at<T>(
    kind: 'reads' | 'changes',
    operation: string,
    path: string,
    work: (node: Node) => Promise<Done<T> | Errno>,
  ): Promise<T> {
    return this.#run(kind, operation, async () => {
      const node = this.#resolve(path);
      return typeof node === 'string' ? node : work(node);
    });
  }

  #run<T>(kind: 'reads' | 'changes', operation: string, work: () => Promise<Done<T> | Errno>): Promise<T> {
    return this.#mutex.take(async () => {
      await this.#load();
      const done = await work();
      if (kind === 'changes') await this.#save();
      if (typeof done !== 'string') return done.value;
      const status = this.#kernel === null ? 'ok' : this.#status.read().trim();
      throw new ResctrlError(done, operation, status === 'ok' ? null : status);
    });
  }
}

const namesOf = (path: string): string[] => path.split('/').filter((name) => name !== '' && name !== '.');

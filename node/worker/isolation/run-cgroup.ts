/** The cgroup of one run (cgroup-v2.rst). */
import { readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { isOutOfDescriptors } from '../../base/os/open-files.ts';
import { CgroupMemory } from './cgroup-memory.ts';
import { WEIGHT_PER_LEVEL } from './priority/share-levels.ts';
import type { KernelPriority } from './priority/types.ts';
import type { RunLimits } from './types.ts';

const PERIOD_US = 100_000;
const DEFAULT_WEIGHT = 100;
const POLL_MS = 1;
const TIMEOUT_MS = 5000;
const THAW_AGAIN_MS = 100;

export class RunCgroup {
  readonly memory: CgroupMemory;
  readonly #directory: string;
  readonly #clock: Clock;
  #cancelThaw: Cancel | null = null;

  constructor(directory: string, clock: Clock) {
    this.memory = new CgroupMemory(directory);
    this.#directory = directory;
    this.#clock = clock;
  }

  /** Writes the limits to the cgroup. Throws if the kernel rejects a limit. */
  limit(limits: RunLimits, controllers: readonly string[]): void {
    const { memoryBytes, processes, cpus } = limits;
    if (memoryBytes !== null && controllers.includes('memory')) {
      this.#write('memory.max', String(memoryBytes));
      this.memory.limitBytes = memoryBytes;
      // Kill the whole run when it is out of memory. A run can rarely continue after losing a process, and killing all
      // of it lets the report give the cause.
      this.#write('memory.oom.group', '1');
      // There is no such file without swap.
      orNull(() => this.#write('memory.swap.max', '0'));
    }
    if (processes !== null && controllers.includes('pids')) this.#write('pids.max', String(processes));
    if (cpus !== null && controllers.includes('cpu')) {
      this.#write('cpu.max', `${Math.round(cpus * PERIOD_US)} ${PERIOD_US}`);
    }
  }

  /** The path of the file to which a pid is written to join the cgroup. */
  get procsFile(): string {
    return join(this.#directory, 'cgroup.procs');
  }

  /** Moves a process into the cgroup. Throws if the process cannot be moved, for example because it has exited. */
  enter(pid: number): void {
    this.#write('cgroup.procs', String(pid));
  }

  members(): number[] {
    return (
      orNull(() => this.#read('cgroup.procs'))
        ?.match(/\d+/g)
        ?.map(Number) ?? []
    );
  }

  /**
   * Freezes or thaws the cgroup. Returns false if the kernel has no freezer (before Linux 5.2), or the group is gone.
   * A thaw that finds no free descriptor is repeated, because no signal can resume a frozen cgroup.
   */
  setFrozen(isFrozen: boolean): boolean {
    this.#cancelThaw?.();
    try {
      this.#write('cgroup.freeze', isFrozen ? '1' : '0');
      return true;
    } catch (error) {
      if (!isFrozen && isOutOfDescriptors(error))
        this.#cancelThaw = this.#clock.after(THAW_AGAIN_MS, () => this.setFrozen(false));
      return false;
    }
  }

  get freezeFile(): string {
    return join(this.#directory, 'cgroup.freeze');
  }

  /** Sets the CPU weight beside the cgroup's siblings. This needs the cpu controller, and `cpu.idle` Linux 5.15. */
  setPriority({ nice, policy }: KernelPriority): void {
    // The kernel refuses a weight for an idle cgroup, and resets the weight when the cgroup stops being idle.
    orNull(() => this.#write('cpu.idle', policy === 'idle' ? '1' : '0'));
    orNull(() => this.#write('cpu.weight', String(Math.round(DEFAULT_WEIGHT * WEIGHT_PER_LEVEL ** -nice))));
  }

  /** Whether the kernel killed a process of this cgroup for reaching the memory limit. */
  wasOutOfMemory(): boolean {
    const events = orNull(() => this.#read('memory.events')) ?? '';
    // `oom_kill` alone would also count kills caused by the whole machine running out of memory.
    return /^oom [1-9]/m.test(events) && /^oom_kill [1-9]/m.test(events);
  }

  /** The bytes written to disk, including by exited processes. 0 without the `io` controller. */
  readWrittenBytes(): number {
    const text = orNull(() => this.#read('io.stat')) ?? '';
    // Stacked block devices each report the same writes, so take the maximum and not the sum.
    return Math.max(0, ...[...text.matchAll(/ wbytes=(\d+)/g)].map(([, bytes]) => Number(bytes)));
  }

  /**
   * Kills all processes of the cgroup, including those being forked (needs Linux 5.14). Returns false if some remain.
   */
  async kill(): Promise<boolean> {
    if (!this.#isPopulated()) return true;
    orNull(() => this.#write('cgroup.kill', '1'));
    const deadline = this.#clock.monotonicMs() + TIMEOUT_MS;
    while (this.#isPopulated()) {
      if (this.#clock.monotonicMs() > deadline) return false;
      await pause(this.#clock, POLL_MS);
    }
    return true;
  }

  /** Removes the cgroup. Returns false if that fails. */
  async remove(): Promise<boolean> {
    const deadline = this.#clock.monotonicMs() + TIMEOUT_MS;
    while (this.#clock.monotonicMs() < deadline) {
      const code = this.#remove();
      if (code === null || code === 'ENOENT') return true;
      if (code !== 'EBUSY') return false;
      // Zombies belong to the cgroup until they are reaped.
      await pause(this.#clock, POLL_MS);
    }
    return false;
  }

  #remove(): string | null {
    try {
      rmdirSync(this.#directory);
      return null;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code ?? '';
    }
  }

  #isPopulated(): boolean {
    return /^populated 1$/m.test(orNull(() => this.#read('cgroup.events')) ?? '');
  }

  #read(file: string): string {
    return readFileSync(join(this.#directory, file), 'latin1');
  }

  #write(file: string, value: string): void {
    writeFileSync(join(this.#directory, file), value);
  }
}

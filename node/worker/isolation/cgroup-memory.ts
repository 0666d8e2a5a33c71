/** The memory and swap of one cgroup, and the time that it waits for them (cgroup-v2.rst, psi.rst). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { readProcFile } from '../../base/os/procfs.ts';

/** Neither figure has the page cache, which the kernel can drop. */
export interface GroupMemory {
  readonly residentBytes: number;
  /** What is only in swap. */
  readonly swappedBytes: number;
  /** Page tables, stacks and the like, which stay in memory. */
  readonly kernelBytes: number;
}

const numberAfter = (text: string, label: string): number =>
  Number(new RegExp(`^${label}(\\d+)`, 'm').exec(text)?.[1] ?? 0);

export class CgroupMemory {
  readonly directory: string;
  /** Null if the cgroup has no limit. It may then swap at any time, unless that has been forbidden. */
  limitBytes: number | null = null;
  #swap: 'unrestricted' | 'forbidden' | 'on-request' = 'unrestricted';

  constructor(directory: string) {
    this.directory = directory;
  }

  /** Returns zeros if the cgroup is gone. */
  read(): GroupMemory {
    const stat = this.#read('memory.stat');
    const sumOf = (...names: string[]): number =>
      names.reduce((sum, name) => sum + numberAfter(stat, `${name} `), 0);
    return {
      residentBytes: sumOf('active_anon', 'inactive_anon', 'unevictable'),
      swappedBytes: Math.max(0, this.#swapBytes() - sumOf('swapcached')),
      kernelBytes: sumOf('kernel'),
    };
  }

  /** The memory that counts for the limit. A page that moves between the two files' reads must not count twice. */
  usedBytes(): number {
    const used = (): number => {
      const { residentBytes, swappedBytes } = this.read();
      return residentBytes + swappedBytes;
    };
    const bytes = used();
    return bytes > (this.limitBytes ?? bytes) ? Math.min(bytes, used()) : bytes;
  }

  /** How long any of its threads has waited for the disk or for memory. 0 on a kernel without pressure statistics. */
  stalledMs(): number {
    const totalOf = (file: string): number => numberAfter(this.#read(file), 'some .*total=') / 1000;
    return Math.max(totalOf('io.pressure'), totalOf('memory.pressure'));
  }

  /** Lets all of its memory go to swap. */
  openSwap(): void {
    if (this.#swap === 'forbidden') this.#swap = 'on-request';
    this.#limitSwap(this.limitBytes ?? 'max');
  }

  /**
   * Lets it keep the swap that it has. If many instances wake at once, the kernel can then put their pages back, and
   * need not kill one. `memory.max` alone no longer enforces the limit.
   */
  closeSwap(): void {
    if (this.#swap !== 'forbidden') this.#limitSwap(this.#swapBytes());
  }

  /** Lets no further page go to swap until `openSwap`. The pages that are there stay. */
  forbidSwap(): void {
    if (this.#swap === 'forbidden') return;
    this.#swap = 'forbidden';
    this.#limitSwap(0);
  }

  #limitSwap(bytes: number | 'max'): void {
    if (this.limitBytes !== null || this.#swap !== 'unrestricted')
      orNull(() => writeFileSync(join(this.directory, 'memory.swap.max'), String(bytes), { flag: 'r+' }));
  }

  #swapBytes(): number {
    return Number(this.#read('memory.swap.current'));
  }

  #read(file: string): string {
    return readProcFile(join(this.directory, file));
  }
}

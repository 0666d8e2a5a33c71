/** A small tmpfs for tests of a full disk. Mounting it needs root. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export class SmallDisk implements Disposable {
  readonly path: string;

  /** @param files the maximum number of inodes, or null for the default, which tests never reach */
  constructor(bytes: number, files: number | null = null) {
    this.path = mkdtempSync(join(tmpdir(), 'fsched-disk-'));
    mount(this.path, `size=${bytes},mode=0755${files === null ? '' : `,nr_inodes=${files}`}`);
  }

  /** Uses up all bytes, and all inodes if they are limited. */
  fill(): void {
    for (let size = 1024 ** 2; size > 0; size >>= 1) {
      while (succeeds(() => appendFileSync(join(this.path, 'filler'), Buffer.alloc(size, 1))));
    }
    for (let number = 0; number < MAX_FILES; number += 1)
      if (!succeeds(() => writeFileSync(join(this.path, `filler-${number}`), ''))) return;
  }

  [Symbol.dispose](): void {
    // The unmount is lazy, so that a process that still uses the disk cannot keep it mounted.
    spawnSync('umount', ['-l', this.path]);
    rmdirSync(this.path);
  }
}

/** Bounds the filler files when inodes are not limited. */
const MAX_FILES = 100;

function succeeds(work: () => void): boolean {
  try {
    work();
    return true;
  } catch {
    return false;
  }
}

function mount(path: string, options: string): void {
  const { status, stderr } = spawnSync('mount', ['-t', 'tmpfs', '-o', options, 'fsched-test', path], {
    encoding: 'utf8',
  });
  if (status === 0) return;
  rmdirSync(path);
  throw new Error(`no small disk could be mounted: ${stderr}`);
}

/** The reason to skip tests that need a small disk, or false if one can be mounted. */
export const NO_SMALL_DISK: string | false = (() => {
  try {
    new SmallDisk(1024 ** 2)[Symbol.dispose]();
    return false;
  } catch {
    return 'only root, where it may mount, can make a small disk';
  }
})();

/**
 * Simulates a power cut with a file system in an image file. Unsynced writes are in the page cache and not yet in the
 * image. A copy of the image, taken after the writer is killed, is therefore what a rebooted machine would find: the
 * journal is replayed, and unsynced data is lost or torn. Mounting needs root.
 */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** The ext4 commit interval in seconds. By default, unsynced data would be written after five seconds. */
const COMMIT_INTERVAL_S = 300;

export class PoweredDisk implements AsyncDisposable {
  readonly #directory: string;
  readonly path: string;
  #images = 0;

  private constructor(directory: string) {
    this.#directory = directory;
    this.path = join(directory, 'disk');
  }

  static async create(mebibytes: number): Promise<PoweredDisk> {
    const disk = new PoweredDisk(await mkdtemp(join(tmpdir(), 'fsched-disk-')));
    try {
      await mkdir(disk.path);
      await run('truncate', ['--size', `${mebibytes}M`, disk.#image]);
      await run('mkfs.ext4', ['-q', disk.#image]);
      await disk.#mount();
    } catch (error) {
      await disk[Symbol.asyncDispose]();
      throw error;
    }
    return disk;
  }

  get #image(): string {
    return join(this.#directory, `image-${this.#images}`);
  }

  /** Simulates the power cut. Call this only after every process that writes to the disk has been killed. */
  async cutPower(): Promise<void> {
    const before = this.#image;
    this.#images += 1;
    await run('cp', ['--sparse=always', before, this.#image]);
    // The unmount is lazy, because programs of the killed daemon may still use the file system.
    await run('umount', ['--lazy', this.path]);
    await rm(before);
    await this.#mount();
  }

  async #mount(): Promise<void> {
    await run('mount', ['-o', `loop,commit=${COMMIT_INTERVAL_S}`, this.#image, this.path]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await run('umount', ['--lazy', this.path]).catch(() => undefined);
    await rm(this.#directory, { recursive: true, force: true });
  }
}

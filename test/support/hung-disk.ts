/** Makes the flushes of one daemon hang, through a preloaded library. No file system is affected. */
import { execFileSync, spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const WITHOUT_COMPILER = spawnSync('cc', ['--version']).status !== 0 && 'no C compiler is installed';

export class HungDisk {
  /** The `command` for `TestCluster.add` or `join`. */
  readonly command: readonly string[];
  readonly #flag: string;

  /** @param prefix the start of the paths of its files. The caller removes their directory. */
  constructor(prefix: string) {
    const library = `${prefix}.so`;
    execFileSync('cc', ['-shared', '-fPIC', '-o', library, join(import.meta.dirname, 'hung-disk.c')]);
    this.#flag = `${prefix}.hung`;
    this.command = ['env', `LD_PRELOAD=${library}`, `HUNG_DISK=${this.#flag}`];
  }

  hang(): void {
    writeFileSync(this.#flag, '');
  }

  repair(): void {
    rmSync(this.#flag);
  }
}

/** Shifts the clocks of one daemon process. The machine's clock, gateways and functions are not affected. */
import { existsSync, writeFileSync } from 'node:fs';
import type { DaemonProcess } from './daemon-process.ts';
import { eventually } from './eventually.ts';

export interface ClockSettings {
  /** Added to `Date.now()`. @default 0 */
  readonly aheadMs?: number;
  /** The rate of the monotonic clock. @default 1 */
  readonly speed?: number;
}

export class ShiftedClock {
  readonly #file: string;

  /** @param file where the settings are stored. The caller removes its directory. */
  constructor(file: string) {
    this.#file = file;
    writeFileSync(file, '{}');
  }

  /**
   * The `command` for `TestCluster.add` or `join`.
   * @param modules the URLs of further modules to preload
   */
  command(...modules: readonly string[]): string[] {
    const imports = [import.meta.resolve('./shifted-clock-preload.mjs'), ...modules].map(
      (url) => `--import=${url}`,
    );
    return ['env', `NODE_OPTIONS=${imports.join(' ')}`, `CLOCKS_FILE=${this.#file}`];
  }

  /** Replaces the settings, and waits until the node has applied them. They also apply after each restart. */
  async set(node: Pick<DaemonProcess, 'pid' | 'isUp'>, settings: ClockSettings): Promise<void> {
    writeFileSync(this.#file, JSON.stringify(settings));
    if (!node.isUp) return;
    const pending = `${this.#file}.pending`;
    writeFileSync(pending, '');
    process.kill(node.pid, 'SIGWINCH');
    await eventually('the shifted clock', () => !existsSync(pending));
  }
}

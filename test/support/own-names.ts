/**
 * Gives a test's programs private host names by mounting a file over /etc/hosts in a new namespace. This needs root.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const MOUNT = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"'] as const;

export class OwnNames implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'fsched-names-'));
  readonly #file = join(this.#folder, 'hosts');

  constructor() {
    this.set({});
  }

  /** Replaces the names for all later lookups. */
  set(names: Readonly<Record<string, readonly string[]>>): void {
    const lines = Object.entries(names).flatMap(([name, hosts]) => hosts.map((host) => `${host} ${name}\n`));
    // The file is rewritten in place, because the bind mount refers to its inode.
    writeFileSync(this.#file, `127.0.0.1 localhost\n${lines.join('')}`);
  }

  /** A command prefix that execs a program with these names. */
  get command(): readonly string[] {
    return [...MOUNT, this.#file];
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true });
  }
}

/** The reason to skip tests that need private host names, or false if they are available. */
export const NO_OWN_NAMES: string | false = (() => {
  using names = new OwnNames();
  const [program = '', ...rest] = names.command;
  return spawnSync(program, [...rest, 'true']).status === 0
    ? false
    : 'only root can give programs names of their own';
})();

/** Damages the Python installation as one daemon sees it, and kills that daemon's Python instances. */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { orNull } from '../../../../node/base/lib/or-null.ts';
import type { DaemonProcess } from '../../../support/daemon-process.ts';

const PRINT_LIBRARY = 'import sysconfig; print(sysconfig.get_path("stdlib"))';

/**
 * A private copy of one package of the standard library. It must be mounted before the daemon starts, because the
 * launcher caches the mounts of its sandboxes. The machine's own files are only read.
 */
export class PackageCopy implements Disposable {
  readonly #original: string;
  readonly #copy: string;

  constructor(name: string) {
    this.#original = join(execFileSync('python3', ['-c', PRINT_LIBRARY], { encoding: 'utf8' }).trim(), name);
    this.#copy = mkdtempSync(join(tmpdir(), 'fsched-library-'));
    chmodSync(this.#copy, 0o755);
    this.repair();
  }

  /** A prefix that execs a program in a new mount namespace, where the copy replaces the package. */
  get command(): readonly string[] {
    const script = 'mount --bind "$1" "$2" && shift 2 && exec "$@"';
    return ['unshare', '--mount', 'sh', '-c', script, 'sh', this.#copy, this.#original];
  }

  /** Deletes the files of the copy. */
  damage(): void {
    for (const name of readdirSync(this.#copy)) rmSync(join(this.#copy, name), { recursive: true });
  }

  repair(): void {
    cpSync(this.#original, this.#copy, { recursive: true, dereference: true, preserveTimestamps: true });
  }

  [Symbol.dispose](): void {
    rmSync(this.#copy, { recursive: true, force: true });
  }
}

function descendantsOf(pid: number): number[] {
  const threads = orNull(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  const lists = threads.map((thread) =>
    orNull(() => readFileSync(`/proc/${pid}/task/${thread}/children`, 'latin1')),
  );
  const children = (lists.join(' ').match(/\d+/g) ?? []).map(Number);
  return children.flatMap((child) => [child, ...descendantsOf(child)]);
}

/** Kills the Python processes that the daemon has started, and returns their number. */
export function killPythonInstances(node: DaemonProcess): number {
  const isPython = (pid: number): boolean =>
    basename(orNull(() => readlinkSync(`/proc/${pid}/exe`)) ?? '').startsWith('python');
  const pids = descendantsOf(node.pid).filter(isPython);
  for (const pid of pids) orNull(() => process.kill(pid, 'SIGKILL'));
  return pids.length;
}

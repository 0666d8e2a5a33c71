/** A simulated machine: its processes, its emulated kernel, and system calls that the daemon never makes. */

import { systemClock } from '../../../node/base/os/adapters.ts';
import {
  EmulatedResctrl,
  type EmulatorDependencies,
  type EmulatorOptions,
} from '../../../node/llc/emulator/emulator.ts';
import type { ProcessTable, ThreadInfo } from '../../../node/llc/emulator/processes.ts';
import { type Errno, inGroup, nullIf, ResctrlError, type ResctrlFs } from '../../../node/llc/resctrl/port.ts';

export function emulate(
  options: EmulatorOptions,
  dependencies: Partial<EmulatorDependencies> = {},
): EmulatedResctrl {
  return new EmulatedResctrl(options, {
    processes: new SimulatedProcesses(),
    clock: systemClock,
    ...dependencies,
  });
}

/** A process table without real processes. */
export class SimulatedProcesses implements ProcessTable {
  readonly #threads = new Map<number, ThreadInfo>();
  #nextTid = 1000;
  #writer = 1;

  constructor() {
    this.#threads.set(1, { tid: 1, pid: 1, lineage: [] });
  }

  /** Adds a process forked by `creator`, and returns its pid. */
  fork(creator = 1, tid = this.#newTid()): number {
    this.#threads.set(tid, { tid, pid: tid, lineage: this.#lineageFrom(creator) });
    return tid;
  }

  /** Adds a thread to the process of `creator`, and returns its id. */
  clone(creator: number, tid = this.#newTid()): number {
    const lineage = this.#lineageFrom(creator);
    this.#threads.set(tid, { tid, pid: this.#threads.get(creator)?.pid ?? tid, lineage });
    return tid;
  }

  /** Ends one thread. Ending the main thread ends the whole process. */
  exit(tid: number): void {
    for (const thread of [...this.#threads.values()]) {
      if (thread.tid === tid || thread.pid === tid) this.#threads.delete(thread.tid);
    }
  }

  /** Sets the thread that the emulator treats as the writer. Initially that is thread 1. */
  actAs(tid: number): void {
    this.#writer = tid;
  }

  writer(): number {
    return this.#writer;
  }

  async threads(): Promise<readonly ThreadInfo[]> {
    return [...this.#threads.values()];
  }

  #lineageFrom(creator: number): number[] {
    const thread = this.#threads.get(creator);
    if (thread === undefined) throw new RangeError(`no thread ${creator} lives`);
    return [creator, ...thread.lineage];
  }

  #newTid(): number {
    while (this.#threads.has(this.#nextTid)) this.#nextTid++;
    return this.#nextTid++;
  }
}

/**
 * Returns the thread's control group and monitor group, as `/proc/TID/cpu_resctrl_groups` would, or null if it is in
 * no group.
 */
export async function groupsOf(
  fs: ResctrlFs,
  tid: number,
): Promise<{ control: string; monitor: string } | null> {
  const control = await groupWith(fs, tid, '', ['', ...(await fs.list(''))]);
  if (control === null) return null;
  const monitors = inGroup(control, 'mon_groups');
  const monitor = await groupWith(
    fs,
    tid,
    `${monitors}/`,
    (await nullIf(['ENOENT'], fs.list(monitors))) ?? [],
  );
  return { control: control || '/', monitor: monitor ?? '' };
}

async function groupWith(
  fs: ResctrlFs,
  tid: number,
  parent: string,
  names: readonly string[],
): Promise<string | null> {
  for (const name of names) {
    const tasks = await nullIf(['ENOENT', 'ENOTDIR'], fs.read(inGroup(parent + name, 'tasks')));
    if (tasks?.split('\n').includes(String(tid))) return name;
  }
  return null;
}

/** Simulates unlink(2), which resctrl never permits. */
export const unlink = (fs: ResctrlFs, path: string): Promise<void> =>
  refuse(fs, `unlink ${path}`, path, { directory: 'EISDIR', file: 'EPERM' });

/** Simulates open(2) with O_CREAT and O_EXCL, which always fails because resctrl permits no new files. */
export const create = (fs: ResctrlFs, path: string): Promise<void> =>
  refuse(fs, `create ${path}`, path, { directory: 'EEXIST', file: 'EEXIST', ENOENT: 'EACCES' });

async function refuse(
  fs: ResctrlFs,
  operation: string,
  path: string,
  answers: { readonly directory: Errno; readonly file: Errno; readonly ENOENT?: Errno },
): Promise<never> {
  const found = await fs.list(path).then(
    () => answers.directory,
    (error: unknown) => {
      if (!(error instanceof ResctrlError)) throw error;
      if (error.code === 'ENOTDIR') return answers.file;
      return error.code === 'ENOENT' ? (answers.ENOENT ?? 'ENOENT') : error.code;
    },
  );
  throw new ResctrlError(found, operation, null);
}

/** The standard streams of one program: the daemon's ends, and the descriptors that the program inherits. */

import { closeSync, constants, fchownSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { orNull } from '../../../base/lib/or-null.ts';
import { openUnnamed } from '../../../base/os/open-files.ts';
import { CALLS_DESCRIPTOR, RESPONSES_DESCRIPTOR } from '../../../code/runtimes/protocol.ts';
import { FILTER_DESCRIPTOR } from '../../isolation/seccomp/filter.ts';
import type { Owner } from '../../isolation/work-directory.ts';
import type { ResidentHooks } from '../../process/launch.ts';
import type { OpenPipe, PipePool } from './pipe-pool.ts';

/** The daemon's end of a pipe. */
export type OutputPipe = Pick<OpenPipe, 'reader' | 'readFd'>;

type Stdio = ('ignore' | 'pipe' | number)[];

export interface ProgramStreams {
  /** The `stdio` option of `spawn`. An entry is `'pipe'` if no real pipe could be created. */
  readonly stdio: Readonly<Stdio>;
  /** The pipe for standard output, or null if Node creates the stream. */
  readonly stdout: OutputPipe | null;
  readonly stderr: OutputPipe | null;
  /** Closes our copies of the program's descriptors. Call it after `spawn`, or the output streams never end. */
  handOver(): void;
  /** Closes all descriptors, including the daemon's ends, after a failed start. */
  discard(): void;
}

/**
 * Opens the standard streams of a program. Standard input is an unlinked file that holds `input`, or /dev/null. Throws
 * when descriptors or disk space run out.
 */
export async function openStreams(
  pool: PipePool,
  options: {
    readonly inputPath: string;
    readonly input: string | null;
    /** The user who must be able to reopen the streams by name, as in /dev/stdout. */
    readonly owner: Owner;
    /**
     * Whether descriptor 3 is the pipe of the start latch, a shell that delays the program until the daemon releases
     * it.
     */
    readonly latched: boolean;
    /**
     * The descriptor of the seccomp filter. It is passed as FILTER_DESCRIPTOR and closed with the other descriptors.
     * Null if there is no seccomp filter.
     */
    readonly filterFd: number | null;
    /** For a resident process, this callback takes over the daemon's ends of the pipes. */
    readonly connect?: ResidentHooks['connect'] | undefined;
  },
): Promise<ProgramStreams> {
  const descriptors: number[] = [];
  const pipes: (OpenPipe | null)[] = [];
  const handOver = () => {
    for (const fd of descriptors.splice(0)) closeSync(fd);
  };
  const discard = () => {
    handOver();
    for (const pipe of pipes) pipe?.reader.destroy();
  };
  const keep = (fd: number) => {
    descriptors.push(fd);
    return fd;
  };
  const { filterFd, connect } = options;
  if (filterFd !== null) keep(filterFd);
  try {
    for (let stream = 1; stream <= (connect ? 4 : 2); stream++) {
      const pipe = await pool.take();
      pipes.push(pipe);
      if (pipe !== null) keep(pipe.writeFd);
    }
    const nullFd = keep(openSync('/dev/null', constants.O_RDWR));
    const { owner, latched } = options;
    const inputFd = options.input === null ? nullFd : keep(openUnnamed(options.inputPath, options.input));
    if (owner !== null) {
      // Change the owner only of what was created for this program. /dev/null is shared.
      for (const fd of descriptors)
        if (fd !== nullFd && fd !== filterFd) fchownSync(fd, owner.uid, owner.gid);
    }
    // List the inheritable descriptors for each program, and as late as possible, because the Raft log store keeps
    // opening files without O_CLOEXEC.
    const masked = maskDescriptors(findInheritableDescriptors(), nullFd);
    const others = Array.from({ length: Math.max(masked.length, FILTER_DESCRIPTOR - 2) }, (_, index) =>
      latched && index === 0 ? 'pipe' : (masked[index] ?? 'ignore'),
    );
    if (filterFd !== null) others[FILTER_DESCRIPTOR - 3] = filterFd;
    const stdout = pipes[0] ?? null;
    const stderr = pipes[1] ?? null;
    const stdio: Stdio = [inputFd, stdout?.writeFd ?? 'pipe', stderr?.writeFd ?? 'pipe', ...others];
    if (connect === undefined) return { stdio, stdout, stderr, handOver, discard };
    keep(connectResident(pipes, stdio, connect));
    return { stdio, stdout: null, stderr: null, handOver, discard };
  } catch (error) {
    discard();
    throw error;
  }
}

/** Adds the resident pipes to `stdio`. Returns a descriptor that the caller closes after the start. */
function connectResident(
  pipes: readonly (OpenPipe | null)[],
  stdio: Stdio,
  connect: ResidentHooks['connect'],
): number {
  const [stdout, stderr, calls, responses] = pipes;
  if (!stdout || !stderr || !calls || !responses)
    throw new Error('its pipes could not be created; install mkfifo and check the free disk space');
  const pathOf = ({ readFd }: OpenPipe): string => `/proc/self/fd/${readFd}`;
  const blocking = openSync(pathOf(calls), constants.O_RDONLY);
  stdio[CALLS_DESCRIPTOR] = blocking;
  stdio[RESPONSES_DESCRIPTOR] = responses.writeFd;
  connect([calls, responses, stdout, stderr].map(pathOf));
  for (const pipe of pipes) pipe?.reader.destroy();
  return blocking;
}

/** O_CLOEXEC in the octal flags of /proc/PID/fdinfo (proc_pid_fdinfo(5)). Node sets it on everything that it opens. */
const CLOSE_ON_EXEC = 0o2000000;

/**
 * Returns the descriptors above 2 that would leak into a program, in ascending order. They were either inherited by
 * this process (a lock, or a pipe that its parent waits on) or opened by native code. LevelDB, for example, opens a
 * new one for each 4 MiB of the Raft log.
 */
function findInheritableDescriptors(): number[] {
  const open = orNull(() => readdirSync('/proc/self/fd')) ?? [];
  return open
    .map(Number)
    .filter((fd) => fd > 2 && isInheritable(fd))
    .sort((a, b) => a - b);
}

/**
 * Whether a descriptor lacks O_CLOEXEC. Returns false for a closed descriptor, such as the one that listed
 * /proc/self/fd.
 */
function isInheritable(fd: number): boolean {
  const info = orNull(() => readFileSync(`/proc/self/fdinfo/${fd}`, 'latin1')) ?? '';
  const flags = /^flags:\s*([0-7]+)/m.exec(info)?.[1];
  return flags !== undefined && (Number.parseInt(flags, 8) & CLOSE_ON_EXEC) === 0;
}

/**
 * Returns the `stdio` entries from descriptor 3 on. Node cannot close descriptors in the child, so each of
 * `descriptors` is replaced with `nullFd`.
 */
function maskDescriptors(descriptors: readonly number[], nullFd: number): ('ignore' | number)[] {
  const last = descriptors.at(-1) ?? 2;
  return Array.from({ length: last - 2 }, (_, index) =>
    descriptors.includes(index + 3) ? nullFd : 'ignore',
  );
}

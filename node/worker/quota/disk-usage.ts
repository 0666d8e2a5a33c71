/**
 * Measures the disk use of programs with `find` (findutils). It is a separate process, so the event loop only adds up
 * numbers. It walks by descriptor and follows no links, so it is safe at any depth, even while the program changes the
 * tree.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { Mutex } from '../../base/lib/mutex.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { asOwner } from '../../base/os/as-owner.ts';
import { USUAL_PATH } from '../../base/os/search-path.ts';
import { startProcess } from '../../base/os/start-process.ts';

export interface DiskUsage {
  /** Allocated blocks, in bytes. The holes of a sparse file do not count, and a file with hard links counts once. */
  readonly bytes: number;
  /** Directory entries of any type. Each hard link counts separately. */
  readonly files: number;
}

export interface Count extends DiskUsage {
  /** False if the scan was cut short, so that the real usage may be higher. */
  readonly isComplete: boolean;
}

/** Limits on one disk usage scan, because a program can make a scan arbitrarily slow. */
export interface Bounds {
  /** The maximum number of entries, or null for no limit. */
  readonly files: number | null;
  readonly ms: number;
}

/** A uid, and the name of the run that its files are charged to. */
export interface RunOwner {
  readonly uid: number;
  readonly name: string;
}

const BLOCK_BYTES = 512;
const TRIAL_MS = 60_000;
/** The timeout of a search by owner, in case its process is stopped. A large /tmp takes minutes. */
export const OWNERS_LIMIT_MS = 3_600_000;
/**
 * Allows one spawn per turn of the event loop, because `spawn` blocks until the child's exec, which is slow on a busy
 * machine.
 */
const spawning = new Mutex();

/** Whether `find` supports the options that are needed. The BusyBox version does not. */
export async function canMeasure(): Promise<boolean> {
  let lines = 0;
  const args = ['/', '-maxdepth', '0', '-printf', '%b %i %D %U\\n'];
  return (await scan('/', ['find', ...args], () => ++lines <= 1, TRIAL_MS)) === 'whole' && lines === 1;
}

/** Where `asOwner` has no effect, a daemon without root can still restore the permissions of directories. */
const REOPEN = '-type d ! ( -readable -executable ) -execdir chmod u+rwx {} ; ,'.split(' ');

interface MeasureOptions {
  /** Whether the mode of a directory may be changed if it cannot be read otherwise. */
  readonly mayReopen?: boolean;
  /** Gets the ctime of each entry. */
  readonly onChangeTime?: (seconds: number) => void;
}

/** Measures the directory `name` in `root`. Null if `find` could not be run. */
export async function measureTree(
  root: string,
  name: string,
  bounds: Bounds,
  { mayReopen = process.geteuid?.() !== 0, onChangeTime }: MeasureOptions = {},
): Promise<Count | null> {
  const sum = new Sum();
  const single = ['(', '-type', 'd', '-o', '-links', '1', ')'];
  const size = onChangeTime ? '%b %C@' : '%b ';
  const print = [...single, '-printf', `${size}\\n`, '-o', '-printf', `${size} %i\\n`];
  const plain = ['find', `./${name}`, '-xdev', ...(mayReopen ? REOPEN : []), ...print] as const;
  const add = (line: string): boolean => {
    const [blocks, changed, inode] = line.split(' ');
    sum.add(Number(blocks), inode);
    onChangeTime?.(Number(changed));
    return isWithin(sum.files, bounds);
  };
  const words = await asOwner(plain);
  const ending = await scan(root, words, add, bounds.ms);
  // If the machine has run out of user namespaces, the directory must not count as empty.
  const isUnread = words !== plain && ending !== 'cut' && sum.files === 0;
  return sum.end(isUnread ? await scan(root, plain, add, bounds.ms) : ending);
}

/**
 * Measures the deleted files that processes still have open or mapped, on the file systems in `devices`. Only root can
 * see files that are mapped but not open. Descriptors in transit through a socket are invisible to everyone.
 */
export async function measureUnlinked(
  pids: readonly number[],
  devices: ReadonlySet<number>,
  bounds: Bounds,
): Promise<Count | null> {
  const sum = new Sum();
  if (pids.length === 0) return sum.end('whole');
  const places = pids.flatMap((pid) => [`/proc/${pid}/fd`, `/proc/${pid}/map_files`]);
  const what = ['-maxdepth', '1', '-type', 'f', '-links', '0', '-printf', '%b %i %D\\n'];
  // One file may be open or mapped any number of times.
  let lines = 0;
  return sum.end(
    await scan(
      '/',
      ['find', '-L', ...places, ...what],
      (line) => {
        const [blocks, inode = '', device] = line.split(' ');
        if (devices.has(Number(device)) && !sum.knows(`${device} ${inode}`))
          sum.add(Number(blocks), `${device} ${inode}`);
        return isWithin(++lines, bounds);
      },
      bounds.ms,
    ),
  );
}

/** Measures the files of each user in a world-writable directory. Null if `find` could not be run. */
export async function measureShared(
  place: string,
  owners: readonly RunOwner[],
  bounds: Bounds,
): Promise<ReadonlyMap<string, Count> | null> {
  const sums = new Map(owners.map(({ uid }) => [String(uid), new Sum()]));
  const theirs = owners.flatMap(({ uid }, index) => [...(index === 0 ? [] : ['-o']), '-uid', String(uid)]);
  const args = [place, '-xdev', '(', ...theirs, ')', '-printf', '%U %b %i\\n'];
  const ending = await scan(
    '/',
    ['find', ...args],
    (line) => {
      const [uid = '', blocks, inode] = line.split(' ');
      const sum = sums.get(uid);
      sum?.add(Number(blocks), inode);
      return isWithin(sum?.files ?? 0, bounds);
    },
    bounds.ms,
  );
  if (ending === 'failed') return null;
  return new Map(
    owners.map(({ uid, name }) => {
      const { bytes = 0, files = 0 } = sums.get(String(uid)) ?? {};
      return [name, { bytes, files, isComplete: ending === 'whole' }] as const;
    }),
  );
}

/**
 * Finds in one scan which of the users own anything in these directories. The directories must exist and must not
 * belong to those users. Null if the scan failed.
 */
export async function findOwners(
  places: readonly string[],
  uids: readonly number[],
  signal?: AbortSignal,
): Promise<ReadonlySet<number> | null> {
  const [first] = places;
  if (first === undefined || uids.length === 0) return new Set();
  const owners = new Set<number>();
  const theirs = uids.flatMap((uid) => ['-o', '-uid', String(uid)]);
  // Also print the first directory itself, so that empty output reveals a `find` without `-printf`.
  const args = [...places, '-xdev', '(', '-path', first, ...theirs, ')', '-printf', '%U\\n'];
  const note = (line: string): boolean => {
    owners.add(Number(line));
    return true;
  };
  // Use normal priority. With many short runs these scans run back to back, and at a higher priority they would delay
  // the node's heartbeats. Only the reuse of uids waits for them.
  const ending = await scan(
    '/',
    ['find', ...args],
    note,
    OWNERS_LIMIT_MS,
    constants.priority.PRIORITY_NORMAL,
    signal,
  );
  return ending === 'whole' && owners.size > 0 ? owners : null;
}

const isWithin = (files: number, bounds: Bounds): boolean => bounds.files === null || files <= bounds.files;

class Sum {
  bytes = 0;
  files = 0;
  readonly #seen = new Set<string>();

  /**
   * Adds one directory entry to the total.
   * @param inode given if the file may appear again under another name, so that its blocks count once
   */
  add(blocks: number, inode: string | undefined): void {
    if (!Number.isSafeInteger(blocks)) return;
    this.files += 1;
    if (inode !== undefined && this.knows(inode)) return;
    if (inode !== undefined) this.#seen.add(inode);
    this.bytes += blocks * BLOCK_BYTES;
  }

  knows(inode: string): boolean {
    return this.#seen.has(inode);
  }

  end(ending: Ending): Count | null {
    if (ending === 'failed') return null;
    return { bytes: this.bytes, files: this.files, isComplete: ending === 'whole' };
  }
}

/** `cut` means that `find` was killed and its output is incomplete. `failed` means that it could not be run. */
type Ending = 'whole' | 'cut' | 'failed';

/**
 * Runs `find`. Files that vanish during the walk are not an error.
 * @param onLine returns false to stop the walk
 */
async function scan(
  cwd: string,
  [program, ...args]: readonly [string, ...string[]],
  onLine: (line: string) => boolean,
  limitMs: number,
  priority: number = constants.priority.PRIORITY_HIGHEST,
  abort?: AbortSignal,
): Promise<Ending> {
  await spawning.take(() => setImmediate());
  const started = await startProcess(() =>
    spawn(program, args, {
      cwd,
      env: { PATH: USUAL_PATH, LC_ALL: 'C' },
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: limitMs,
      signal: abort,
      killSignal: 'SIGKILL',
    }),
  );
  if (!started.ok) return 'failed';
  const child = started.value;
  const closed = once(child, 'close');
  // By default `find` gets a higher CPU priority than the programs that it measures, which may have hundreds of
  // processes. Raising the priority needs root.
  orNull(() => setPriority(child.pid, priority));
  let rest = '';
  let isEnough = false;
  // File names are never printed, so a program cannot split or lengthen a line.
  child.stdout.setEncoding('latin1').on('data', (chunk: string) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    if (lines.every(onLine)) return;
    isEnough = true;
    child.kill('SIGKILL');
    child.stdout.destroy();
  });
  try {
    const [, signal] = await closed;
    return signal === null && !isEnough ? 'whole' : 'cut';
  } catch {
    return 'failed';
  }
}

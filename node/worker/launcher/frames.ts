/**
 * The protocol between the daemon and its launcher (`launcher.c` is the other end). A frame consists of its length, a
 * program id, a letter for its kind, and a body. Integers are little-endian.
 */

import type { ProgramUsage } from '../../../protocols/schema/run.ts';

/**
 * A sandbox's mounts and namespaces as options in bubblewrap's syntax, with a few more (mounts.c).
 * `shared` is applied before `own`.
 */
export interface View {
  /** Options common to many programs. Pass the same array each time, so that the options are encoded only once. */
  readonly shared: readonly string[];
  readonly own: readonly string[];
}

/** A path relative to the run directory, and a file's content or a link's target. Null content creates a directory. */
export type DirectoryEntry = readonly [
  name: string,
  content: string | null,
  kind?: 'file' | 'program' | 'link',
];

/** Describes a program to start. The program inherits no environment variables or descriptors. */
export interface ProgramSpec {
  /** The argument vector. The first element is the absolute path of the program. */
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The run directory. If `file` is set, the launcher creates this directory when it is missing. */
  readonly directory: string;
  /** The working directory. @default the run directory */
  readonly cwd?: string;
  /**
   * A file to copy into the run directory, or null if the directory is already prepared. The program's user becomes
   * the owner of the copy and of the directory.
   */
  readonly file: { readonly source: string; readonly name: string } | null;
  /** Files and directories to create, in order, before `file` is copied. Ignored if `file` is null. */
  readonly entries?: readonly DirectoryEntry[];
  /** Whether to delete the run directory once all processes of the program are dead. */
  readonly isRemoved: boolean;
  /** The content of the program's standard input, or null for no input. */
  readonly input: string | null;
  /** How many bytes of each output stream are captured. */
  readonly outputLimitBytes: number;
  /** The user to run as, or null for the daemon's user. */
  readonly user: { readonly uid: number; readonly gid: number } | null;
  /** The CPU affinity. Empty means all CPUs. */
  readonly cpus: readonly number[];
  /** Resource limits, named as in prlimit(1): core, fsize, nice, nofile, nproc, rtprio. */
  readonly limits: ReadonlyMap<string, number>;
  /** The path of the `cgroup.procs` file to join. */
  readonly groupFile: string | null;
  /** The sandbox, or null to run without namespaces. */
  readonly view: View | null;
  /** The seccomp(2) filter, or null for none. */
  readonly filter: Uint8Array | null;
  /**
   * If set, the TCP ports that the program binds are private although it is on the node's network. This port is
   * private even before it is bound.
   */
  readonly privatePort?: number;
  /** With `privatePort`: the program cannot evade that, and has its own abstract Unix sockets. */
  readonly isConfined?: boolean;
  /** A private port to listen on, and the Unix socket at which the daemon must fetch the listener after the start. */
  readonly api?: { readonly port: number; readonly path: string };
  /** If set, the program is a web server's bridge, and its dialer listens at this path. */
  readonly dialerPath?: string;
  /** Whether the launcher delays the program's exec until the daemon sends a `go` frame. */
  readonly isHeld: boolean;
  /**
   * Whether the program warms up and then stops until its request arrives on descriptor 4. The execution time is
   * measured from when the program resumes.
   */
  readonly isWarm: boolean;
  /**
   * A file to create for a profiler's counts, passed as descriptor 4. Only the daemon's user can open the file by
   * name.
   */
  readonly countsFile: string | null;
  /**
   * If set, the program is resident: it stays alive to serve calls. The callback receives the paths of the pipes for
   * calls, responses, standard output and standard error. The paths are valid only during the callback, which must not
   * throw.
   */
  readonly onPipes?: (paths: readonly string[]) => void;
}

/** The step at which a program failed to start. */
export type Step = (typeof STEPS)[keyof typeof STEPS];

export interface StartFailure {
  readonly step: Step;
  /** The error number, as in errno(3). */
  readonly errno: number;
  /** The path that the failed system call was given, if any. */
  readonly path?: string;
}

/** How a program ended. Its time is measured by CLOCK_MONOTONIC, from just before the exec until the exit. */
export interface ProgramExit {
  /** Whether all processes that the program started are dead. */
  readonly isContained: boolean;
  /** Whether the run directory was deleted. The launcher does not delete a directory with more than a few files. */
  readonly isRemoved: boolean;
  /** Whether the stream exceeded the output limit. */
  readonly isTruncated: { readonly stdout: boolean; readonly stderr: boolean };
  /** The exit status, from 0 to 255. If a signal ended the program, this is 128 plus the signal number. */
  readonly exitStatus: number;
  /** The number of the signal that ended the program, or 0. */
  readonly signal: number;
  readonly executionTimeNs: number;
  readonly usage: ProgramUsage;
}

export type LauncherMessage =
  | { readonly kind: 'version'; readonly version: number }
  /** The mount template (`mount-template.c`) could not be built, so each sandbox is built from scratch. */
  | { readonly kind: 'unstaged'; readonly errno: number }
  /** The process is fully set up, and only the exec remains. */
  | { readonly kind: 'ready'; readonly id: number; readonly pid: number }
  /**
   * The pipes of a resident program (a program that stays alive to serve calls), as descriptor numbers in the
   * launcher. `pid` is the launcher's process id.
   */
  | {
      readonly kind: 'pipes';
      readonly id: number;
      readonly pid: number;
      readonly descriptors: readonly number[];
    }
  | { readonly kind: 'begun'; readonly id: number }
  /** A pre-started (warm) program has finished its warm-up, and has suspended itself until its request arrives. */
  | { readonly kind: 'warm'; readonly id: number }
  | { readonly kind: 'refused'; readonly id: number; readonly failure: StartFailure }
  | { readonly kind: 'stdout' | 'stderr'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'ended'; readonly id: number; readonly ending: ProgramExit };

/** The protocol version. It must equal VERSION in `launcher.c`. */
export const VERSION = 16;

const STEPS = {
  f: 'fork',
  g: 'group',
  n: 'namespaces',
  y: 'layer',
  p: 'ports',
  d: 'directory',
  v: 'view',
  c: 'cpus',
  l: 'limits',
  u: 'user',
  k: 'killed',
  e: 'exec',
} as const;

/** The size of a frame header: the length, the program id and the kind. */
const HEAD_BYTES = 9;

function frame(id: number, kind: string, body: Uint8Array = new Uint8Array()): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32LE(HEAD_BYTES - 4 + body.length, 0);
  head.writeUInt32LE(id, 4);
  head.write(kind, 8, 'latin1');
  return Buffer.concat([head, body]);
}

/**
 * Encodes one item as a letter, the length, the bytes and a NUL. The NUL lets the launcher use the bytes as a C string
 * without copying them.
 */
function item(letter: string, value: string | Uint8Array): Buffer {
  const length = Buffer.byteLength(value);
  const bytes = Buffer.allocUnsafe(length + 6);
  bytes[0] = letter.charCodeAt(0);
  bytes.writeUInt32LE(length, 1);
  if (typeof value === 'string') bytes.write(value, 5);
  else bytes.set(value, 5);
  bytes[length + 5] = 0;
  return bytes;
}

/** Caches the encoding of the shared options, which have hundreds of words. */
const sharedItems = new WeakMap<readonly string[], Buffer>();

function viewItems({ shared, own }: View): Buffer[] {
  const items = (words: readonly string[]) => Buffer.concat(words.map((word) => item('v', word)));
  const known = sharedItems.get(shared) ?? items(shared);
  sharedItems.set(shared, known);
  return [item('b', String(shared.length)), known, items(own)];
}

/**
 * Encodes the frames that start a program. Standard input is sent first, in its own frame, so that the input is no
 * longer in the launcher's memory when the launcher forks.
 */
export function startFrames(id: number, spec: ProgramSpec): Buffer {
  const { user, groupFile, filter, file } = spec;
  const limits = [...spec.limits].map(([name, value]) => `${name}=${value}`);
  const items = [
    ...spec.words.map((word) => item('a', word)),
    ...Object.entries(spec.environment).map(([name, value]) => item('e', `${name}=${value}`)),
    ...(spec.view === null ? [] : viewItems(spec.view)),
    item('d', spec.directory),
    ...(spec.cwd === undefined ? [] : [item('D', spec.cwd)]),
    ...(file === null ? [] : [item('t', file.source), item('n', file.name)]),
    ...(spec.entries ?? []).flatMap(([name, text, kind = 'file']) => [
      item('E', (text === null ? 'd' : kind.charAt(0)) + name),
      item('E', text ?? ''),
    ]),
    ...(spec.countsFile === null ? [] : [item('m', spec.countsFile)]),
    ...(spec.isRemoved ? [item('r', '')] : []),
    item('o', String(spec.outputLimitBytes)),
    ...(user === null ? [] : [item('u', `${user.uid}:${user.gid}`)]),
    ...(spec.cpus.length === 0 ? [] : [item('c', spec.cpus.join())]),
    ...(limits.length === 0 ? [] : [item('l', limits.join())]),
    ...(groupFile === null ? [] : [item('g', groupFile)]),
    ...(filter === null ? [] : [item('f', filter)]),
    ...(spec.privatePort === undefined ? [] : [item('P', String(spec.privatePort))]),
    ...(spec.isConfined ? [item('C', '')] : []),
    ...(spec.api === undefined ? [] : [item('I', String(spec.api.port)), item('J', spec.api.path)]),
    ...(spec.dialerPath === undefined ? [] : [item('S', spec.dialerPath)]),
    ...(spec.isHeld ? [item('h', '')] : []),
    ...(spec.onPipes === undefined ? [] : [item('R', '')]),
    ...(spec.isWarm ? [item('w', '')] : []),
  ];
  const input = spec.input === null ? [] : [frame(id, 'i', Buffer.from(spec.input))];
  return Buffer.concat([...input, frame(id, 's', Buffer.concat(items))]);
}

export const goFrame = (id: number): Buffer => frame(id, 'g');

/**
 * Encodes the frames that send the request and standard input to a pre-started (warm) program, and resume the program.
 */
export const resumeFrames = (id: number, request: string, input: string | null): Buffer =>
  Buffer.concat([
    frame(id, 'r', Buffer.from(request)),
    frame(id, 'p', Buffer.from(input ?? '')),
    goFrame(id),
  ]);
export const terminateFrame = (id: number): Buffer => frame(id, 't');
export const closeFrame = (descriptors: readonly number[]): Buffer =>
  frame(0, 'c', new Uint8Array(Int32Array.from(descriptors).buffer));
export const killFrame = (id: number): Buffer => frame(id, 'k');

/** See sched_setattr(2). A slice of 0 is the kernel's default. */
export interface ThreadAttributes {
  readonly policy: number;
  readonly nice: number;
  readonly sliceNs: number;
  /** Whether new threads and processes get the attributes too. */
  readonly isInherited: boolean;
}

export function attributesFrame(
  tids: readonly number[],
  attributes: ThreadAttributes,
  uid: number | null,
): Buffer {
  const { policy, nice, sliceNs, isInherited } = attributes;
  const words = Int32Array.from([policy, Number(!isInherited), nice, sliceNs, uid ?? -1, ...tids]);
  return frame(0, 'P', new Uint8Array(words.buffer));
}

export const affinityFrame = (tids: readonly number[], cpus: readonly number[], uid: number | null): Buffer =>
  frame(0, 'A', new Uint8Array(Int32Array.from([uid ?? -1, cpus.length, ...cpus, ...tids]).buffer));

/** Parses the launcher's byte stream into messages. A chunk may end anywhere in a frame. */
export class MessageReader {
  #rest: Buffer = Buffer.alloc(0);

  read(chunk: Buffer): LauncherMessage[] {
    const messages: LauncherMessage[] = [];
    let bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    while (bytes.length >= HEAD_BYTES) {
      const end = 4 + bytes.readUInt32LE(0);
      if (bytes.length < end) break;
      messages.push(decode(bytes.subarray(4, end)));
      bytes = bytes.subarray(end);
    }
    // Copy the incomplete frame, so that the remaining bytes do not keep a large chunk in memory.
    this.#rest = Buffer.from(bytes);
    return messages;
  }
}

function decode(bytes: Buffer): LauncherMessage {
  const id = bytes.readUInt32LE(0);
  const kind = bytes.toString('latin1', 4, 5);
  const body = bytes.subarray(5);
  switch (kind) {
    case 'v':
      return { kind: 'version', version: body.readUInt32LE(0) };
    case 'b':
      return { kind: 'unstaged', errno: body.readInt32LE(0) };
    case 'h':
      return { kind: 'ready', id, pid: body.readInt32LE(0) };
    case 'p':
      return {
        kind: 'pipes',
        id,
        pid: body.readInt32LE(0),
        descriptors: [4, 8, 12, 16].map((at) => body.readInt32LE(at)),
      };
    case 's':
      return { kind: 'begun', id };
    case 'w':
      return { kind: 'warm', id };
    case 'o':
    case 'e':
      return { kind: kind === 'o' ? 'stdout' : 'stderr', id, bytes: Uint8Array.from(body) };
    case 'x': {
      const step = STEPS[body.toString('latin1', 0, 1) as keyof typeof STEPS] ?? 'fork';
      const path = body.toString('utf8', 5);
      return { kind: 'refused', id, failure: { step, errno: body.readInt32LE(1), ...(path && { path }) } };
    }
    case 'z':
      return { kind: 'ended', id, ending: decodeExit(body) };
    default:
      throw new Error(`the launcher sent the unknown frame type "${kind}"`);
  }
}

function decodeExit(body: Buffer): ProgramExit {
  const [isContained, isRemoved, truncated, exitStatus, signal] = [0, 1, 2, 3, 4].map((at) =>
    body.readUInt8(at),
  );
  const [startedNs, endedNs, userNs, systemNs, minorFaults, peakMemoryBytes] = [0, 1, 2, 3, 4, 5].map(
    (index) => Number(body.readBigInt64LE(5 + 8 * index)),
  ) as [number, number, number, number, number, number];
  return {
    isContained: isContained === 1,
    isRemoved: isRemoved === 1,
    isTruncated: { stdout: ((truncated ?? 0) & 1) !== 0, stderr: ((truncated ?? 0) & 2) !== 0 },
    exitStatus: exitStatus ?? 0,
    signal: signal ?? 0,
    executionTimeNs: Math.max(0, endedNs - startedNs),
    usage: { userNs, systemNs, minorFaults, peakMemoryBytes },
  };
}

/** Types for isolating a program from the machine, the daemon and other programs. */

import { CodedError } from '../../../protocols/schema/outcome.ts';
import type { UidRange } from '../../base/os/uid-range.ts';
import type { DirectoryEntry, ProgramSpec } from '../launcher/frames.ts';
import type { OptMount } from './opt-view.ts';

/** A user of this machine. The numeric ids are authoritative, because programs differ in how they resolve names. */
export interface RunUser {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

/** The user of an attempt, held from before its directory is created until it is cleaned up. */
export interface UidLease {
  readonly user: RunUser;
  /** Whether only this attempt has the user, so that everything the user owns belongs to the attempt. */
  readonly own: boolean;
  /**
   * Releases the user, first removing its processes and files if no other run shares it. Never rejects.
   * A long search for its files continues in the background, and the user is not reused meanwhile.
   * @param isGone whether the run's processes and directory are known to be gone; false by default
   */
  release(isGone?: boolean): Promise<void>;
}

/** The limits of one run. Null means unlimited. */
export interface RunLimits {
  /** Memory in use by all processes of the run together. */
  readonly memoryBytes: number | null;
  /** CPU time as a number of CPUs, such as 1.5. Only a cgroup can enforce it. */
  readonly cpus: number | null;
  /** The number of processes and threads. */
  readonly processes: number | null;
  /** The number of open files per process. */
  readonly openFiles: number | null;
  /** The size of each file that the run writes. `disk-watch.ts` limits the total. */
  readonly fileBytes: number | null;
}

export interface IsolationOptions {
  /** Whether heavy neighbours are paused during sensitive calls. It is asked for each call. @default never */
  readonly sharesCacheInTime?: () => boolean;
  /** The name or uid of one user for all runs, a range of per-run uids, or null for the daemon's user. */
  readonly runAs: string | UidRange | null;
  readonly sandbox: 'auto' | 'on' | 'off';
  /** Whether programs in the sandbox reach the network. */
  readonly sandboxNetwork: boolean;
  /** Whether a run that requests network access gets it. @default false */
  readonly allowNetwork?: boolean;
  readonly limits: RunLimits;
}

/** Where a sandbox shows the bundles of a deployed function. */
export const MOUNT_POINTS = { code: '/var/task', environment: '/var/environment' } as const;
export type BundleKind = keyof typeof MOUNT_POINTS;

/** A directory or device of the node, in which the program owns every file. Only the launcher can mount it. */
export interface MountedVolume {
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

/** How the isolation of one run differs from the defaults of the node. */
export interface RunAccess {
  /** The directory of the run's secrets. */
  secrets?: string;
  /** The run's working directory, inside the run directory or its image. @default the run directory */
  cwd?: string;
  /** Maps paths in the sandbox, such as /tmp, to directories inside the run directory. */
  scratch?: Readonly<Record<string, string>>;
  /** Maps paths in the sandbox to files that replace the node's. */
  replaced?: Readonly<Record<string, string>>;
  /** The layout of the run directory, if the launcher has to create it. */
  pending?: readonly DirectoryEntry[];
  /** Unpacked bundles, mounted read-only at MOUNT_POINTS. */
  bundles?: Partial<Record<BundleKind, string>>;
  /** The mounts and links that show the function's Lambda layers. */
  opt?: readonly OptMount[];
  /** An unpacked image that replaces the node's system, and the directory with the run's inputs and outputs. */
  image?: { readonly root: string; readonly workDirectory: string };
  /** Directories of the run's code that are also mounted read-only inside the run directory, keyed by mount point. */
  codeMounts?: Readonly<Record<string, string>>;
  /** If set, the image or the bundles are writable, and this directory in the run directory holds the changes. */
  layers?: string;
  volumes?: readonly MountedVolume[];
  /** If set, this port and all that the program binds are private although it is on the node's network. */
  privatePort?: number;
  /** With `privatePort`: the program cannot evade that. */
  isConfined?: boolean;
  /** See `ProgramSpec.api`. */
  api?: ProgramSpec['api'];
  /** Paths on the node that the run can read. A tenant never chooses them. */
  readOnly?: readonly string[];
  network?: boolean;
  /** Raises the node's limit on the size of one file. With 0, no file can be written. */
  fileBytes?: number;
  /** Lets sparse files have any length. The limit on the size of a file then applies to each fallocate(2) instead. */
  allowsSparseFiles?: boolean;
  /** Lets the program read and write its own files whatever their modes. Only the launcher can do this. */
  ignoresOwnModes?: boolean;
  /** Raises the node's limit on open files. */
  openFiles?: number;
  /**
   * Whether this is a resident process. Hundreds of other processes may start under the same user during its lifetime.
   */
  isResident?: boolean;
}

export type IsolationErrorCode = 'LAUNCHER' | 'USER' | 'SANDBOX' | 'WORK_DIRECTORY';

/** The isolation that the operator requested is unavailable. `message` includes the remedy. */
export class IsolationError extends CodedError<IsolationErrorCode> {
  override readonly name = 'IsolationError';
}

export const UNLIMITED: RunLimits = {
  memoryBytes: null,
  cpus: null,
  processes: null,
  openFiles: null,
  fileBytes: null,
};

/** The executor's default: the daemon's own user, without limits or a sandbox. */
export const PLAIN: IsolationOptions = {
  runAs: null,
  sandbox: 'off',
  sandboxNetwork: false,
  limits: UNLIMITED,
};

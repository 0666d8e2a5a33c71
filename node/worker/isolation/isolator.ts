/** Builds the sandbox, limits and cgroup that isolate each program, from the mechanisms that this machine has. */

import { mkdir } from 'node:fs/promises';
import { relative } from 'node:path';
import type { SandboxLacks } from '../../../protocols/schema/capacity.ts';
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { Isolation } from '../../../protocols/schema/run.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import { isInside } from '../../base/os/installation.ts';
import { readOpenFilesLimit } from '../../base/os/open-files.ts';
import { countTasks } from '../../base/os/procfs.ts';
import type { Swap } from '../../base/os/swap.ts';
import { formatUidRange } from '../../base/os/uid-range.ts';
import type { ProgramSpec } from '../launcher/frames.ts';
import type { LauncherClient } from '../launcher/launcher-client.ts';
import type { CgroupTree } from './cgroup-tree.ts';
import { SHOWN_SECRETS } from './image-view.ts';
import { NO_CGROUPS_TO_PAGE, pagingStatus, statusWithCgroups, statusWithoutCgroups } from './limit-status.ts';
import type { MemoryWatch } from './memory-watch.ts';
import { NodePriority } from './priority/node-priority.ts';
import { reach } from './reach.ts';
import type { RunCgroup } from './run-cgroup.ts';
import type { Identity } from './run-user.ts';
import type { RunUsers } from './run-users.ts';
import type { Sandbox, SandboxView } from './sandbox.ts';
import { type IsolationOptions, type RunAccess, type RunUser, type UidLease, UNLIMITED } from './types.ts';
import { giveTo } from './work-directory.ts';

export interface IsolationParts {
  readonly launcher: LauncherClient;
  readonly identity: Identity;
  readonly users: RunUsers;
  readonly sandbox: Sandbox | null;
  readonly cgroups: CgroupTree | null;
  /** Why `cgroups` is null. */
  readonly cgroupFailure: string | null;
  readonly memoryWatch: MemoryWatch;
  readonly clock: Clock;
}

/** The processes that the launcher adds inside a sandbox's user namespace. */
const SANDBOX_TASKS = 2;
/**
 * Extra room in the process limit when programs share a user. The threads of later programs count against each earlier
 * program's limit, which cannot be raised afterwards. This value allows for 256 more handlers, each with the 16
 * threads of a busy Node process.
 */
const NEIGHBOUR_TASKS = 4096;

export class Isolator implements AsyncDisposable {
  /** Warnings for the operator, one sentence each. */
  readonly notes: readonly string[];
  /** The parent of the run directories, without symbolic links. */
  readonly root: string;
  readonly priority: NodePriority;
  /** `openIsolation` sets this once its test programs have run. */
  lacks: SandboxLacks = {};
  readonly #options: IsolationOptions;
  readonly #parts: IsolationParts;
  /** Counts the threads of the user that all programs share. */
  #countSharedTasks: (() => Promise<number>) | null = null;
  readonly #openFilesCeiling = readOpenFilesLimit();

  constructor(
    options: IsolationOptions,
    parts: IsolationParts,
    own: { readonly root: string; readonly notes: readonly string[] },
  ) {
    this.#options = options;
    this.#parts = parts;
    this.root = own.root;
    const { launcher, cgroups, clock } = parts;
    this.priority = new NodePriority(
      {
        launcher,
        cgroups: cgroups?.limitsCpu ? cgroups : null,
        isSandboxed: this.sandboxed,
        sharesCacheInTime: options.sharesCacheInTime ?? (() => false),
      },
      { clock },
    );
    const { warning } = this.limitStatus;
    this.notes = warning === undefined || options.limits === UNLIMITED ? own.notes : [warning, ...own.notes];
  }

  /** Allocates a user for the run in this directory. Returns null if all users are in use. Throws on disk errors. */
  allocateUser(directory: string): Promise<UidLease | null> {
    return this.#parts.users.allocate(directory);
  }

  /** How many users this node should release, because another node of the machine has too few. */
  countOwedUsers(): number {
    return this.#parts.users.countOwed();
  }

  /** Cleans up the processes and files that crashed daemons left under per-run users. Never rejects. */
  recoverUsers(): Promise<void> {
    return this.#parts.users.recover();
  }

  get userWarning(): string | null {
    return this.#parts.users.healthWarning;
  }

  get limitWarning(): string | null {
    if (this.#options.limits.cpus === null || this.#parts.cgroups?.limitsCpu) return null;
    return '--cpu-limit is not enforced: run "fsched doctor" for the cause, or remove it';
  }

  /** The owner for the files of a run with this user, or null for the daemon's user. */
  ownerOf({ user }: UidLease): RunUser | null {
    return this.#changesUser ? user : null;
  }

  get #changesUser(): boolean {
    return this.#parts.identity.kind !== 'daemon';
  }

  /** The path at which a program sees the secrets in this directory. */
  shownSecrets(directory: string): string {
    return this.sandboxed ? SHOWN_SECRETS : directory;
  }

  /** Whether runs access `root` through the node's file system, as a different user from the daemon. */
  get isRootOpen(): boolean {
    return this.#changesUser && !this.sandboxed;
  }

  get sandboxed(): boolean {
    return this.#parts.sandbox !== null;
  }

  /** Whether there is no sandbox although the operator has not turned it off. */
  get isTrustedOnly(): boolean {
    return !this.sandboxed && this.#options.sandbox !== 'off';
  }

  /** Whether a run with this user and directory may start this program by its absolute path. */
  allows(lease: UidLease, program: string, directory: string): boolean {
    const { sandbox } = this.#parts;
    if (sandbox !== null) return sandbox.allows(program, directory);
    if (!this.#changesUser || isInside(program, directory)) return true;
    return reach(program, lease.user) !== null;
  }

  /** The paths of the node that a run sees if it needs `needed`, besides the system's. Null without a sandbox. */
  nodePaths(needed: readonly string[]): readonly string[] | null {
    return this.#parts.sandbox?.nodePaths(needed) ?? null;
  }

  get launcher(): LauncherClient {
    return this.#parts.launcher;
  }

  /** Builds the isolation part of the launcher's spec. The first word is the program's absolute path. */
  async launcherSpec(
    lease: UidLease,
    cpus: readonly number[],
    directory: string,
    words: readonly [string, ...string[]],
    access: RunAccess = {},
  ): Promise<
    Pick<
      ProgramSpec,
      | 'words'
      | 'directory'
      | 'cwd'
      | 'entries'
      | 'user'
      | 'cpus'
      | 'limits'
      | 'view'
      | 'filter'
      | 'privatePort'
      | 'isConfined'
      | 'api'
    >
  > {
    const { sandbox } = this.#parts;
    const view = await this.#view(lease, directory, words[0], access);
    const parents = (view?.mountParents ?? []).map((path) => [relative(directory, path), null] as const);
    return {
      ...(access.pending !== undefined && { entries: [...access.pending, ...parents] }),
      words,
      directory,
      cwd: access.cwd ?? directory,
      cpus,
      user: this.ownerOf(lease),
      limits: await this.#limits(lease, access),
      view,
      filter: sandbox?.filterOf(access, access.allowsSparseFiles ? this.#maxFileBytes(access) : null) ?? null,
      ...(access.privatePort !== undefined && { privatePort: access.privatePort }),
      ...(access.isConfined && { isConfined: true }),
      ...(access.api && { api: access.api }),
    };
  }

  /**
   * Creates the cgroup of a run, or returns null if cgroups are unavailable. Throws if the cgroup cannot be created.
   */
  createGroup(
    name: string,
    requested: {
      readonly memoryBytes?: number;
      readonly cpuLimit?: number;
      readonly secrets?: readonly unknown[];
    } = {},
  ): RunCgroup | null {
    const quotas = [requested.cpuLimit, this.#options.limits.cpus].filter((quota) => quota != null);
    const limits = {
      ...this.#options.limits,
      memoryBytes: this.memoryLimitBytes(requested.memoryBytes),
      cpus: quotas.length === 0 ? null : Math.min(...quotas),
    };
    const group = this.#parts.cgroups?.create(name, limits) ?? null;
    // Otherwise the kernel itself may swap a process that has no memory limit.
    if (requested.secrets?.length) group?.memory.forbidSwap();
    return group;
  }

  /** Reads the swap to which idle instances can be paged out, or says why there is none. */
  readSwap(): Outcome<Swap, string> {
    return this.#parts.cgroups?.readSwap() ?? fail(NO_CGROUPS_TO_PAGE);
  }

  /** Limits the memory of runs that have no cgroup, or that have been paged out. */
  get memoryWatch(): MemoryWatch {
    return this.#parts.memoryWatch;
  }

  get limitStatus(): LimitStatus {
    const { cgroups, cgroupFailure, identity } = this.#parts;
    const status =
      cgroupFailure === null
        ? statusWithCgroups(cgroups?.limitsCpu === true)
        : statusWithoutCgroups(cgroupFailure, {
            runsAsRoot: identity.kind !== 'own' && identity.user.uid === 0,
          });
    return { ...status, ...this.priority.status, ...pagingStatus(this.readSwap()) };
  }

  /** Whether a program can connect to loopback services as the daemon's own user. */
  get connectsAsDaemon(): boolean {
    return !this.#changesUser && (this.#parts.sandbox === null || this.#options.sandboxNetwork);
  }

  /** Whether a run with this access is in the node's own network namespace. */
  sharesNetwork({ network }: RunAccess): boolean {
    return !this.sandboxed || (network ?? this.#options.sandboxNetwork);
  }

  /** Whether a run that requests network access gets it. Without a sandbox every run has it. */
  get allowsNetwork(): boolean {
    return !this.sandboxed || this.#options.sandboxNetwork || this.#options.allowNetwork === true;
  }

  /** Describes the isolation of one run or, if `lease` is null, of runs in general. */
  describe(lease: UidLease | null, access: RunAccess = {}): Omit<Isolation, 'pinned'> {
    const { identity, sandbox, cgroups } = this.#parts;
    const { limits } = this.#options;
    const limited = Object.values(limits).some((limit) => limit !== null);
    return {
      user:
        lease?.user.name ?? (identity.kind === 'own' ? formatUidRange(identity.range) : identity.user.name),
      ownUser: identity.kind === 'own',
      limits: cgroups?.limits === true ? 'cgroup' : limited ? 'prlimit' : 'none',
      sandbox: sandbox === null ? 'none' : 'launcher',
      seccomp: sandbox !== null && sandbox.filter !== null,
      network: this.sharesNetwork(access),
    };
  }

  /** The lower of a run's reserved memory and the node's limit per run. Null if neither is set. */
  memoryLimitBytes(reservedBytes = Number.POSITIVE_INFINITY): number | null {
    const limitBytes = Math.min(reservedBytes, this.#options.limits.memoryBytes ?? Number.POSITIVE_INFINITY);
    return Number.isFinite(limitBytes) ? limitBytes : null;
  }

  /** Releases the isolator's resources. Call this only when no program is left. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.priority.stop();
    this.#parts.users.stop();
    await this.#parts.cgroups?.close();
  }

  async #view(
    lease: UidLease,
    directory: string,
    program: string,
    access: RunAccess,
  ): Promise<SandboxView | null> {
    const view = this.#parts.sandbox?.view(directory, program, access) ?? null;
    if (access.pending !== undefined) return view;
    // Only the daemon can reach the run directory until the sandbox exists.
    for (const parent of view?.mountParents ?? []) {
      await mkdir(parent);
      await giveTo(this.ownerOf(lease), parent);
    }
    return view;
  }

  #maxFileBytes(access: RunAccess): number | null {
    const { fileBytes } = this.#options.limits;
    return access.fileBytes === 0 ? 0 : fileBytes && Math.max(fileBytes, access.fileBytes ?? 0);
  }

  /**
   * The per-process and per-user resource limits (getrlimit(2)), named as in prlimit(1). Cgroups enforce the remaining
   * limits. Core dumps are disabled, because they would contain the program's memory and fill the disk.
   */
  async #limits(lease: UidLease, access: RunAccess): Promise<ReadonlyMap<string, number>> {
    const { openFiles, processes } = this.#options.limits;
    const limits: [string, number | null][] = [
      ['core', 0],
      // With higher limits inherited from the daemon, a program could raise its own CPU priority.
      ['nice', 0],
      ['rtprio', 0],
      ['fsize', access.allowsSparseFiles ? null : this.#maxFileBytes(access)],
      ['nofile', openFiles && Math.min(Math.max(openFiles, access.openFiles ?? 0), this.#openFilesCeiling)],
    ];
    if (this.#parts.cgroups?.limits !== true) {
      const counted = processes === null ? null : await this.#countTasks(lease, access);
      if (processes !== null && counted !== null) limits.push(['nproc', processes + counted]);
    }
    return new Map(limits.flatMap(([name, value]) => (value === null ? [] : [[name, value] as const])));
  }

  /**
   * Returns how many threads already count against the run's RLIMIT_NPROC. The kernel counts all threads of a user
   * within a user namespace. Null for root, to whom the limit does not apply.
   */
  async #countTasks({ user: { uid }, own }: UidLease, { isResident }: RunAccess): Promise<number | null> {
    if (uid === 0) return null;
    if (own) return 0;
    if (this.#parts.sandbox !== null && !this.#changesUser) return SANDBOX_TASKS;
    // Count again for each run, because zombies of earlier runs count until they are reaped.
    this.#countSharedTasks ??= shareCalls(() => countTasks(uid));
    return (await this.#countSharedTasks()) + (isResident ? NEIGHBOUR_TASKS : 0);
  }
}

/**
 * Manages the cgroups (v2) of runs. A cgroup limits all processes of a run together, and can kill them all at once.
 * The daemon creates them below its own cgroup, if that was delegated to it or is the root cgroup. See "Delegation"
 * and "No Internal Process Constraint" in cgroup-v2.rst. Tests may substitute plain files on a RAM disk.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { findOwnCgroup } from '../../base/os/own-cgroup.ts';
import { readSwap, type Swap } from '../../base/os/swap.ts';
import { readCgroupMembers } from './cgroup-members.ts';
import { IDLE, type KernelPriority } from './priority/types.ts';
import { RunCgroup } from './run-cgroup.ts';
import type { RunLimits } from './types.ts';

export interface CgroupOptions {
  /** Distinguishes this daemon's cgroups from those of another daemon in the same parent. Stable across restarts. */
  readonly tag: string;
  /** The controllers that must be available. @default memory and pids */
  readonly required?: readonly string[];
  /** The directory of this process's cgroup. @default read from /proc */
  readonly own?: string;
}

/** Without these two controllers, a cgroup adds nothing to what prlimit enforces. */
const REQUIRED = ['memory', 'pids'];
/** `cpu` limits CPU time, and `io` counts the bytes written. */
const OPTIONAL = ['cpu', 'io'];
/**
 * How often to try moving the daemon's processes, because a helper that forks during a move leaves its child behind.
 */
const MOVE_ROUNDS = 20;

export const NO_CGROUP_V2 =
  'there is no cgroup v2 on this machine; boot with systemd.unified_cgroup_hierarchy=1';

export class CgroupTree {
  readonly #own: string;
  readonly #runs: string;
  readonly #leaf: string;
  readonly #controllers: readonly string[];
  readonly #clock: Clock;

  private constructor(own: string, tag: string, controllers: readonly string[], clock: Clock) {
    this.#own = own;
    this.#runs = join(own, `fsched-${tag}.runs`);
    this.#leaf = join(own, `fsched-${tag}.node`);
    this.#controllers = controllers;
    this.#clock = clock;
  }

  /**
   * Kills and removes any cgroups that the previous daemon process left. A failure says why cgroups are unavailable.
   */
  static async open(options: CgroupOptions, clock: Clock): Promise<Outcome<CgroupTree, string>> {
    const own = options.own ?? findOwnCgroup();
    if (own === null) return fail(NO_CGROUP_V2);
    const required = options.required ?? REQUIRED;
    const available = readWords(join(own, 'cgroup.controllers'));
    const missing = required.filter((name) => !available.includes(name));
    if (missing.length > 0) {
      return fail(
        `the cgroup of the node (${own}) has no ${missing.join(' and no ')} controller: start it as a service with Delegate=yes, on a system with only cgroup v2`,
      );
    }
    const controllers = [...required, ...OPTIONAL.filter((name) => available.includes(name))];
    const tree = new CgroupTree(own, options.tag, controllers, clock);
    try {
      await tree.#make();
      return succeed(tree);
    } catch (error) {
      await tree.close();
      return fail(explain(error, own));
    }
  }

  /** Whether cgroups limit the memory and the process count of runs. */
  get limits(): boolean {
    return REQUIRED.every((name) => this.#controllers.includes(name));
  }

  /** Reads the swap that runs can use, or says why they cannot be paged out. */
  readSwap(): Outcome<Swap, string> {
    return readSwap(this.#runs);
  }

  get limitsCpu(): boolean {
    return this.#controllers.includes('cpu');
  }

  /**
   * Sets the daemon's CPU weight beside all runs together. It is limited, because heavy work such as training is in the
   * same cgroup, and would take the CPUs of urgent calls.
   */
  setDaemonPriority({ nice, policy }: KernelPriority): void {
    new RunCgroup(this.#leaf, this.#clock).setPriority({ nice: nice / 2, policy });
  }

  /** Moves a helper of the daemon to an idle cgroup beside the runs, or throws. */
  moveToBackground(pid: number): void {
    const directory = join(this.#runs, 'background');
    mkdirSync(directory, { recursive: true });
    const group = new RunCgroup(directory, this.#clock);
    group.setPriority(IDLE);
    group.enter(pid);
  }

  /** Creates an empty cgroup with these limits, or throws. */
  create(name: string, limits: RunLimits): RunCgroup {
    const directory = join(this.#runs, name);
    mkdirSync(directory);
    const group = new RunCgroup(directory, this.#clock);
    try {
      group.limit(limits, this.#controllers);
      return group;
    } catch (error) {
      rmdirSync(directory);
      throw error;
    }
  }

  /** Kills the remaining processes and removes the cgroups of all runs. The daemon stays in its cgroup. */
  async close(): Promise<void> {
    await this.#sweep();
    orNull(() => rmdirSync(this.#runs));
    // This succeeds only if the leaf is empty. The daemon cannot move back to a parent that has controllers enabled.
    orNull(() => rmdirSync(this.#leaf));
  }

  async #make(): Promise<void> {
    await this.#sweep();
    if (!existsSync(this.#runs)) mkdirSync(this.#runs);
    await this.#enableBelow();
    const words = this.#controllers.map((name) => `+${name}`).join(' ');
    writeFileSync(join(this.#runs, 'cgroup.subtree_control'), words);
    // A daemon that waits for swap misses its heartbeats. There is no such file without swap, or in the root cgroup.
    orNull(() => writeFileSync(join(this.#leaf, 'memory.swap.max'), '0', { flag: 'r+' }));
  }

  /**
   * Only the root cgroup can both contain processes and enable controllers for children, so the daemon and its helpers
   * move to a leaf.
   */
  async #enableBelow(): Promise<void> {
    const control = join(this.#own, 'cgroup.subtree_control');
    const enabled = readWords(control);
    const wanted = this.#controllers.filter((name) => !enabled.includes(name));
    if (wanted.length === 0) return;
    const move = (pids: readonly number[], group: string): void => {
      for (const pid of pids) orNull(() => writeFileSync(join(group, 'cgroup.procs'), String(pid)));
    };
    for (let round = 0; ; round++) {
      try {
        writeFileSync(control, wanted.map((name) => `+${name}`).join(' '));
        return;
      } catch (error) {
        const members = codeOf(error) === 'EBUSY' ? readCgroupMembers(this.#own) : null;
        if (members === null || members.foreign.length > 0 || round === MOVE_ROUNDS) {
          if (round > 0) move(readCgroupMembers(this.#leaf).own, this.#own);
          throw error;
        }
        mkdirSync(this.#leaf, { recursive: true });
        move(members.own, this.#leaf);
        // An exiting process cannot be moved, but still counts as a member of the cgroup.
        await pause(this.#clock, round * 5);
      }
    }
  }

  async #sweep(): Promise<void> {
    const names = orNull(() => readdirSync(this.#runs, { withFileTypes: true })) ?? [];
    await Promise.all(
      names
        .filter((entry) => entry.isDirectory())
        .map(async ({ name }) => {
          const group = new RunCgroup(join(this.#runs, name), this.#clock);
          await group.kill();
          await group.remove();
        }),
    );
  }
}

function readWords(path: string): string[] {
  return (orNull(() => readFileSync(path, 'utf8')) ?? '').split(/\s+/).filter((word) => word !== '');
}

function explain(error: unknown, own: string): string {
  const code = codeOf(error);
  if (code === 'EACCES' || code === 'EPERM' || code === 'EROFS') {
    return `the cgroup of the node (${own}) was not delegated to it: start it as a service with Delegate=yes`;
  }
  if (code === 'EBUSY') {
    return `the cgroup of the node (${own}) holds other processes: start it as a service with Delegate=yes`;
  }
  return `cgroups can't be created in ${own}: ${messageOf(error)}`;
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
}

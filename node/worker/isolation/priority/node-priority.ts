/** Chooses how this node lowers the CPU priority of processes, and connects real processes to `CpuPriorities`. */
import type { LimitStatus } from '../../../../protocols/schema/limits.ts';
import type { Clock } from '../../../lib/ports.ts';
import type { Ids } from '../../../os/act-as.ts';
import { readProcess } from '../../../os/procfs.ts';
import type { RunCgroup } from '../run-cgroup.ts';
import { CpuPriorities } from './cpu-priorities.ts';
import { canLeaveIdlePolicy, type PolicyTools, setIdlePolicy } from './idle-policy.ts';
import type { ManagedOrder, ManagedProcess } from './managed-process.ts';
import { sampleTree, type TreeRoot } from './process-tree.ts';
import type { PriorityControl } from './types.ts';

export interface NodePriorityOptions extends Omit<PolicyTools, 'canRaise'> {
  /** Whether each program has a cgroup with the cpu controller. */
  readonly hasCgroups: boolean;
}

export interface PrioritizedProgram extends Pick<PriorityControl, 'setPaused'> {
  readonly pid: number;
  readonly group: Pick<RunCgroup, 'setLow'> | null;
  /** The program's user, if that is not the daemon's. */
  readonly owner: Ids | null;
}

export class NodePriority {
  readonly mechanism: NonNullable<LimitStatus['priority']>;
  readonly #tools: PolicyTools;
  readonly #priorities: CpuPriorities;

  constructor({ launcher, chrt, hasCgroups }: NodePriorityOptions, dependencies: { readonly clock: Clock }) {
    if (hasCgroups) this.mechanism = 'cgroup';
    else if (launcher === null && chrt === null) this.mechanism = 'none';
    else this.mechanism = canLeaveIdlePolicy() ? 'sched-idle' : 'sched-idle-permanent';
    this.#tools = { launcher, chrt, canRaise: this.mechanism !== 'sched-idle-permanent' };
    this.#priorities = new CpuPriorities(this.#tools, dependencies);
  }

  /** Starts managing a program's priority. The caller must call `remove` when the program has ended. */
  add(order: ManagedOrder, { pid, group, owner, setPaused }: PrioritizedProgram): ManagedProcess {
    let root: TreeRoot | undefined;
    const rootOf = (): TreeRoot => {
      root ??= this.#findRoot(pid);
      return root;
    };
    let isGroupLow = false;
    const setLow = async (isLow: boolean): Promise<boolean> => {
      if (this.mechanism === 'none') return true;
      if (this.mechanism !== 'cgroup') return setIdlePolicy(rootOf(), owner, isLow, this.#tools);
      if (isLow !== isGroupLow) group?.setLow(isLow);
      isGroupLow = isLow;
      return true;
    };
    return this.#priorities.add(order, { sample: () => sampleTree(rootOf()), setLow, setPaused });
  }

  remove(process: ManagedProcess): void {
    this.#priorities.remove(process);
  }

  /**
   * Finds the root of the program's process tree. That is normally the launcher's init process, which adopts orphans.
   * If init was killed, the program's new parent cannot be the root, because other runs are also below it.
   */
  #findRoot(pid: number): TreeRoot {
    const parentOf = (child: number): number => readProcess(child)?.parent ?? 0;
    const subreaper = this.#tools.launcher === null ? 0 : parentOf(pid);
    const isSubreaper = subreaper !== 0 && parentOf(parentOf(subreaper)) === process.pid;
    return isSubreaper ? { pid: subreaper, isMember: false } : { pid, isMember: true };
  }
}

/** Chooses how this node lowers processes, and connects real processes to `CpuPriorities`. */
import type { LimitStatus } from '../../../../protocols/schema/limits.ts';
import type { Clock } from '../../../lib/ports.ts';
import { readProcess } from '../../../os/procfs.ts';
import type { Ids } from '../../exec/act-as.ts';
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
  /** Its user, if that is not the daemon's. */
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

  /** The caller must call `remove` when the program has ended. */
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

  /** The launcher's init process adopts orphans. If it was killed, the new parent also has other runs below it. */
  #findRoot(pid: number): TreeRoot {
    const parentOf = (child: number): number => readProcess(child)?.parent ?? 0;
    const subreaper = this.#tools.launcher === null ? 0 : parentOf(pid);
    const isSubreaper = subreaper !== 0 && parentOf(parentOf(subreaper)) === process.pid;
    return isSubreaper ? { pid: subreaper, isMember: false } : { pid, isMember: true };
  }
}

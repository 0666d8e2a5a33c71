/**
 * Keeps the daemon and its gateways ahead of the programs. Every call passes through them, and beside ten busy handlers
 * they would otherwise get a tenth of a CPU.
 */
import { readProcess, readProcFile } from '../../../base/os/procfs.ts';
import type { CgroupTree } from '../cgroup-tree.ts';
import { HIGHEST_NICE, WEIGHT_PER_LEVEL } from './share-levels.ts';
import { attributesOf, readAutogroupNice, setAutogroupNice, type ThreadTools } from './thread-priority.ts';
import { isSamePriority, type KernelPriority, NORMAL } from './types.ts';

/** The process title by which gateways are found among the daemon's children. */
export const GATEWAY_TITLE = 'fsched gateway';

/**
 * Beside calls with a target, the daemon is as urgent as they are. Otherwise it gets the added weight of the processes
 * that compete for one CPU.
 */
export function daemonPriorityFor(
  domains: readonly { readonly hasTargets: boolean; readonly load: number }[],
  passesTargets = false,
): KernelPriority {
  if (passesTargets || domains.some(({ hasTargets }) => hasTargets))
    return { nice: HIGHEST_NICE, policy: 'urgent' };
  const load = Math.max(0, ...domains.map((each) => each.load));
  const levels = Math.floor(Math.log(1 + load) / Math.log(WEIGHT_PER_LEVEL));
  return { nice: Math.max(HIGHEST_NICE, 0 - levels), policy: 'normal' };
}

export class DaemonPriority {
  readonly #tools: ThreadTools;
  readonly #cgroups: Pick<CgroupTree, 'setDaemonPriority'> | null;
  /** Null if the daemon cannot be raised, or shares its session and so its autogroup, as with a terminal's programs. */
  readonly #autogroupNice: number | null;
  #applied = { priority: NORMAL, gateways: '' };

  constructor(tools: ThreadTools, cgroups: Pick<CgroupTree, 'setDaemonPriority'> | null) {
    const { pid } = process;
    this.#tools = tools;
    this.#cgroups = cgroups;
    this.#autogroupNice =
      tools.isPrivileged && readProcess(pid)?.session === pid ? readAutogroupNice(pid) : null;
  }

  get canRaise(): boolean {
    return this.#cgroups !== null || this.#autogroupNice !== null;
  }

  set(priority: KernelPriority): void {
    const { pid } = process;
    const { launcher, isPrivileged, startNice } = this.#tools;
    const isSame = isSamePriority(priority, this.#applied.priority);
    if (isSame && isSamePriority(priority, NORMAL)) return;
    const gateways = listGateways();
    if (isSame && gateways.join() === this.#applied.gateways) return;
    this.#applied = { priority, gateways: gateways.join() };
    const raise = (nice: number): number => Math.max(HIGHEST_NICE, nice + priority.nice);
    this.#cgroups?.setDaemonPriority(priority.policy === 'urgent' ? priority : NORMAL);
    if (this.#autogroupNice !== null) setAutogroupNice(pid, raise(this.#autogroupNice));
    const nice = isPrivileged ? raise(startNice) : startNice;
    // Only the event loops are raised. Training, scans and new programs must not inherit that.
    const attributes = { ...attributesOf({ ...priority, nice }), isInherited: false };
    launcher.setAttributes([pid, ...gateways], attributes, null);
  }
}

const listGateways = (): number[] =>
  (readProcFile(`/proc/self/task/${process.pid}/children`).match(/\d+/g) ?? [])
    .map(Number)
    .filter((child) => readProcFile(`/proc/${child}/comm`) === `${GATEWAY_TITLE}\n`);

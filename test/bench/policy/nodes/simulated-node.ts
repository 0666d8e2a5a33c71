/**
 * One node without cache allocation. The production rules count its work and pause the neighbours of protected calls.
 * This file replaces its processes: a call that finds no idle one pays for a cold start.
 */
import assert from 'node:assert/strict';
import type { Clock } from '../../../../node/base/lib/ports.ts';
import { budgetOf } from '../../../../node/calls/host/budget.ts';
import { usefulProcesses } from '../../../../node/calls/host/local-scaling.ts';
import { HostedWork } from '../../../../node/calls/routing/hosted-work.ts';
import { TICK_MS } from '../../../../node/calls/routing/policy.ts';
import type { BudgetService } from '../../../../node/master/budgets/budget-service.ts';
import { CpuDomain } from '../../../../node/worker/isolation/priority/cpu-domain.ts';
import { loopBudgets } from '../../../../node/worker/isolation/priority/loop-budget.ts';
import type { ManagedProcess } from '../../../../node/worker/isolation/priority/managed-process.ts';
import type { PriorityControl, PriorityPolicy } from '../../../../node/worker/isolation/priority/types.ts';
import { type BudgetBlock, type FunctionUse, fenceOf } from '../../../../protocols/schema/budget.ts';
import type { HostLoad } from '../../../../protocols/schema/invocation.ts';
import type { CalledFunction } from '../call-scenarios.ts';
import type { Usage } from '../simulate-calls.ts';

/** The CPU time that a process takes to start and to load its handler. */
export const START_MS = 200;
const RULES = { concurrency: 1, isLimited: false, isReserved: false };

class SimulatedProcess implements PriorityControl {
  isPaused = false;
  priority: ManagedProcess | undefined;
  /** That of the call in progress. */
  usage: Readonly<Usage> | null = null;
  earlierCpuMs = 0;

  get cpuMs(): number {
    return this.earlierCpuMs + (this.usage?.cpuMs ?? 0);
  }

  sample = async () => ({ cpuMs: this.cpuMs, queuedMs: 0, runnable: Number(this.isRunnable()) });
  readCpuMs = async () => this.cpuMs;
  isRunnable = () => this.usage?.isComputing === true && !this.isPaused;
  setPriority = async () => true;
  setCpus = () => {};
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
  }
}

interface Site {
  readonly callee: CalledFunction;
  blocks: readonly BudgetBlock[];
  policy: PriorityPolicy;
  readonly idle: SimulatedProcess[];
  readonly busy: Set<SimulatedProcess>;
  loading: number;
  /** The CPU time of the calls that have ended since the last report. */
  cpuMs: number;
}

export interface NodeCall {
  readonly process: Pick<SimulatedProcess, 'isPaused'>;
  readonly startMs: number;
  end(): { readonly load: HostLoad; readonly isTimeShared: boolean };
}

export interface NodeOptions {
  readonly id: string;
  readonly cpus: number;
  readonly sharesCacheInTime: boolean;
}

const shareOf = ({ cpuMs, waitMs }: CalledFunction): number => cpuMs / (cpuMs + waitMs);

export class SimulatedNode {
  starts = 0;
  readonly #options: NodeOptions;
  readonly #master: Pick<BudgetService, 'handle'>;
  readonly #clock: Clock;
  readonly #sites = new Map<string, Site>();
  readonly #work: HostedWork;
  readonly #domain: CpuDomain | undefined;
  #endedCpuMs = 0;

  constructor(options: NodeOptions, master: Pick<BudgetService, 'handle'>, clock: Clock) {
    const { cpus } = options;
    this.#options = options;
    this.#master = master;
    this.#clock = clock;
    const countLoaded = (name: string): number => {
      const site = this.#sites.get(name);
      return site ? site.idle.length + site.busy.size : 0;
    };
    this.#work = new HostedWork({
      cpus,
      concurrencyOf: () => 1,
      countLoaded,
      waysOf: () => undefined,
      clock,
    });
    if (options.sharesCacheInTime)
      this.#domain = new CpuDomain(
        { cpus, canRaise: true, canRaiseDaemon: true, sharesCacheInTime: () => true },
        { readIdle: () => this.#readIdle(), onChange: () => {}, budgets: loopBudgets(), clock },
      );
    clock.every(TICK_MS, () => this.#report());
  }

  /** Applies a function's blocks on this node, and the master's latest predictions. */
  async follow(callee: CalledFunction, blocks: readonly BudgetBlock[]): Promise<void> {
    if (blocks.length === 0 && !this.#sites.has(callee.name)) return;
    const fresh = { callee, blocks, policy: {}, idle: [], busy: new Set<never>(), loading: 0, cpuMs: 0 };
    const site: Site = this.#sites.get(callee.name) ?? fresh;
    this.#sites.set(callee.name, site);
    site.blocks = blocks;
    this.#settle(site);
    const open = blocks.find(({ state }) => state !== 'draining');
    if (open === undefined) return;
    const answer = await this.#master.handle(this.#options.id, { type: 'instance-order', ...fenceOf(open) });
    if (answer.type === 'instance-order') site.policy = answer.dispatch;
  }

  start({ name }: CalledFunction, usage: Readonly<Usage>): NodeCall {
    const site = this.#sites.get(name) ?? assert.fail();
    const warm = site.idle.pop();
    const process = warm ?? this.#spawn(site);
    site.busy.add(process);
    process.usage = usage;
    process.priority?.follow(site.policy);
    const wasTimeShared = process.priority?.watchTimeSharing();
    const leave = process.priority?.begin('call');
    this.#work.begin(name);
    const end = () => {
      leave?.();
      process.earlierCpuMs = process.cpuMs;
      process.usage = null;
      site.cpuMs += usage.cpuMs;
      this.#endedCpuMs += usage.cpuMs;
      site.busy.delete(process);
      site.idle.push(process);
      if (site.blocks.some(({ state }) => state === 'draining')) this.#settle(site);
      return { load: this.#work.end(name), isTimeShared: wasTimeShared?.() === true };
    };
    return { process, startMs: warm ? 0 : START_MS, end };
  }

  #spawn({ policy }: Site): SimulatedProcess {
    const process = new SimulatedProcess();
    process.priority = this.#domain?.add({ policy, forCalls: true }, process);
    this.starts += 1;
    return process;
  }

  /** Preloads and stops processes, and returns the blocks that have drained. */
  #settle(site: Site): void {
    const { id } = this.#options;
    const { processes, loaded } = budgetOf(site.blocks, RULES);
    for (const each of site.idle.splice(0, Math.max(0, site.idle.length + site.busy.size - processes)))
      if (each.priority) this.#domain?.remove(each.priority, each.cpuMs);
    for (const block of site.busy.size <= processes ? site.blocks : [])
      if (block.state === 'draining')
        void this.#master.handle(id, { type: 'instance-released', ...fenceOf(block) });
    while (site.idle.length + site.busy.size + site.loading < loaded) {
      site.loading += 1;
      this.#clock.after(START_MS, () => {
        site.loading -= 1;
        site.idle.unshift(this.#spawn(site));
      });
    }
  }

  hasLoaded(name: string): boolean {
    const site = this.#sites.get(name);
    return site !== undefined && site.loading === 0 && site.idle.length + site.busy.size > 0;
  }

  #readIdle() {
    const atMs = this.#clock.monotonicMs();
    let usedMs = this.#endedCpuMs;
    for (const { busy } of this.#sites.values()) for (const { usage } of busy) usedMs += usage?.cpuMs ?? 0;
    return { atMs, idleMs: atMs * this.#options.cpus - usedMs };
  }

  #report(): void {
    const uses: FunctionUse[] = [];
    for (const [taskId, site] of this.#sites) {
      if (site.cpuMs === 0) continue;
      const cpuShare = shareOf(site.callee);
      uses.push({
        taskId,
        domain: 0,
        memoryBytes: null,
        samples: [],
        cpuShare,
        processes: usefulProcesses(this.#options.cpus, { cpuShare }),
        cpus: site.cpuMs / TICK_MS,
        callMs: site.callee.cpuMs + site.callee.waitMs,
        startMs: START_MS,
      });
      site.cpuMs = 0;
    }
    this.#work.tick(uses);
    const report = { loads: [], usage: [], uses, work: this.#work.mean };
    void this.#master.handle(this.#options.id, { type: 'instance-load', ...report });
  }
}

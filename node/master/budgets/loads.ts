/** The latest reports of all nodes: the load of each function version, and the work of each node. Pure. */
import type { FunctionLoad, FunctionUse, LoadReport } from '../../../protocols/schema/budget.ts';
import { TICK_MS } from '../../calls/routing/policy.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeLoad } from './imbalance.ts';

/** A node's last report stays valid for this long, even if the node has died. */
const REPORT_LIFETIME_MS = 6 * TICK_MS;
/** A node's load is judged by this many reports. */
const SAMPLES = 3;

interface Measured {
  readonly uses: readonly FunctionUse[];
  /** The work of the last reports, newest first. */
  readonly works: readonly number[];
  readonly atMs: number;
}

export class Loads {
  readonly #reports = new Map<NodeId, { readonly loads: readonly FunctionLoad[]; readonly atMs: number }>();
  readonly #byTask = new Map<string, Map<NodeId, FunctionLoad>>();
  readonly #measured = new Map<NodeId, Measured>();
  readonly #expected = new Map<NodeId, { readonly work: number; readonly atMs: number }>();

  report(node: NodeId, { loads, uses, work = 0 }: Omit<LoadReport, 'usage'>, atMs: number): void {
    if (uses !== undefined) {
      const works = [work, ...(this.#measured.get(node)?.works ?? [])].slice(0, SAMPLES);
      this.#measured.set(node, { uses, works, atMs });
    }
    for (const { taskId } of this.#reports.get(node)?.loads ?? []) {
      this.#byTask.get(taskId)?.delete(node);
      if (this.#byTask.get(taskId)?.size === 0) this.#byTask.delete(taskId);
    }
    if (loads.length === 0) this.#reports.delete(node);
    else this.#reports.set(node, { loads, atMs });
    for (const load of loads)
      this.#byTask.set(load.taskId, (this.#byTask.get(load.taskId) ?? new Map()).set(node, load));
  }

  expire(nowMs: number): void {
    for (const [node, { atMs }] of this.#reports)
      if (nowMs - atMs > REPORT_LIFETIME_MS) this.report(node, { loads: [] }, nowMs);
    for (const entries of [this.#measured, this.#expected])
      for (const [node, { atMs }] of entries) if (nowMs - atMs > REPORT_LIFETIME_MS) entries.delete(node);
  }

  /** Returns a version's total load. The load's input size is the largest that any call-routing node has sampled. */
  of(taskId: string): FunctionLoad {
    const loads = [...(this.#byTask.get(taskId)?.values() ?? [])];
    const sizes = loads.flatMap(({ inputSize }) => inputSize ?? []);
    const concurrency = loads.reduce((sum, load) => sum + load.concurrency, 0);
    return { taskId, concurrency, inputSize: sizes.length === 0 ? null : Math.max(...sizes) };
  }

  /** The nodes that the version's entry nodes cannot reach. */
  unreachable(taskId: string): NodeId[] {
    return [...(this.#byTask.get(taskId)?.values() ?? [])].flatMap(({ unreachable }) => unreachable ?? []);
  }

  isAwaited(taskId: string): boolean {
    return (
      this.#byTask
        .get(taskId)
        ?.values()
        .some(({ isAwaited }) => isAwaited) ?? false
    );
  }

  hasCalls(taskId: string): boolean {
    return this.#byTask.has(taskId);
  }

  /** Whether this load differs from the one that the node last reported. */
  isNews(node: NodeId, { taskId, concurrency, isAwaited }: FunctionLoad): boolean {
    const known = this.#byTask.get(taskId)?.get(node);
    return known?.concurrency !== concurrency || known.isAwaited !== isAwaited;
  }

  entersAt(taskId: string, node: NodeId): boolean {
    return this.#byTask.get(taskId)?.has(node) === true;
  }

  /** Counts work that is about to reach a node, until the node's reports can show it. */
  expect(node: NodeId, work: number, nowMs: number): void {
    const known = this.#expected.get(node) ?? { work: 0, atMs: nowMs };
    this.#expected.set(node, { work: known.work + work, atMs: known.atMs });
  }

  /** The load of a node that has `cpus` CPUs. A node sends no reports while it is idle. */
  on(node: NodeId, cpus: number): NodeLoad {
    const works = this.#measured.get(node)?.works ?? [];
    const mean = works.reduce((sum, work) => sum + work, 0) / SAMPLES;
    const divisor = Math.max(1, cpus);
    return {
      cpus: divisor,
      load: (mean + (this.#expected.get(node)?.work ?? 0)) / divisor,
      sustainedLoad: works.length < SAMPLES ? 0 : Math.min(...works) / divisor,
    };
  }

  /** The CPUs that each version's direct calls use on the node. */
  cpusByTask(node: NodeId): Map<string, number> {
    const used = new Map<string, number>();
    for (const { taskId, cpus } of this.#measured.get(node)?.uses ?? [])
      used.set(taskId, (used.get(taskId) ?? 0) + cpus);
    return used;
  }
}

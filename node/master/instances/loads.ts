/** The latest reports of all nodes: the load of each function version, and what its processes use. Pure. */
import type { FunctionLoad, FunctionUse, LoadReport } from '../../../protocols/schema/instance.ts';
import type { NodeId } from '../../consensus/types.ts';
import { TICK_MS } from '../../invoke/policy.ts';
import type { keyOf } from '../../scheduler/capacity/offers.ts';

/** A node's last report stays valid for this long, even if the node has died. */
const REPORT_LIFETIME_MS = 6 * TICK_MS;

type Where = Parameters<typeof keyOf>[0];

export class Loads {
  readonly #reports = new Map<NodeId, { readonly loads: readonly FunctionLoad[]; readonly atMs: number }>();
  readonly #byTask = new Map<string, Map<NodeId, FunctionLoad>>();
  readonly #uses = new Map<NodeId, { readonly uses: readonly FunctionUse[]; readonly atMs: number }>();

  report(node: NodeId, { loads, uses }: Omit<LoadReport, 'usage'>, atMs: number): void {
    if (uses !== undefined) this.#uses.set(node, { uses, atMs });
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
    for (const [node, { atMs }] of this.#uses) if (nowMs - atMs > REPORT_LIFETIME_MS) this.#uses.delete(node);
  }

  /** Returns a version's total load. The load's input size is the largest that any call-routing node has sampled. */
  of(taskId: string): FunctionLoad {
    const loads = [...(this.#byTask.get(taskId)?.values() ?? [])];
    const sizes = loads.flatMap(({ inputSize }) => inputSize ?? []);
    const concurrency = loads.reduce((sum, load) => sum + load.concurrency, 0);
    return { taskId, concurrency, inputSize: sizes.length === 0 ? null : Math.max(...sizes) };
  }

  entersAt(taskId: string, node: NodeId): boolean {
    return this.#byTask.get(taskId)?.has(node) === true;
  }

  /** The CPUs that direct calls use on the domain. */
  cpusOn({ node, domain }: Where): number {
    const uses = this.#uses.get(node)?.uses ?? [];
    return uses.reduce((sum, use) => sum + (use.domain === domain ? use.cpus : 0), 0);
  }
}

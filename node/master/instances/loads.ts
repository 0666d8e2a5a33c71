/** The load of each function version, summed over the routers' latest reports. Pure. */
import type { FunctionLoad } from '../../../protocols/schema/instance.ts';
import type { NodeId } from '../../consensus/types.ts';
import { TICK_MS } from '../../invoke/policy.ts';

/** The report of a router that died counts for this long. */
const REPORT_LIFETIME_MS = 6 * TICK_MS;

export class Loads {
  readonly #reports = new Map<NodeId, { readonly loads: readonly FunctionLoad[]; readonly atMs: number }>();
  readonly #byTask = new Map<string, Map<NodeId, FunctionLoad>>();

  report(node: NodeId, loads: readonly FunctionLoad[], atMs: number): void {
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
      if (nowMs - atMs > REPORT_LIFETIME_MS) this.report(node, [], nowMs);
  }

  /** The input size is the largest that a router has sampled. */
  of(taskId: string): FunctionLoad {
    const loads = [...(this.#byTask.get(taskId)?.values() ?? [])];
    const sizes = loads.flatMap(({ inputSize }) => inputSize ?? []);
    const concurrency = loads.reduce((sum, load) => sum + load.concurrency, 0);
    return { taskId, concurrency, inputSize: sizes.length === 0 ? null : Math.max(...sizes) };
  }
}

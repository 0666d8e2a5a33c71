/** Relieves busy nodes: it spreads the functions that compute most there, until no node is clearly less busy. */
import type { NodeId } from '../../cluster/consensus/types.ts';
import { lowest } from './block-placement.ts';
import type { FunctionSpreader } from './function-spreader.ts';
import { isClearlyBusier } from './imbalance.ts';
import type { Loads } from './loads.ts';

export const REBALANCE_MS = 1000;
/** Limits the log entries of one round. */
export const MAX_SPREAD_PER_NODE = 32;
/** A function this much smaller than one that was just spread waits for the next round, which may not need it. */
const MINOR_SHARE = 0.1;

export interface RebalanceDependencies {
  /** The CPUs of each node that takes calls. */
  readonly cpusByNode: ReadonlyMap<NodeId, number>;
  readonly loads: Pick<Loads, 'on' | 'cpusByTask' | 'expect'>;
  readonly spreaderOf: (taskId: string) => Pick<FunctionSpreader, 'relieve'> | undefined;
}

export function rebalance({ cpusByNode, loads, spreaderOf }: RebalanceDependencies, nowMs: number): void {
  const calmest = () => {
    const all = Array.from(cpusByNode, ([node, cpus]) => loads.on(node, cpus));
    return lowest(all, ({ load }) => load)[0];
  };
  let other = calmest();
  for (const [node, cpus] of cpusByNode) {
    const from = { node, ...loads.on(node, cpus) };
    if (other === undefined || !isClearlyBusier(from, other)) continue;
    const users = [...loads.cpusByTask(node)].sort(([, a], [, b]) => b - a);
    const workPerCpu = (from.sustainedLoad * cpus) / users.reduce((sum, [, used]) => sum + used, 0);
    const spread: number[] = [];
    for (const [taskId, used] of users) {
      if (spread.length === MAX_SPREAD_PER_NODE || used <= MINOR_SHARE * (spread[0] ?? 0)) break;
      const relief = spreaderOf(taskId)?.relieve(from, used * workPerCpu);
      if (!relief) continue;
      spread.push(used);
      loads.expect(relief.node, relief.work, nowMs);
      from.sustainedLoad -= relief.work / cpus;
      other = calmest();
      if (other === undefined || !isClearlyBusier(from, other)) break;
    }
  }
}

/** The ejections of all function versions. Direct calls, events and runs of a version share them. */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { Outliers } from './outliers.ts';

export const NODE_EJECTED = 'a function is moved away from a node';
const MAX_NAMED = 10;

export interface SickNode {
  readonly node: NodeId;
  readonly task: Pick<Task, 'name' | 'tenant'>;
  readonly reason: string;
}

export interface EjectionsDependencies {
  readonly stateStore: Pick<StateStore, 'task'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class Ejections {
  readonly #deps: EjectionsDependencies;
  readonly #byTask = new Map<string, Outliers>();

  constructor(dependencies: EjectionsDependencies) {
    this.#deps = dependencies;
  }

  of(taskId: string): Outliers {
    const outliers = this.#byTask.get(taskId) ?? new Outliers();
    this.#byTask.set(taskId, outliers);
    return outliers;
  }

  /** Returns null if the version avoids no node. */
  ejected(taskId: string): ReadonlySet<NodeId> | null {
    const outliers = this.#byTask.get(taskId);
    if (outliers === undefined || outliers.isEmpty) return null;
    return new Set(outliers.ejected(this.#deps.clock.monotonicMs()).map(([node]) => node));
  }

  sick(): SickNode[] {
    return [...this.#byTask].flatMap(([taskId, outliers]) => {
      const task = this.#deps.stateStore.task(taskId);
      return task === undefined ? [] : outliers.sick().map(([node, { reason }]) => ({ node, task, reason }));
    });
  }

  /** Call this periodically. */
  expire(): void {
    const { stateStore, clock } = this.#deps;
    for (const [taskId, outliers] of this.#byTask)
      if (stateStore.task(taskId) === undefined) this.#byTask.delete(taskId);
      else if (!outliers.isEmpty) outliers.expire(clock.monotonicMs());
  }
}

export function describeSickNodes(
  sick: readonly SickNode[],
  nameOf: (node: NodeId) => string,
): string | null {
  const [first] = sick;
  if (first === undefined) return null;
  const nodes = [...new Set(sick.map(({ node }) => nameOf(node)))];
  const example = `${first.task.name} of tenant ${tenantOf(first.task)} on ${nameOf(first.node)}: ${first.reason}`;
  return `functions that work on other nodes fail on ${nodes.slice(0, MAX_NAMED).join(', ')}${nodes.length > MAX_NAMED ? ' and others' : ''}, so their work goes elsewhere; check the runtimes and the network there (${example})`;
}

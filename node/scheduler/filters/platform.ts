/** Which nodes can run a function or its build, judged by the runtimes and permissions that they gossip. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Tables } from '../../state/tables.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

type Capabilities = Pick<CapacityNotice, 'platforms' | 'allowsNetwork'>;

const NONE: ReadonlySet<NodeId> = new Set();

export function canRun(
  { deployment, settings }: Pick<Task, 'deployment' | 'settings'>,
  node: Capabilities,
): boolean {
  if (settings?.network === true && node.allowsNetwork !== true) return false;
  const { handler, dependencies } = deployment ?? {};
  if (dependencies)
    return dependencies.environments.some(
      ({ platform }) => platform === node.platforms?.[dependencies.runtime],
    );
  return !handler || handler.runtime === 'provided' || node.platforms?.[handler.runtime] !== undefined;
}

export class NodeFitness {
  readonly #tables: Pick<Tables, 'task'>;
  readonly #nodes = new Map<NodeId, Capabilities>();
  /** A task record is replaced when it gains an environment, which invalidates its entry. */
  #unfit = new WeakMap<Task, ReadonlySet<NodeId>>();

  constructor({ tables }: { readonly tables: Pick<Tables, 'task'> }) {
    this.#tables = tables;
  }

  update({ node, platforms = {}, allowsNetwork = false }: Capabilities & { readonly node: NodeId }): void {
    const known = this.#nodes.get(node);
    const hasSameRuntimes =
      known?.platforms?.python === platforms.python && known?.platforms?.node === platforms.node;
    if (hasSameRuntimes && known?.allowsNetwork === allowsNetwork) return;
    this.#nodes.set(node, { platforms, allowsNetwork });
    this.#unfit = new WeakMap();
  }

  remove(node: NodeId): void {
    this.#nodes.delete(node);
    this.#unfit = new WeakMap();
  }

  unfitFor({ taskId, build }: Pick<Demand, 'taskId' | 'build'>): ReadonlySet<NodeId> {
    if (build !== undefined)
      return this.#select(({ platforms }) => platforms?.[build.runtime] !== build.platform);
    const task = this.#tables.task(taskId);
    if (task === undefined || (task.deployment ?? task.settings) === undefined) return NONE;
    const unfit = this.#unfit.get(task) ?? this.#select((node) => !canRun(task, node));
    this.#unfit.set(task, unfit);
    return unfit;
  }

  #select(matches: (node: Capabilities) => boolean): ReadonlySet<NodeId> {
    return new Set([...this.#nodes].flatMap(([id, node]) => (matches(node) ? [id] : [])));
  }
}

export const platform: Filter = {
  kind: 'soft',
  code: 'platform',
  text: 'lacked the runtime, environment or network access that it needs',
  create: ({ health }) =>
    health ? { prepare: (demand) => excluding(health.platforms.unfitFor(demand)) } : null,
};

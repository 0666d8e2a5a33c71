/** Which nodes can run a function or its build, judged by the runtimes and permissions that they gossip. */
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { type InterpreterOffers, platformOn, requirementOf } from '../../../base/lib/interpreter-choice.ts';
import { fitsSystem } from '../../../base/lib/system-platform.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

type Capabilities = InterpreterOffers & Pick<CapacityNotice, 'allowsNetwork' | 'imageArchitecture'>;

const NONE: ReadonlySet<NodeId> = new Set();

export function canRun(
  { deployment, settings }: Pick<Task, 'deployment' | 'settings'>,
  node: Capabilities,
): boolean {
  if (settings?.network === true && node.allowsNetwork !== true) return false;
  if (!fitsSystem(deployment, node)) return false;
  if (deployment?.image !== undefined)
    return deployment.image.variants.some(({ architecture }) => architecture === node.imageArchitecture);
  const requirement = requirementOf(deployment);
  if (requirement === null) return true;
  const own = platformOn(node, requirement);
  return deployment?.dependencies?.environments.some(({ platform }) => platform === own) ?? own !== undefined;
}

export class NodeFitness {
  readonly #stateStore: Pick<StateStore, 'task'>;
  readonly #nodes = new Map<NodeId, Capabilities>();
  /**
   * The nodes that cannot run a task. The cache entry lapses when the task gains an environment, because the task
   * record is then replaced.
   */
  #unfit = new WeakMap<Task, ReadonlySet<NodeId>>();

  constructor({ stateStore }: { readonly stateStore: Pick<StateStore, 'task'> }) {
    this.#stateStore = stateStore;
  }

  update(notice: Capabilities & { readonly node: NodeId }): void {
    const { node, platforms = {}, interpreters, allowsNetwork = false, imageArchitecture } = notice;
    const capabilities = {
      platforms,
      allowsNetwork,
      ...(interpreters && { interpreters }),
      ...(imageArchitecture && { imageArchitecture }),
    };
    if (JSON.stringify(this.#nodes.get(node)) === JSON.stringify(capabilities)) return;
    this.#nodes.set(node, capabilities);
    this.#unfit = new WeakMap();
  }

  remove(node: NodeId): void {
    this.#nodes.delete(node);
    this.#unfit = new WeakMap();
  }

  unfitFor({ taskId, build }: Pick<Demand, 'taskId' | 'build'>): ReadonlySet<NodeId> {
    const task = this.#stateStore.task(taskId);
    if (build !== undefined) {
      const requirement = requirementOf(task?.deployment) ?? { runtime: build.runtime, versions: '' };
      return this.#select((node) => platformOn(node, requirement) !== build.platform);
    }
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

/** Which nodes can run a function or its build, judged by the runtimes and permissions that they gossip. */

import { NO_CALLS } from '../../../../protocols/schema/callers.ts';
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { isSharedWith, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { isTrusted } from '../../../../protocols/schema/trust.ts';
import { type InterpreterOffers, platformOn, requirementOf } from '../../../base/lib/interpreter-choice.ts';
import { fitsSystem } from '../../../base/lib/system-platform.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

export type NetworkOffer = Pick<
  CapacityNotice,
  'allowsNetwork' | 'sharesNetwork' | 'sharedWith' | 'sandboxLacks'
>;
type Capabilities = InterpreterOffers &
  NetworkOffer &
  Pick<CapacityNotice, 'imageArchitecture' | 'trustedOnly'>;
type Tenants = Pick<StateStore['tenants'], 'hasNetworkRules'>;

const NONE: ReadonlySet<NodeId> = new Set();

export interface NetworkObstacle {
  readonly code: 'NO_CALLS' | 'NOT_ALLOWED' | 'NO_RULES';
  readonly message: string;
}

export const NOT_ALLOWED: NetworkObstacle = {
  code: 'NOT_ALLOWED',
  message: 'the node does not allow network access',
};

type NetworkUser = Pick<Task, 'settings' | 'tenant'>;

/** Whether the node keeps its network from the function's tenant, which has no rules either. */
export const isWithheld = (task: NetworkUser, { sharedWith }: NetworkOffer, tenants: Tenants): boolean =>
  sharedWith !== undefined && !isSharedWith(tenantOf(task), sharedWith) && !tenants.hasNetworkRules(task);

/** Whether the function would be on the node's network if it ran there. */
export const isOnNetwork = (task: NetworkUser, node: NetworkOffer, tenants: Tenants): boolean =>
  task.settings?.network ?? (node.sharesNetwork === true && !isWithheld(task, node, tenants));

/** Why the node cannot give a function the connections that it needs, or null if it can. */
export function whyNoNetwork(
  task: NetworkUser,
  node: NetworkOffer,
  tenants: Tenants,
): NetworkObstacle | null {
  const { network, calls = [] } = task.settings ?? {};
  const { allowsNetwork, sandboxLacks: lacks = {} } = node;
  const hasNetwork = isOnNetwork(task, node, tenants);
  const ofCalls = lacks.calls ?? (hasNetwork ? lacks.privatePort : undefined);
  if (calls.length > 0 && ofCalls !== undefined)
    return { code: 'NO_CALLS', message: `${NO_CALLS}: ${ofCalls}` };
  if (!hasNetwork) return null;
  if (isWithheld(task, node, tenants)) return NOT_ALLOWED;
  if (!tenants.hasNetworkRules(task)) return network === true && allowsNetwork !== true ? NOT_ALLOWED : null;
  return lacks.networkRules === undefined
    ? null
    : { code: 'NO_RULES', message: `the tenant's network rules cannot be enforced: ${lacks.networkRules}` };
}

export function canRun(
  task: Pick<Task, 'deployment' | 'settings' | 'tenant' | 'untrusted'>,
  node: Capabilities,
  tenants: Tenants,
): boolean {
  const { deployment } = task;
  if (node.trustedOnly && !isTrusted(task)) return false;
  if (whyNoNetwork(task, node, tenants) !== null) return false;
  if (!fitsSystem(deployment, node)) return false;
  if (deployment?.image !== undefined)
    return deployment.image.variants.some(({ architecture }) => architecture === node.imageArchitecture);
  const requirement = requirementOf(deployment);
  if (requirement === null) return true;
  const own = platformOn(node, requirement);
  return deployment?.dependencies?.environments.some(({ platform }) => platform === own) ?? own !== undefined;
}

export class NodeFitness {
  readonly #stateStore: Pick<StateStore, 'task' | 'tenants'>;
  readonly #nodes = new Map<NodeId, Capabilities>();
  /**
   * The nodes that cannot run a task. The cache entry lapses when the task gains an environment, because the task
   * record is then replaced.
   */
  #unfit = new WeakMap<Task, { readonly hasRules: boolean; readonly nodes: ReadonlySet<NodeId> }>();

  constructor({ stateStore }: { readonly stateStore: Pick<StateStore, 'task' | 'tenants'> }) {
    this.#stateStore = stateStore;
  }

  update(notice: Capabilities & { readonly node: NodeId }): void {
    const { node, platforms = {}, interpreters, allowsNetwork = false, imageArchitecture } = notice;
    const { sharesNetwork, sharedWith, sandboxLacks = {} } = notice;
    const capabilities = {
      platforms,
      allowsNetwork,
      sandboxLacks,
      ...(sharesNetwork && { sharesNetwork }),
      ...(sharedWith && { sharedWith }),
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
    if (task === undefined) return NONE;
    const { tenants } = this.#stateStore;
    const hasRules = tenants.hasNetworkRules(task);
    if (!hasRules && (task.deployment ?? task.settings) === undefined) return NONE;
    const known = this.#unfit.get(task);
    if (known?.hasRules === hasRules) return known.nodes;
    const nodes = this.#select((node) => !canRun(task, node, tenants));
    this.#unfit.set(task, { hasRules, nodes });
    return nodes;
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

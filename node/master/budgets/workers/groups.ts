/** Finds the process types that should have workers, and how many the quotas and the cluster's size allow each. */
import { sum } from '../../../../protocols/schema/statistics.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { lineageOf, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { NodeStatusCache } from '../../../cluster/membership/node-status-cache.ts';
import { keyOfFunction } from '../../../cluster/state/task-versions.ts';
import { ResourceReservations } from '../../scheduler/capacity/resources.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import { type Claim, shareOut, type WorkerLimit } from './shares.ts';

export interface WorkerGroupsDependencies
  extends Pick<FunctionScalerDependencies, 'stateStore' | 'nodes' | 'demands'> {
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
}

/** One process type of one version. */
export interface Kind {
  /** Identifies the function and the process type, in all versions. */
  readonly key: string;
  readonly task: Task;
  readonly type: string;
}

/** One process type of a function's newest version. */
export interface Group extends Kind {
  /** How many workers may be started. */
  readonly count: number;
  /** How many workers may keep running. */
  readonly retained: number;
  /** Why the count is below the scale. */
  readonly limit: string | null;
}

export const groupKeyOf = (task: Pick<Task, 'name' | 'tenant'>, type: string): string =>
  `${type} ${keyOfFunction(task)}`;

export const scaleOf = ({ task, type }: Omit<Kind, 'key'>): number =>
  task.settings?.scale?.find((each) => each.type === type)?.value ?? 0;

export class WorkerGroups {
  readonly #deps: WorkerGroupsDependencies;
  /** This cache is null after the tasks have changed. */
  #kinds: readonly Kind[] | null = null;

  constructor(dependencies: WorkerGroupsDependencies) {
    this.#deps = dependencies;
  }

  get kinds(): readonly Kind[] {
    const { stateStore } = this.#deps;
    this.#kinds ??= stateStore
      .tasks()
      .filter(
        (task) => task.settings?.scale && stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id,
      )
      .sort((a, b) => (keyOfFunction(a) < keyOfFunction(b) ? -1 : 1))
      .flatMap((task) =>
        (task.settings?.scale ?? []).map(({ type }) => ({ key: groupKeyOf(task, type), task, type })),
      )
      .filter((kind) => scaleOf(kind) > 0);
    return this.#kinds;
  }

  forgetTasks(): void {
    this.#kinds = null;
  }

  /** Returns the groups in the order in which they get capacity. */
  list(isIncumbent: (key: string) => boolean): Group[] {
    const { nodes, demands, statusCache } = this.#deps;
    const unreserved = new ResourceReservations({ node: (id) => statusCache.get(id)?.notice });
    const cpus = sum([...nodes.cpusByNode.values()]);
    const bytes = sum([...nodes.cpusByNode.keys()].map((node) => unreserved.freeBytes(node)));
    // Quotas come first, so that a worker which they forbid does not use up its tenant's turn for the cluster.
    const withinQuotas = shareOut(
      this.kinds.map((kind) => ({ kind, ...this.#quotaClaim(kind), isIncumbent: isIncumbent(kind.key) })),
    );
    const claims = Array.from(withinQuotas, ([claim, share]) => ({
      ...claim,
      ...share,
      ...clusterClaim(claim.kind.task, cpus, bytes),
    }));
    // Workers without a reservation take nothing from the others.
    const parts = [true, false].map((reserves) =>
      claims.filter(({ limits }) => limits.length > 0 === reserves),
    );
    return parts
      .flatMap((part) => [...shareOut(part)])
      .map(([{ kind, ...quota }, { count, limit }]) => ({
        ...kind,
        count,
        // While a node is silent, the cluster seems too small, which must not stop workers on the other nodes.
        retained: nodes.isSettled ? count : quota.count,
        limit: demands.isOverQuota(kind.task)
          ? 'its tenant has used up its daily quota'
          : (limit ?? quota.limit),
      }));
  }

  #quotaClaim({ task, type }: Kind): Omit<Claim, 'isIncumbent'> {
    const { stateStore, demands } = this.#deps;
    const tenants = lineageOf(tenantOf(task)).map((name) => ({
      name,
      weight: 1,
      ...stateStore.tenants.get(name),
    }));
    const limitOf = (name: string, ...bounds: (number | null | undefined)[]): WorkerLimit => ({
      name: `workers must leave one process of ${name} to calls and builds`,
      capacity: Math.min(...bounds.flatMap((bound) => bound ?? [])),
      each: 1,
      spare: 1,
    });
    return {
      path: [...tenants, { name: `/${task.name}`, weight: 1 }, { name: type, weight: 1 }],
      count: demands.isOverQuota(task) ? 0 : scaleOf({ task, type }),
      size: 1,
      limits: [
        ...tenants.map(({ name, limits }) => limitOf(`the quota of ${name}`, limits?.runs, limits?.ways)),
        limitOf(
          `the --max-running of ${task.name} in ${tenantOf(task)}`,
          stateStore.maxRunning(keyOfFunction(task)),
        ),
      ],
    };
  }
}

/** A worker's size is its dominant share of the cluster, in CPUs. Only `--cpus` reserves anything. */
function clusterClaim({ needs }: Task, allCpus: number, allBytes: number): Pick<Claim, 'size' | 'limits'> {
  const { cpus, memoryBytes = 0 } = needs ?? {};
  if (cpus === undefined) return { size: 1, limits: [] };
  return {
    size: Math.max(cpus, (memoryBytes * allCpus) / Math.max(1, allBytes)),
    limits: [
      {
        name: "it has its share of the cluster's CPUs, of which workers leave one to calls and builds",
        capacity: allCpus,
        each: cpus,
        spare: Math.max(1, cpus),
      },
      { name: "it has its share of the cluster's memory", capacity: allBytes, each: memoryBytes, spare: 0 },
    ],
  };
}

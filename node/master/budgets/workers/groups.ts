/** Finds the process types that should have workers, and how many the quotas and the cluster's size allow each. */
import { sum } from '../../../../protocols/schema/statistics.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { lineageOf, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { NodeStatusCache } from '../../../cluster/membership/node-status-cache.ts';
import { keyOfFunction } from '../../../cluster/state/task-versions.ts';
import { ResourceReservations } from '../../scheduler/capacity/resources.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import { type Claim, type Share, shareOut, type WorkerLimit } from './shares.ts';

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
  /** The earlier version that has stayed up. Until the newest has too, only one worker tries it. */
  readonly fallback: Kind | undefined;
  /** Why not even one worker of the newest version can start. */
  readonly veto: string | null;
}

/** What the existing workers and the nodes say about a process type. */
export type Circumstances = Pick<Group, 'fallback' | 'veto'> & Pick<Claim, 'isIncumbent'>;

type Request = Kind & Circumstances & Claim & Pick<Share, 'limit'>;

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
  list(circumstancesOf: (kind: Kind) => Circumstances): Group[] {
    const { nodes, demands } = this.#deps;
    // Quotas come first, so that a worker which they forbid does not use up its tenant's turn for the cluster.
    const withinQuotas = shareOut(
      this.kinds.map((kind) => ({ ...kind, ...circumstancesOf(kind), ...this.#quotaClaim(kind) })),
    );
    let shares = this.#shareCluster(Array.from(withinQuotas, ([claim, share]) => ({ ...claim, ...share })));
    // If the first new worker exceeds its share, the old one that it would have replaced needs a place after all.
    if (shares.some(({ request, veto }) => veto !== request.veto))
      shares = this.#shareCluster(shares.map(({ request, veto }) => ({ ...request, veto })));
    return shares.map(({ request: { key, task, type, fallback, ...quota }, count, limit, veto }) => ({
      key,
      task,
      type,
      fallback,
      veto,
      count,
      // Neither a silent node, which makes the cluster seem small, nor a lack of nodes for new workers stops any.
      retained: nodes.isSettled && (veto === null || fallback !== undefined) ? count : quota.count,
      limit: demands.isOverQuota(task) ? 'its tenant has used up its daily quota' : (limit ?? quota.limit),
    }));
  }

  #shareCluster(
    requests: readonly Request[],
  ): (Share & Pick<Group, 'veto'> & { readonly request: Request })[] {
    const { nodes, statusCache } = this.#deps;
    const unreserved = new ResourceReservations({ node: (id) => statusCache.get(id)?.notice });
    const cpus = sum([...nodes.cpusByNode.values()]);
    const bytes = sum([...nodes.cpusByNode.keys()].map((node) => unreserved.freeBytes(node)));
    const claims = requests.flatMap((request) => {
      const { task, fallback, veto, count } = request;
      const claimOf = (of: Task, count: number) => ({
        ...request,
        ...clusterClaim(of, cpus, bytes),
        request,
        count,
        isTrial: fallback !== undefined && of === task,
      });
      const newest = veto === null ? Math.min(count, fallback === undefined ? count : 1) : 0;
      return [
        claimOf(task, newest),
        ...(fallback === undefined ? [] : [claimOf(fallback.task, count - newest)]),
      ];
    });
    // Workers without a reservation take nothing from the others.
    const shares = [true, false].flatMap((reserves) => [
      ...shareOut(claims.filter(({ limits }) => limits.length > 0 === reserves)),
    ]);
    return Array.from(
      Map.groupBy(shares, ([{ request }]) => request),
      ([request, own]) => ({
        request,
        count: sum(own.map(([, { count }]) => count)),
        limit: own.find(([, { limit }]) => limit !== null)?.[1].limit ?? null,
        veto: request.veto ?? own.find(([{ isTrial }]) => isTrial)?.[1].limit ?? null,
      }),
    );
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
        name: "another worker would exceed its share of the cluster's CPUs, of which workers leave one to calls and builds",
        capacity: allCpus,
        each: cpus,
        spare: Math.max(1, cpus),
      },
      {
        name: "another worker would exceed its share of the cluster's memory",
        capacity: allBytes,
        each: memoryBytes,
        spare: 0,
      },
    ],
  };
}

/**
 * Installs the dependencies of deployed functions for further platforms: a node with another architecture joins, or an
 * interpreter is upgraded. It covers the newest version of each function, and older versions that have active runs.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Dependencies, Runtime } from '../../../protocols/schema/function.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { isTrusted } from '../../../protocols/schema/trust.ts';
import { platformOn, requirementOf } from '../../base/lib/interpreter-choice.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { fitsSystem } from '../../base/lib/system-platform.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';
import { whyNoNetwork } from '../scheduler/filters/platform.ts';
import type { BuildService } from './build-service.ts';

const PERIOD_MS = 5_000;
const RETRY_AFTER_MS = 600_000;

export interface PlatformBuildsDependencies {
  readonly stateStore: Pick<
    StateStore,
    'tasks' | 'task' | 'taskNamed' | 'aliasesUsing' | 'activeRuns' | 'tenants'
  >;
  /** The nodes that accept runs. */
  readonly nodes: () => readonly CapacityNotice[];
  readonly builds: Pick<BuildService, 'install'>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The platforms of the nodes that the function may use, the most common first. */
export function platformsFor(
  task: Pick<Task, 'settings' | 'deployment' | 'tenant' | 'untrusted'>,
  runtime: Runtime,
  {
    nodes,
    stateStore,
  }: Pick<PlatformBuildsDependencies, 'nodes'> & { stateStore: Pick<StateStore, 'tenants'> },
): readonly string[] {
  const { deployment } = task;
  const usable = nodes().filter(
    (node) =>
      (!node.trustedOnly || isTrusted(task)) &&
      whyNoNetwork(task, node, stateStore.tenants) === null &&
      fitsSystem(deployment, node),
  );
  const requirement = requirementOf(deployment) ?? { runtime, versions: '' };
  const groups = Map.groupBy(
    usable.flatMap((node) => platformOn(node, requirement) ?? []),
    String,
  );
  return [...groups].sort(([, a], [, b]) => b.length - a.length).map(([platform]) => platform);
}

export class PlatformBuilds extends PeriodicService {
  readonly #deps: PlatformBuildsDependencies;
  readonly #retryAtMs = new Map<string, number>();
  /** The tenants with a platform build in progress. Each tenant has at most one at a time. */
  readonly #busyTenants = new Set<string>();

  constructor(dependencies: PlatformBuildsDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#deps = dependencies;
  }

  /** Why the run has to wait for a build; null if a node can run it now, or if waiting would not help. */
  awaitsBuild({ taskId, purpose }: RunSpec): string | null {
    const task = this.#deps.stateStore.task(taskId);
    const dependencies = task?.deployment?.dependencies;
    if (task === undefined || !dependencies || purpose === 'build') return null;
    const platforms = platformsFor(task, dependencies.runtime, this.#deps);
    if (dependencies.environments.some(({ platform }) => platforms.includes(platform))) return null;
    const next = this.#nextPlatform(task, dependencies);
    return next === undefined ? null : `its dependencies are being built for ${next}`;
  }

  #nextPlatform(task: Task, { runtime, environments }: Dependencies): string | undefined {
    return platformsFor(task, runtime, this.#deps).find(
      (platform) =>
        !environments.some((each) => each.platform === platform) &&
        !this.#retryAtMs.has(`${task.id} ${platform}`),
    );
  }

  protected tick(): void {
    const { stateStore, clock, logger } = this.#deps;
    for (const [key, atMs] of this.#retryAtMs) if (atMs <= clock.monotonicMs()) this.#retryAtMs.delete(key);
    const tasks = stateStore.tasks().filter(({ deployment }) => deployment?.dependencies);
    if (tasks.length === 0) return;
    const active = new Set(stateStore.activeRuns().map(({ spec }) => spec.taskId));
    const current = tasks.filter(
      (task) =>
        stateStore.taskNamed(task.name, tenantOf(task)) === task || stateStore.aliasesUsing(task).length > 0,
    );
    for (const task of [...tasks.filter(({ id }) => active.has(id)), ...current]) {
      const dependencies = task.deployment?.dependencies;
      const tenant = tenantOf(task);
      if (!dependencies || this.#busyTenants.has(tenant)) continue;
      const platform = this.#nextPlatform(task, dependencies);
      if (platform === undefined) continue;
      this.#busyTenants.add(tenant);
      void this.#build(task, dependencies, platform)
        .catch((err: unknown) =>
          logger.error({ err, taskId: task.id }, 'dependency build could not be started'),
        )
        .finally(() => this.#busyTenants.delete(tenant));
    }
  }

  async #build(task: Task, { runtime, lock }: Dependencies, platform: string): Promise<void> {
    const { builds, propose, clock, logger } = this.#deps;
    const built = await builds.install({ task, runtime, platform }, lock);
    if (built.ok) {
      await propose({ type: 'task-environment', taskId: task.id, environment: built.value });
    } else if (built.error.retryAfterSeconds === undefined) {
      this.#retryAtMs.set(`${task.id} ${platform}`, clock.monotonicMs() + RETRY_AFTER_MS);
      const [reason] = built.error.message.split('\n', 1);
      logger.warn({ function: task.name, platform, reason }, 'dependency build failed');
    }
  }
}
